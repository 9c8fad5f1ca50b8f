// Encrypted disks of a server: those that it has no key for, and the upkeep of the others.
#include <fmt/format.h>

#include "cluster/map/encryption_rules.h"
#include "storage/server/server_impl.h"

namespace sp::server {

namespace {

// An administrator may have given the disk to this node meanwhile.
constexpr io::Duration locked_disk_pause = std::chrono::seconds(5);

}  // namespace

// It is neither failed nor broken, so nothing advises to format it.
void ServerImpl::note_locked(const std::string& path, const OpenedDisk& disk) {
  const std::string problem = options_.disk_keys ? options_.disk_keys->problem : "";
  const std::string why = fmt::format(
      "{}It needs the disk secret {} ({}). Its data is intact. Restore that secret, or run: "
      "sp-encrypt adopt --recovery-key FILE {}",
      map::locked_disk_prefix, to_hex(disk.superblock->keys.secret_id),
      problem.empty() ? "this node has another one" : problem, path);
  if (strangers_[path].why != why)
    host_.log.error("disk is locked", {{"path", path}, {"disk", disk.id}, {"why", why}});
  strangers_[path] = {wire::StrangerKind::unknown, disk.id, disk.uuid, path, why};
  broken_.erase(disk.id);
  retry_at_[path] = context_.now() + locked_disk_pause;
}

void ServerImpl::care_for_encryption() {
  for (const auto& [id, encrypter] : encrypters_) encrypter->tick();
}

}  // namespace sp::server
