// BlockParts: which bytes of one block a write changes. The parts may overlap. Plain values.
#pragma once
#include <cstdint>
#include <vector>

namespace sp {

struct BlockPart {
  uint16_t offset = 0, size = 0;  // in bytes, inside the block
};

struct BlockParts {
  static constexpr uint32_t count_max = 64;

  std::vector<BlockPart> list;
  bool stores_zeros = false;  // if not, a block that holds only zeros afterwards is discarded
};

}  // namespace sp
