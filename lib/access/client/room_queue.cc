#include "access/client/room_queue.h"

#include <algorithm>

namespace sp::client {

void RoomQueue::add(uint64_t id, uint64_t bytes, io::Instant since, io::Instant now) {
  if (next_ <= now && !hurries_) next_ = now + pause;
  waiting_[id] = {bytes, since};
}

io::Instant RoomQueue::due() const {
  if (waiting_.empty()) return io::Instant::never();
  io::Instant due = next_;
  if (wait_max_ == io::Duration::max()) return due;
  for (const auto& [id, entry] : waiting_) due = std::min(due, entry.since + wait_max_);
  return due;
}

std::vector<uint64_t> RoomQueue::take(io::Instant now) {
  std::vector<uint64_t> ids;
  for (const auto& [id, entry] : waiting_)
    if (is_over(entry.since, now)) ids.push_back(id);
  for (const uint64_t id : ids) waiting_.erase(id);
  if (now < next_) return ids;
  next_ = now + pause;
  hurries_ = false;
  uint64_t bytes = 0;
  for (size_t tries = 0; tries < tries_max && !waiting_.empty(); ++tries) {
    auto at = waiting_.upper_bound(tried_last_);
    if (at == waiting_.end()) at = waiting_.begin();
    bytes += at->second.bytes;
    if (tries > 0 && bytes > try_bytes_max) break;
    tried_last_ = at->first;
    ids.push_back(at->first);
    waiting_.erase(at);
  }
  return ids;
}

}  // namespace sp::client
