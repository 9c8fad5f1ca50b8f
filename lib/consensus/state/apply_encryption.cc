// Encryption at rest: the recovery key, which disks are to be encrypted, and which ones are.
#include <algorithm>
#include <array>

#include "consensus/state/apply.h"

namespace sp::state {

namespace {

Status check_recovery_key(const std::string& text) {
  std::array<std::byte, 64> bytes{};
  if (from_hex(text, bytes) && to_hex(bytes) == text) return {};
  return Error(Code::invalid, "the public half of a recovery key has 128 hexadecimal digits");
}

Error no_disk_to_encrypt(DiskId disk) {
  return {Code::not_found, "disk " + std::to_string(disk) + " is not known"};
}

}  // namespace

Status apply_one(Draft& draft, const map::SetRecoveryKey& command) {
  SP_CHECK(check_recovery_key(command.key));
  const std::string& known = draft.map().cluster.recovery_key;
  if (known == command.key) return {};
  if (!known.empty() && !command.replace)
    return Error(Code::refused,
                 "the cluster has another recovery key. To change it, add --replace");
  map::Cluster& cluster = draft.edit_cluster();
  cluster.recovery_key = command.key;
  const auto by_time = static_cast<uint64_t>(std::max<int64_t>(command.now_ms, 0));
  cluster.recovery_serial = std::max(cluster.recovery_serial + 1, by_time);
  return {};
}

Status apply_one(Draft& draft, const map::EncryptDisks& command) {
  if (draft.map().cluster.recovery_key.empty())
    return Error(Code::refused,
                 "the cluster has no recovery key. Create one with 'sp-encrypt new-recovery-key'");
  for (const DiskId disk : command.disks) {
    if (draft.find<map::Disk>(disk) == nullptr) return no_disk_to_encrypt(disk);
    map::DiskEncryption& row = draft.edit<map::DiskEncryption>(disk);
    row.disk = disk;
    row.wanted = true;
  }
  if (command.all) draft.edit_cluster().encrypts_disks = true;
  if (command.paused) draft.edit_cluster().encryption_paused = *command.paused;
  return {};
}

Status apply_one(Draft& draft, const map::ReportDiskEncryption& command) {
  map::DiskEncryption row = command.row;
  const map::Disk* const disk = draft.find<map::Disk>(row.disk);
  if (disk == nullptr) return no_disk_to_encrypt(row.disk);
  SP_CHECK(check_reporter(draft, row.disk, disk->server, command.start_id));
  if (disk->uuid != command.uuid)
    return Error(Code::stale, "the report is of another disk with the same number");
  if (row.percent > 100) return Error(Code::invalid, "more than all of a disk is encrypted");
  if (row.has_key()) {
    SP_CHECK(check_recovery_key(row.recovery_key));
    const map::Cluster& cluster = draft.map().cluster;
    if (cluster.recovery_key.empty() || row.recovery_serial > cluster.recovery_serial) {
      draft.edit_cluster().recovery_key = row.recovery_key;
      draft.edit_cluster().recovery_serial = row.recovery_serial;
    }
  }
  const map::DiskEncryption* const known = draft.find<map::DiskEncryption>(row.disk);
  // A disk that takes the place of an encrypted one is encrypted too.
  row.wanted = row.has_key() || (known != nullptr && known->wanted);
  draft.edit<map::DiskEncryption>(row.disk) = row;
  return {};
}

}  // namespace sp::state
