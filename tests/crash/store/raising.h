// Disks of minor 2 for tests, and their raising to minor 3.
#pragma once
#include "crash/store/store_rig.h"
#include "store/store_impl.h"

namespace sp::test {

// Chunks of one home with which a small disk has room for its bit pages, a saved index and the copy
// of the agreed state.
constexpr uint64_t chunks_with_bits = 3;

// In both superblocks, durably.
inline void set_minor(FakeMedium& medium, uint16_t minor) {
  disk::Superblock superblock =
      disk::decode_superblock(Bytes(medium.bytes).first(disk::superblock_bytes)).value();
  superblock.minor = minor;
  const auto page = disk::encode_superblock(superblock);
  copy_in(medium.bytes, 0, page);
  copy_in(medium.bytes, superblock.layout.device_bytes - page.size(), page);
}

inline FakeMedium formatted_as(uint16_t minor, const disk::Layout& layout) {
  FakeMedium medium = StoreRig::formatted(layout);
  set_minor(medium, minor);
  return medium;
}

// Of a store that is open, once it is at rest.
inline void raise_at_rest(StoreRig& rig) {
  rig.settle();
  set_minor(rig.medium(), store::owned_bits_minor_least);
  static_cast<store::StoreImpl&>(*rig.store).state().table().use_owned_bits();
}

}  // namespace sp::test
