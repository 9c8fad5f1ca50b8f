// Verbs that change the superblocks of a disk that no server uses.
#include <fmt/format.h>

#include "platform/base/buffer.h"
#include "storage/disk/rewrite_superblocks.h"
#include "tools/cli/disk_secret.h"
#include "tools/cli/recovery_key.h"
#include "tools/encryption/outcome.h"
#include "tools/encryption/verbs.h"
#include "tools/offline/disk_keys.h"

namespace sp::encryption {

namespace {

struct Device {
  std::unique_ptr<io::RealHost> real;
  std::unique_ptr<disk::CipherDisk> disk;
  disk::Superblock superblock;

  Status run(const std::function<void(io::DiskDone)>& start) const {
    std::optional<Status> result;
    start([&result](Status status) { result = std::move(status); });
    real->run_until([&result] { return result.has_value(); }, std::chrono::hours(24 * 365));
    return std::move(*result);
  }
};

Result<Device> open_encrypted(const std::string& path) {
  Device device;
  SP_TRY(device.real, io::RealHost::create({.name = "sp-encrypt", .log_least = LogLevel::warning}));
  // A server looks at a locked disk for a moment, every few seconds.
  auto opened = open_offline(*device.real, path, io::OpenOptions::Mode::read_write);
  if (!opened.ok() && opened.error().code() == Code::refused) {
    device.real->run_until([] { return false; }, std::chrono::seconds(1));
    opened = open_offline(*device.real, path, io::OpenOptions::Mode::read_write);
  }
  SP_TRY(device.disk, std::move(opened));
  const disk::Unlocked found = unlock_for_reading(*device.real, *device.disk, {});
  if (!found.superblock) return Error(found.status.error()).with(path);
  if (!found.superblock->keys.in_use()) return Error(Code::refused, path + " is not encrypted");
  device.superblock = *found.superblock;
  return device;
}

Status check_forgotten(cli::Remote& remote, const disk::Superblock& superblock) {
  SP_TRY(const cli::Config config, remote.config());
  if (config.cluster_id != superblock.cluster)
    return Error(Code::refused, fmt::format("it belongs to cluster {:016x}", superblock.cluster));
  SP_TRY(const api::Value state, remote.get("SpEncryption"));
  for (const api::Value& disk : state["disks"].elements())
    if (disk["id"].integer_or_zero() == superblock.disk)
      return Error(Code::refused, fmt::format("the cluster still has disk {0}. Drain it, and run "
                                              "'sp-disk forget {0}' first",
                                              superblock.disk));
  return {};
}

// A device that has grown has a copy of the superblock at each size at which it was opened. A page
// that cannot be read may be one.
std::vector<uint64_t> former_ends(const Device& device) {
  constexpr uint64_t page_bytes = disk::superblock_bytes;
  const uint64_t size = device.disk->size_bytes() / page_bytes * page_bytes;
  const auto read = [&device](uint64_t offset, MutableBytes into) {
    return device.run([&](io::DiskDone done) { device.disk->read(offset, into, std::move(done)); })
        .ok();
  };
  const Buffer chunk = Buffer::allocate(size_t{1} << 20);
  std::vector<uint64_t> ends;
  for (uint64_t offset = device.superblock.layout.device_bytes; offset < size;
       offset += chunk.size()) {
    const MutableBytes bytes = chunk.mutable_bytes().first(std::min(chunk.size(), size - offset));
    const bool is_read = read(offset, bytes);
    for (size_t at = 0; at < bytes.size(); at += page_bytes) {
      const MutableBytes page = bytes.subspan(at, page_bytes);
      const bool is_known = is_read || read(offset + at, page);
      const auto copy = disk::decode_superblock(page);
      if (!is_known || (copy.ok() && copy->uuid == device.superblock.uuid))
        ends.push_back(offset + at + page_bytes);
    }
  }
  return ends;
}

Status erase_page(const Device& device, uint64_t offset, const std::string& path) {
  const Buffer zeros = Buffer::zeroed(disk::superblock_bytes);
  const Buffer found = Buffer::allocate(disk::superblock_bytes);
  const Bytes page = zeros.bytes();
  SP_CHECK(device.run([&](io::DiskDone done) {
    device.disk->write_gathered(offset, {&page, 1}, io::Durable::yes, std::move(done));
  }));
  SP_CHECK(device.run([&](io::DiskDone done) {
    device.disk->read(offset, found.mutable_bytes(), std::move(done));
  }));
  if (std::ranges::equal(found.bytes(), page)) return {};
  return Error(Code::io, path + " ignores writes, and still holds its sealed key");
}

}  // namespace

Status adopt_device(cli::Remote& remote, const Values& values) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  auto secrets = cli::read_disk_secrets(config, node);
  if (!secrets.ok())
    return std::move(secrets).error().with(
        "this node needs a disk secret ('sp-encrypt new-secret' creates it)");
  disk::Keyring keys;
  SP_TRY(keys.recovery_keys, cli::read_recovery_keys(values.recovery_key));
  SP_TRY(const Device device, open_encrypted(values.device));
  disk::Superblock next = device.superblock;
  if (next.cluster != config.cluster_id)
    return Error(Code::refused, fmt::format("{} belongs to another cluster, {:016x}", values.device,
                                            next.cluster));
  SP_TRY(const crypto::Key key, disk::unseal_disk_key(next, keys));
  // Anybody can fill the slot of the recovery key, so the disk's word for its key counts nothing.
  const bool is_given = std::ranges::any_of(keys.recovery_keys, [&next](const auto& given) {
    return given.public_key() == next.keys.recovery_key;
  });
  if (!is_given)
    return Error(Code::damaged, values.device + " names another recovery key than opens it");
  const disk::KeyHolders holders{secrets->front(), next.keys.recovery_key,
                                 next.keys.recovery_serial};
  SP_CHECK(disk::seal_disk_key(next, key, holders, device.real->host().random));
  SP_CHECK(device.run(
      [&](io::DiskDone done) { disk::rewrite_superblocks(*device.disk, next, std::move(done)); }));
  say(remote, fmt::format("disk {} opens with the disk secret of node {}", next.disk, node.id));
  return {};
}

Status erase_device(cli::Remote& remote, const Values& values) {
  SP_TRY(const Device device, open_encrypted(values.device));
  const disk::Superblock& superblock = device.superblock;
  if (superblock.keys.converting != 0)
    return Error(Code::refused, values.device +
                                    " is only partly encrypted, so data would stay readable. "
                                    "Overwrite the whole device instead");
  if (Status free = values.force ? Status() : check_forgotten(remote, superblock); !free.ok())
    return std::move(free).error().with(values.device + " is not erased without --force");
  if (remote.dry_run) {
    say(remote, fmt::format("would erase disk {} on {}", superblock.disk, values.device));
    return {};
  }
  // The first copy goes last, so an interrupted run leaves a disk that can be erased again.
  constexpr uint64_t page_bytes = disk::superblock_bytes;
  Status former;  // a failure there must not leave the other copies
  for (const uint64_t end : former_ends(device))
    if (Status erased = erase_page(device, end - page_bytes, values.device); !erased.ok())
      former = std::move(erased);
  for (const uint64_t end : {superblock.layout.device_bytes,
                             device.disk->size_bytes() / page_bytes * page_bytes, page_bytes})
    SP_CHECK(erase_page(device, end - page_bytes, values.device));
  if (!former.ok())
    return std::move(former).error().with("a copy of the sealed key may be left in the added part");
  say(remote, fmt::format("disk {} on {} is erased", superblock.disk, values.device));
  return {};
}

}  // namespace sp::encryption
