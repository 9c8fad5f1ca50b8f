// What drills see of a simulated medium. Plain values. Thread rule: the world's.
#pragma once
#include <algorithm>
#include <string>
#include <vector>

#include "platform/base/limits.h"
#include "platform/io/sim/disk.h"
#include "storage/disk/superblock.h"

namespace sp::sim {

// Pages of a medium, to be put back later.
struct SavedPages {
  std::string path;
  uint64_t offset = 0;
  std::vector<std::byte> bytes;

  SavedPages(io::SimDisks& disks, std::string from, uint64_t first, uint64_t size)
      : path(std::move(from)), offset(first), bytes(size) {
    disks.peek(path, offset, bytes);
  }
  void put_back(io::SimDisks& disks) const {
    for (uint64_t at = 0; at < bytes.size(); at += limits::block_bytes) {
      const Bytes old = Bytes(bytes).subspan(at, limits::block_bytes);
      if (!std::ranges::equal(old, SavedPages(disks, path, offset + at, old.size()).bytes))
        disks.poke(path, offset + at, old);
    }
  }
};

inline disk::Layout layout_at(io::SimDisks& disks, const std::string& path) {
  return disk::decode_superblock(SavedPages(disks, path, 0, disk::superblock_bytes).bytes)->layout;
}

}  // namespace sp::sim
