// What a node needs beside its drives. docs/hardware.md explains the figures. Pure.
#pragma once
#include <cstdint>

#include "tools/plan/hardware.h"

namespace sp::plan {

struct NodeNeeds {
  uint64_t memory_least = 0, memory_most = 0;  // of its servers, in bytes, without buffers
  uint64_t journal_bytes = 0;
};

NodeNeeds needs_of_largest_node(const Hardware& hardware);

}  // namespace sp::plan
