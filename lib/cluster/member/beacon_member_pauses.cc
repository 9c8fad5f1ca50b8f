// When a rack fails, thousands of rows of the map change, and one receive brings many deltas. A
// server pauses between them to serve requests. All later messages wait, so they keep their order.
#include "cluster/member/beacon_member.h"

namespace sp::member {

namespace {

constexpr size_t changes_before_pause = 64;
constexpr auto pause_between_deltas = std::chrono::microseconds(20);
constexpr size_t waiting_messages_max = 256;  // beyond it, the server does not pause

}  // namespace

void BeaconMember::count_changes(size_t count) {
  if (options_.self.service.kind != ServiceKind::server) return;
  changes_since_pause_ += count;
  if (changes_since_pause_ < changes_before_pause) return;
  changes_since_pause_ = 0;
  pause_timer_.arm(pause_between_deltas, [this] { take_waiting(); });
}

void BeaconMember::received(wire::Message message) {
  if (!pause_timer_.armed()) return on_message(std::move(message));
  waiting_.push_back(std::move(message));
  take_waiting();
}

void BeaconMember::take_waiting() {
  const auto anchor = anchor_;
  while (anchor->alive && waiting_.size() > (pause_timer_.armed() ? waiting_messages_max : 0)) {
    wire::Message message = std::move(waiting_.front());
    waiting_.pop_front();
    on_message(std::move(message));
  }
}

}  // namespace sp::member
