#include "storage/disk/foreign.h"

#include <blkid/blkid.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include "platform/io/drive_name.h"

namespace sp::disk {

namespace {

constexpr int signatures_max = 4096;  // a ZFS device has up to 512 places with one

// What probe() has names for already.
constexpr std::pair<std::string_view, std::string_view> own_names[] = {
    {"ext2", "ext"},
    {"ext3", "ext"},
    {"ext4", "ext"},
    {"ext4dev", "ext"},
    {"jbd", "ext"},
    {"vfat", "fat"},
    {"bcache", "bcachefs"},
    {"lvm1_member", "lvm"},
    {"lvm2_member", "lvm"},
    {"crypto_luks", "luks"},
    {"linux_raid_member", "md"},
    {"zfs_member", "zfs"},
    {"ceph_bluestore", "bluestore"},
    {"dos", "mbr"},
};

class Prober {
  struct Free {
    void operator()(blkid_probe probe) const { blkid_free_probe(probe); }
  };

 public:
  Prober(const std::string& path, int flags, uint64_t offset = 0, uint64_t size_bytes = 0)
      : fd_(::open(path.c_str(), flags | O_CLOEXEC)),
        offset_(static_cast<blkid_loff_t>(offset)),
        size_(static_cast<blkid_loff_t>(size_bytes)) {
    if (fd_ < 0) return;
    probe_.reset(blkid_new_probe());
    if (probe_ == nullptr || blkid_probe_set_device(probe_.get(), fd_, offset_, size_) != 0) return;
    blkid_probe_enable_superblocks(probe_.get(), 1);
    blkid_probe_set_superblocks_flags(probe_.get(), BLKID_SUBLKS_TYPE | BLKID_SUBLKS_USAGE |
                                                        BLKID_SUBLKS_LABEL | BLKID_SUBLKS_MAGIC |
                                                        BLKID_SUBLKS_BADCSUM);
    blkid_probe_enable_partitions(probe_.get(), 1);
    blkid_probe_set_partitions_flags(probe_.get(), BLKID_PARTS_MAGIC | BLKID_PARTS_FORCE_GPT);
    ready_ = true;
  }
  Prober(const Prober&) = delete;
  Prober& operator=(const Prober&) = delete;
  ~Prober() {
    probe_.reset();
    if (fd_ >= 0) ::close(fd_);
  }

  bool ready() const { return ready_; }
  int next() { return blkid_do_probe(probe_.get()); }  // 0: one more; 1: no more; else an error
  bool wipe() { return blkid_do_wipe(probe_.get(), 0) == 0; }
  // FAT and exFAT have the mark of such a table too, and disks often have an empty one.
  bool has_partitions() const {
    const std::unique_ptr<std::remove_pointer_t<blkid_probe>, Free> probe(blkid_new_probe());
    if (probe == nullptr || blkid_probe_set_device(probe.get(), fd_, offset_, size_) != 0)
      return true;
    blkid_probe_enable_partitions(probe.get(), 1);
    const blkid_partlist list = blkid_probe_get_partitions(probe.get());
    return list != nullptr && blkid_partlist_numof_partitions(list) > 0;
  }
  bool sync() const { return ::fsync(fd_) == 0; }
  std::string value(const char* name) const {
    const char* data = nullptr;
    return blkid_probe_lookup_value(probe_.get(), name, &data, nullptr) == 0 && data != nullptr
               ? data
               : "";
  }

 private:
  int fd_;
  blkid_loff_t offset_, size_;
  std::unique_ptr<std::remove_pointer_t<blkid_probe>, Free> probe_;
  bool ready_ = false;
};

Holding holding_of(const Prober& found) {
  const std::string table = found.value("PTTYPE");
  const std::string type = table.empty() ? found.value("TYPE") : table;
  const std::string usage = found.value("USAGE");
  const std::string label = found.value("LABEL");
  Holding holding;
  holding.name = type;
  std::transform(type.begin(), type.end(), holding.name.begin(),
                 [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; });
  for (const auto& [theirs, ours] : own_names)
    if (holding.name == theirs) holding.name = ours;
  holding.description = !table.empty()          ? "a partition table"
                        : usage == "filesystem" ? "a file system"
                        : usage == "raid"       ? "a member of a pool or an array"
                        : usage == "crypto"     ? "an encrypted device"
                                                : "data of others";
  holding.description += " (" + type + (label.empty() ? "" : ", named '" + label + "'") + ")";
  return holding;
}

Error unreadable(const std::string& path) {
  return {Code::io, path + ": looking what it holds: " + std::strerror(errno == 0 ? EIO : errno)};
}

}  // namespace

void merge_holdings(std::vector<Holding>& holds, std::vector<Holding> more) {
  for (Holding& holding : more) {
    const auto same = [&](const Holding& there) { return there.name == holding.name; };
    if (std::none_of(holds.begin(), holds.end(), same)) holds.push_back(std::move(holding));
  }
}

Result<std::vector<Holding>> foreign_holdings(const std::string& path, uint64_t offset,
                                              uint64_t size_bytes) {
  std::vector<Holding> found;
  errno = 0;
  Prober prober(io::file_below(path), O_RDONLY, offset, size_bytes);
  if (!prober.ready()) return unreadable(path);
  int more = 0;
  for (int i = 0; i < signatures_max && (more = prober.next()) == 0; i++)
    if (Holding holding = holding_of(prober); holding.name != "mbr" || prober.has_partitions())
      merge_holdings(found, {std::move(holding)});
  if (more < 0) return unreadable(path);
  return found;
}

Status wipe_foreign(const std::string& path) {
  errno = 0;
  Prober prober(io::file_below(path), O_RDWR);
  if (!prober.ready()) return unreadable(path);
  int more = 0;
  for (int i = 0; i < signatures_max && (more = prober.next()) == 0; i++)
    if (!prober.wipe()) return unreadable(path).with("removing what others left");
  if (more != 1 || !prober.sync()) return unreadable(path).with("removing what others left");
  return {};
}

}  // namespace sp::disk
