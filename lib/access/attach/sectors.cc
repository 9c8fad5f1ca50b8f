#include "access/attach/sectors.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <vector>

#include "cluster/map/sector_rules.h"
#include "platform/base/limits.h"

namespace sp::attach {

namespace {

constexpr uint64_t block = limits::block_bytes;
constexpr size_t table_bytes = 2 * block;  // LBA 0 and 1 of either size

template <class T>
T number_at(Bytes bytes, size_t at) {
  return load<T>(bytes.subspan(at));
}
bool has(Bytes bytes, size_t at, std::string_view text) {
  return bytes.size() >= at + text.size() && as_text(bytes.subspan(at, text.size())) == text;
}
bool ends_as_boot_sector(Bytes sector) { return has(sector, 510, "\x55\xaa"); }

// The header of a GUID partition table names its own place, LBA 1 (UEFI, 5.3.2).
bool has_gpt(Bytes head, uint32_t sector_bytes) {
  return has(head, sector_bytes, "EFI PART") && number_at<uint64_t>(head, sector_bytes + 24) == 1;
}

struct Mbr {
  std::vector<uint64_t> starts;  // of its partitions, in sectors, ascending
  bool fits_large = true;        // all of them, on a device of 4096-byte sectors
};

// A boot sector of a file system ends as an MBR does, but has no such entries.
Mbr mbr_of(Bytes head, uint64_t size_bytes) {
  constexpr size_t entries_at = 446, entry_bytes = 16, entries = 4;
  constexpr auto protective = std::byte{0xee};
  if (!ends_as_boot_sector(head)) return {};
  Mbr mbr;
  for (size_t i = 0; i < entries; ++i) {
    const Bytes entry = head.subspan(entries_at + i * entry_bytes, entry_bytes);
    const uint64_t start = number_at<uint32_t>(entry, 8), count = number_at<uint32_t>(entry, 12);
    if ((entry[0] & std::byte{0x7f}) != std::byte{0} || entry[4] == protective) return {};
    if (entry[4] == std::byte{0} || count == 0) continue;
    if (start == 0) return {};
    if ((start + count) * large_sector_bytes > size_bytes) mbr.fits_large = false;
    mbr.starts.push_back(start);
  }
  std::sort(mbr.starts.begin(), mbr.starts.end());
  return mbr;
}

// A file system on the whole volume that cannot be mounted on large sectors.
bool has_small_units(Bytes head) {
  if (has(head, 0, "XFSB")) return !has(head, 102, std::string_view("\x10\0", 2));  // sb_sectsize
  if (has(head, 1080, "\x53\xef")) return number_at<uint32_t>(head, 1048) < 2;  // s_log_block_size
  if (has(head, 3, "EXFAT   ")) return head[108] < std::byte{12};  // BytesPerSectorShift
  return ends_as_boot_sector(head) &&
         number_at<uint16_t>(head, 11) == small_sector_bytes;  // FAT, NTFS
}

constexpr std::string_view md_mark = "\xfc\x4e\x2b\xa9", luks_mark = "LUKS\xba\xbe",
                           lvm_mark = "LABELONE";

// LVM and LUKS pass the sectors of the device on to file systems that cannot be seen from here.
// Small sectors suit all of these, also those that were created on large ones.
bool hides_file_systems(Bytes head) {
  constexpr size_t lvm_label_sectors = 4;
  for (size_t sector = 0; sector < lvm_label_sectors; ++sector)
    if (has(head, sector * small_sector_bytes, lvm_mark)) return true;
  return has(head, 0, luks_mark);
}

// Whether a partition that is in use begins here, by the marks of what people put on partitions.
constexpr size_t longest_start = 0x10048;  // btrfs has its mark farthest in
bool is_start_of_content(Bytes bytes) {
  struct Mark {
    size_t at;
    std::string_view text;
  };
  constexpr std::array<Mark, 9> marks{{{510, "\x55\xaa"},   // FAT, NTFS, a further table
                                       {1080, "\x53\xef"},  // ext2 to ext4
                                       {0, "XFSB"},
                                       {0x10040, "_BHRfS_M"},  // btrfs
                                       {0, luks_mark},
                                       {512, lvm_mark},
                                       {4086, "SWAPSPACE2"},
                                       {0, md_mark},
                                       {4096, md_mark}}};
  return std::any_of(marks.begin(), marks.end(),
                     [&](const Mark& mark) { return has(bytes, mark.at, mark.text); });
}

// Lives in the completions of its reads.
class Search : public std::enable_shared_from_this<Search> {
 public:
  Search(client::BlockDevice& device, uint32_t usual, Callback<void(uint32_t)> found)
      : device_(device), usual_(usual), found_(std::move(found)) {}

  void run() {
    read(0, table_bytes, [](Search& self, Bytes head) { self.take_table(head); });
  }

 private:
  using Next = void (*)(Search&, Bytes);

  // Any place; what lies beyond the end, or is not readable, is missing from `next`'s bytes.
  void read(uint64_t offset, size_t size, Next next) {
    offset += array_begin_;
    const uint64_t begin = offset / block * block;
    const uint64_t end =
        std::min((offset + size + block - 1) / block * block, device_.size_bytes());
    if (begin >= end) return next(*this, {});
    const Buffer buffer = Buffer::allocate(end - begin);
    device_.read(begin, buffer.mutable_bytes(),
                 [self = shared_from_this(), buffer, skip = offset - begin, next](Status status) {
                   next(*self, status.ok() ? buffer.bytes().subspan(skip) : Bytes());
                 });
  }

  void take_table(Bytes head) {
    if (head.size() < table_bytes) return found_.call_once(usual_);
    // The list of partitions of a table in small sectors lies over the header of one in large ones,
    // so that is the newer one if it is there.
    if (has_gpt(head, large_sector_bytes)) return found_.call_once(large_sector_bytes);
    if (has_gpt(head, small_sector_bytes)) return found_.call_once(small_sector_bytes);
    mbr_ = mbr_of(head, array_begin_ == 0 ? device_.size_bytes() : UINT64_MAX);
    if (!mbr_.fits_large || (mbr_.starts.empty() && has_small_units(head)))
      return found_.call_once(small_sector_bytes);
    if (mbr_.starts.empty() && usual_ == large_sector_bytes) return try_containers(head);
    try_partition();
  }

  // An MD array has the largest sectors of its members. So a member gets small ones, unless it
  // holds a partition table of the array in large ones. md(4) gives the places of the superblock.
  void try_containers(Bytes head) {
    static constexpr size_t data_offset_at = 128, end_unit_bytes = 64 << 10;
    const uint64_t size = device_.size_bytes();
    for (const uint64_t at : {uint64_t{0}, block}) {  // formats 1.1 and 1.2
      if (!has(head, at, md_mark)) continue;
      usual_ = small_sector_bytes;
      const auto sector = number_at<uint64_t>(head, at + data_offset_at);
      array_begin_ = std::min(sector, size / small_sector_bytes) * small_sector_bytes;
      return run();
    }
    if (hides_file_systems(head)) return found_.call_once(small_sector_bytes);
    if (size < end_unit_bytes) return found_.call_once(usual_);
    read((size / end_unit_bytes - 1) * end_unit_bytes, 2 * end_unit_bytes,
         [](Search& self, Bytes tail) {
           // Formats 0.90 and 1.0.
           const bool is_member = !tail.empty() && (has(tail, 0, md_mark) ||
                                                    has(tail, tail.size() - 2 * block, md_mark));
           self.found_.call_once(is_member ? small_sector_bytes : self.usual_);
         });
  }

  // The first one that begins with something known, in either size, decides.
  void try_partition() {
    if (next_ == mbr_.starts.size()) return found_.call_once(usual_);
    read(mbr_.starts[next_] * small_sector_bytes, longest_start, [](Search& self, Bytes start) {
      if (is_start_of_content(start)) return self.found_.call_once(small_sector_bytes);
      self.read(self.mbr_.starts[self.next_] * large_sector_bytes, longest_start,
                [](Search& again, Bytes other) {
                  if (is_start_of_content(other)) return again.found_.call_once(large_sector_bytes);
                  ++again.next_;
                  again.try_partition();
                });
    });
  }

  client::BlockDevice& device_;
  uint64_t array_begin_ = 0;  // of the data of an MD member; reads count from here
  uint32_t usual_;            // where the content does not tell
  Callback<void(uint32_t)> found_;
  Mbr mbr_;
  size_t next_ = 0;
};

}  // namespace

uint32_t sector_bytes_of(const std::map<std::string, std::string>& tags) {
  const auto tag = tags.find(map::sector_size_tag);
  if (tag == tags.end()) return 0;
  for (const uint32_t bytes : {small_sector_bytes, large_sector_bytes})
    if (tag->second == std::to_string(bytes)) return bytes;
  return 0;
}

uint32_t sector_bytes_of(const map::Map& map, const map::Volume& volume) {
  if (const uint32_t tagged = sector_bytes_of(volume.tags); tagged != 0) return tagged;
  return map::prefers_large_sectors(map, volume) ? large_sectors_if_possible : 0;
}

void find_sector_bytes(client::BlockDevice& device, uint32_t wanted,
                       Callback<void(uint32_t)> found) {
  if (wanted == small_sector_bytes || wanted == large_sector_bytes) return found.call_once(wanted);
  const uint32_t usual =
      wanted == large_sectors_if_possible ? large_sector_bytes : small_sector_bytes;
  std::make_shared<Search>(device, usual, std::move(found))->run();
}

}  // namespace sp::attach
