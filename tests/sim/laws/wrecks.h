// The regions of drives and journals, and the ways in which they are wrecked. Plain values.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "platform/io/sim/disk.h"
#include "storage/disk/superblock.h"

namespace sp::sim::laws {

struct Extent {
  uint64_t offset = 0, bytes = 0;
};

struct Region {
  enum class Medium : uint8_t { drive, drive_with_journal, flash };
  std::string name;
  Medium medium = Medium::drive;
  // Of a disk with this layout, or of a journal of this size. None: it is the whole device.
  std::function<std::vector<Extent>(const disk::Layout& layout, uint64_t journal_bytes)> extents{};
};
const std::vector<Region>& regions();

// A region of one device, from the time before the last writes on.
class Wreck {
 public:
  Wreck(io::SimDisks& media, std::string path, std::vector<Extent> extents);

  // One sector is wrong, of the first page that has changed, or else of one that was ever written.
  // A whole device fails each command.
  void damage();
  // Nothing that was written there can be read. A whole device is gone.
  void lose();

 private:
  std::vector<std::pair<uint64_t, uint64_t>> written_pages() const;  // offset and checksum

  io::SimDisks& media_;
  std::string path_;
  std::vector<Extent> extents_;
  std::vector<std::pair<uint64_t, uint64_t>> before_;
};

}  // namespace sp::sim::laws
