#include "cluster/wire/ledger.h"

#include <algorithm>

namespace sp::wire {

uint64_t Ledger::rewind() {
  next_ = confirmed_;
  if (next_ < sent_ && SP_PLANTED_BUG(path_resends_too_little)) ++next_;
  release();
  unsent_bytes_ = 0;
  for (const Message& message : kept_) unsent_bytes_ += frame_bytes(message);
  watched_ = sent_;
  return next_;
}

bool Ledger::compare(uint64_t peer_sent, uint64_t peer_taken) {
  if (!SP_PLANTED_BUG(path_reply_unwatched)) expected_ = std::max(expected_, peer_sent);
  watched_ = sent_;
  return confirm(peer_taken);
}

}  // namespace sp::wire
