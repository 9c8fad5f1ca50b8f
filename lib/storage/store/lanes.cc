#include "storage/store/lanes.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::store {

namespace {

// Runs of free slots that a round looks at. Those that it passes stay free for a whole lap of the
// allocator, and fewer blocks share a table page: so it does not look far.
constexpr uint32_t runs_tried_max = 4;

}  // namespace

LanesBody Lanes::name() {
  const uint32_t length = std::clamp(table_.slot_count() / 8, 1u, lane_slots_max);
  LanesBody body{};
  body.nonce = nonce_;
  has_new_lane_ = false;
  for (size_t i = 0; i < lanes_.size(); i++) {
    Lane& lane = lanes_[i];
    if (may_renew_ && lane.end - lane.next <= length / 16) {
      std::tie(lane.next, lane.end) = table_.pass(length);
      has_new_lane_ = true;
    }
    body.first_slot[i] = lane.next;
    body.slots[i] = static_cast<uint16_t>(lane.end - lane.next);
  }
  may_renew_ = false;  // until a round has looked for room
  return body;
}

uint32_t Lanes::run_length(uint32_t first, uint32_t end, uint32_t length_max) const {
  uint32_t length = 0;
  while (length < length_max && first + length < end && table_.is_free(first + length)) length++;
  return length;
}

bool Lanes::plan(uint32_t blocks) {
  Lane& lane = lanes_[turn_];
  lane.next = table_.next_free(lane.next, lane.end);
  may_renew_ = true;
  has_run_ = false;
  uint32_t first = lane.next;
  for (uint32_t tried = 0; tried < runs_tried_max && first < lane.end && !has_run_; tried++) {
    const uint32_t length = run_length(first, lane.end, blocks + 1);
    has_run_ = length > blocks;
    if (has_run_)
      lane.next = first;
    else
      first = table_.next_free(first + length, lane.end);
  }
  return lane.next < lane.end;
}

uint32_t Lanes::allocate() {
  Lane& lane = lanes_[turn_];
  lane.next = table_.next_free(lane.next, lane.end);
  if (lane.next == lane.end) return *table_.allocate();
  table_.take(lane.next);
  return lane.next++;
}

CapPlace Lanes::place_cap() {
  const Lane& lane = lanes_[turn_];
  CapPlace place;
  if (has_run_ && run_length(lane.next, lane.end, 1) == 1) {
    place.slot = lane.next;
    table_.take(place.slot);
  } else {
    SP_PROBE(store_cap_in_spare_home);
    const bool first_is_newest = newest_ && newest_->slot == no_slot && newest_->spare_home == 0;
    place.spare_home = first_is_newest && !SP_PLANTED_BUG(store_has_one_spare_home) ? 1 : 0;
  }
  if (SP_PLANTED_BUG(store_frees_cap_at_once) && place.slot != no_slot) {
    table_.release(place.slot);
    return place;
  }
  coming_ = place;
  turn_ = 1 - turn_;
  return place;
}

void Lanes::round_durable() {
  if (newest_ && newest_->slot != no_slot) table_.release(newest_->slot);
  newest_ = std::exchange(coming_, std::nullopt);
}

uint32_t Lanes::slots_held() const {
  const auto held = [](const std::optional<CapPlace>& cap) {
    return cap && cap->slot != no_slot ? 1u : 0u;
  };
  return held(newest_) + held(coming_);
}

}  // namespace sp::store
