// Marks: which requests were taken from the rings and are not answered. They lie in memory that
// QEMU keeps, so a successor of this process can repeat those requests. This is a format: the next
// release must read it. The front end can write here, so no value is trusted.
#pragma once
#include <cstdint>

#include "access/vhost/virtio.h"

namespace sp::vhost {

// The attachment under which requests were taken. They are never repeated under another one,
// because another host may have written to the volume in between.
struct Tenure {
  uint64_t volume = 0;  // a hash of the global id
  uint64_t generation = 0;
  bool operator==(const Tenure&) const = default;
};

struct MarksHeader {
  uint32_t magic = 0x4d565053;  // "SPVM"
  uint32_t version = 1;
  Tenure tenure;
  bool operator==(const MarksHeader&) const = default;
};
static_assert(sizeof(MarksHeader) == 24);

// The header is followed by words of 64 bits for each queue. The first word is the used index up to
// which marks are cleared. Then each descriptor has a word: 0, or the order in which it was taken.
constexpr size_t ring_marks_bytes = sizeof(uint64_t) * (1 + ring_entries_max);
constexpr size_t marks_bytes(size_t queues) {
  return sizeof(MarksHeader) + queues * ring_marks_bytes;
}

}  // namespace sp::vhost
