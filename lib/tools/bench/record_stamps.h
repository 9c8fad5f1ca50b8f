// What `sp-bench --record` writes where, and what a block that is read back says. Pure.
//
// The volume is divided into *places* of one write each. Neighbouring places lie in different
// objects, so all disk sets get writes at all times. Stream k of `depth` owns each place with
// number % depth == k, and writes them in turn, in one *pass* after the other. So the count of a
// stream's acknowledged writes tells the oldest pass that each of its places may hold.
#pragma once
#include <cstdint>
#include <string_view>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/ids.h"
#include "platform/base/result.h"

namespace sp::bench {

struct Recording {
  ClusterId cluster = 0;
  VolumeId volume = 0;
  uint32_t generation = 0;  // of its attachment, so a later recording has a higher one
  uint64_t nonce = 0;
  uint64_t objects = 0, write_bytes = 0, depth = 0;

  Status check() const;  // Code::invalid says which option does not fit
  uint64_t places() const;
  uint64_t places_of(uint64_t stream) const { return (places() - stream + depth - 1) / depth; }
  uint64_t offset_of(uint64_t place) const;
  uint64_t place_at(uint64_t offset) const;
  // `counts`: the acknowledged writes of each stream. 0: none has reached the place.
  uint64_t pass_of(uint64_t place, const std::vector<uint64_t>& counts) const;
};

// Pass 0 only says that the recording has begun.
void stamp(const Recording& recording, uint64_t offset, uint64_t pass, MutableBytes into);

enum class WriteState : uint8_t {
  intact,
  missing,
  old,
  torn,
  unreadable,
  foreign,  // another program, or a later recording, has written there
};
std::string_view name_of(WriteState state);

// Each block may also hold a later pass, because that write may have been in flight. With pass 0,
// the result is `intact` or `foreign`.
WriteState judge_write(const Recording& recording, uint64_t offset, uint64_t pass, Bytes content);

}  // namespace sp::bench
