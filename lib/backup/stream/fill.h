// Fill: writes to a volume what comes in order, many at a time, and knows how far it is complete.
// Who gives more waits for room in between. Thread rule: one reactor; callbacks run in a later
// turn.
#pragma once
#include <cstdint>
#include <memory>

#include "access/client/block_device.h"
#include "platform/base/buffer.h"
#include "platform/base/task.h"

namespace sp::replicate {

class Fill {
 public:
  Fill(io::Host& host, client::BlockDevice& device, size_t bytes_max = 32u << 20);
  ~Fill();  // what is open goes on; nobody is told

  // Each begins where the last one ended, or behind it. Of the buffer `size` bytes from `at` on.
  void write(uint64_t offset, const Buffer& buffer, size_t at, size_t size);
  void zero(uint64_t offset, uint64_t size);

  // Calls back when there is room for more, or with the error of the first write that failed.
  void when_ready(Callback<void(Status)> ready);
  // The same when all is durable, or what has not failed.
  void when_done(Callback<void(Status)> done);
  Task<Status> ready();
  Task<Status> done();
  // Everything that was given and lies before this is durable, up to `given`.
  uint64_t complete_to(uint64_t given) const;

 private:
  struct Work;
  void wait(bool for_all, Callback<void(Status)> done);
  std::shared_ptr<Work> work_;
};

}  // namespace sp::replicate
