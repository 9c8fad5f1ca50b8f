// SimLoan: memory that a simulated kernel may touch, from the start of an operation to its end.
//
// The simulator copies bytes at once, where a kernel may fetch or write them at any moment until an
// operation is over. So it looks, at the end, whether the memory is still as it was lent: whoever
// freed or changed it is stopped there, as the same code would send or overwrite what belongs to
// somebody else on a real host. Freed Buffers change at once (base/spoil.h), other freed
// memory does by what the allocator writes there. For the sim_* files only.
#pragma once
#include <span>
#include <vector>

#include "platform/base/bytes.h"

namespace sp::io {

class SimLoan {
 public:
  // To be read by the kernel: all of it is compared.
  void lend(std::span<const Bytes> parts);
  // To be filled by the kernel: both ends of it are marked.
  void lend_to_fill(MutableBytes into);
  // The operation is over; nothing lent: does nothing. Asserts that the memory is as it was lent.
  void take_back();

 private:
  std::vector<Bytes> parts_;
  uint64_t checksum_ = 0;
  Bytes marked_;
};

}  // namespace sp::io
