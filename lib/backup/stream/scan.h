// Scan: goes through a volume or snapshot from one end to the other and hands out, in order, what
// is there, or what differs from an earlier snapshot. Reads ahead, so that the servers are busy
// while what came before is written, never more than a bound. Ask again after each answer.
//
// Only what has content is read. Blocks that hold nothing but zeros count as zeros. Thread rule:
// one reactor; completions never inside the call.
#pragma once
#include <deque>
#include <memory>
#include <optional>

#include "access/client/block_device.h"
#include "access/client/inventory.h"
#include "platform/base/buffer.h"

namespace sp::replicate {

struct ScanOptions {
  VolumeId since = 0;               // 0: nothing; else a snapshot that shares an origin with it
  uint64_t start = 0;               // of whole blocks
  bool with_data = true;            // false: ranges alone, nothing is read
  bool with_zeros = true;           // false: after nothing those are of no interest
  size_t bytes_max = 16u << 20;     // read ahead
  uint32_t objects_ahead_max = 64;  // that were asked for
};

struct Range {
  uint64_t offset = 0, size = 0;
  bool is_data = false;  // else it reads as zeros
  Buffer buffer;         // holds the content, with_data, up to limits::io_bytes_max
  size_t at = 0;         // where in the buffer it begins
  Bytes content() const { return buffer.bytes().subspan(at, size); }
};

class Scan {
 public:
  using Next = Callback<void(Result<std::optional<Range>>)>;  // nothing: the end
  // Both are of the same volume, and outlive the Scan.
  Scan(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
       const ScanOptions& options);
  ~Scan();
  // Not before the last answer has come. After an error there is nothing more to ask for.
  void next(Next next);
  uint64_t steps() const;  // rises whenever a server has answered

 private:
  struct Work;
  std::shared_ptr<Work> work_;
};

}  // namespace sp::replicate
