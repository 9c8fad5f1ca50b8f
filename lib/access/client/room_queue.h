// RoomQueue: the writes of one volume that a full disk has no room for, and when each is tried
// again. Nobody tells a client that there is room: so a few of them are sent every now and then, in
// turns, as each goes with its data; and as soon as one is taken the next ones follow at once. Who
// has waited for as long as it may is tried a last time. Plain values.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "platform/io/clock.h"

namespace sp::client {

class RoomQueue {
 public:
  static constexpr size_t tries_max = 32;             // at a time,
  static constexpr uint64_t try_bytes_max = 1 << 20;  // and together, but for one
  static constexpr io::Duration pause = std::chrono::milliseconds(500);

  // `wait_max`: of each, from its first refusal on; Duration::max(): for ever.
  explicit RoomQueue(io::Duration wait_max) : wait_max_(wait_max) {}
  void set_wait_max(io::Duration wait_max) { wait_max_ = wait_max; }
  // Since when there has been no room for this one.
  bool is_over(io::Instant since, io::Instant now) const { return now - since >= wait_max_; }
  void add(uint64_t id, uint64_t bytes, io::Instant since, io::Instant now);
  void remove(uint64_t id) { waiting_.erase(id); }
  void hurry(io::Instant now) { next_ = now, hurries_ = true; }  // there may be room
  size_t size() const { return waiting_.size(); }
  io::Instant due() const;                      // when take() has something
  std::vector<uint64_t> take(io::Instant now);  // those that are tried now; they wait no more

 private:
  struct Entry {
    uint64_t bytes = 0;
    io::Instant since;
  };
  io::Duration wait_max_;
  std::map<uint64_t, Entry> waiting_;
  uint64_t tried_last_ = 0;
  io::Instant next_;
  bool hurries_ = false;
};

}  // namespace sp::client
