// Which path a connection uses. steering_upkeep.cc keeps the paths open and tested.
#include "cluster/wire/steering.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::wire {

namespace {

using namespace std::chrono_literals;

constexpr auto answer_late_after = 100ms;
constexpr auto idle_path_dead_after = 1s;
constexpr auto outage_min = 50ms;
constexpr io::Duration lossy_for_min = 20s;
constexpr int lossy_for_surveys = 40;
constexpr auto peer_silent_gap = 1500ms;  // beyond the interval of the survey

// A count of lost segments falls when a segment turns out to have been only late.
uint32_t rise_of(uint32_t& highest, uint32_t count) {
  if (static_cast<int32_t>(count - highest) <= 0) return 0;
  return count - std::exchange(highest, count);
}

}  // namespace

Steering::Steering(io::Host& host, Steered& connection, const Way& first)
    : host_(host),
      connection_(connection),
      slots_(1),
      in_use_(&slots_.front()),
      timer_(host.reactor),
      last_round_(host.clock.now()) {
  in_use_->way = first;
  in_use_->line.path = 1;
  in_use_->line.has_joined = true;
  in_use_->state_since = last_round_;
}

void Steering::reroute(Route route, Options options) {
  options_ = options;
  if (route == route_) return;
  route_ = std::move(route);
  for (Slot& slot : slots_) slot.is_retired = true;
  for (size_t place = 0; place < route_.ways.size(); ++place) {
    for (const bool is_small : {false, true}) {
      if (is_small && options_.is_local) continue;
      auto slot = std::ranges::find_if(slots_, [&](const Slot& other) {
        return other.way == route_.ways[place] && other.is_small == is_small;
      });
      if (slot == slots_.end()) {
        slot = slots_.emplace(slots_.end());
        slot->way = route_.ways[place];
        slot->is_small = is_small;
        slot->state_since = host_.clock.now();
      }
      slot->is_retired = false;
      slot->preference = place;
    }
  }
  if (has_choice()) hurry();
}

Steering::Slot* Steering::slot_of(uint32_t path) {
  const auto found =
      std::ranges::find_if(slots_, [path](const Slot& slot) { return slot.line.path == path; });
  return path == 0 || found == slots_.end() ? nullptr : &*found;
}

const Steering::Slot* Steering::sibling_of(const Slot& slot) const {
  const auto found = std::ranges::find_if(slots_, [&slot](const Slot& other) {
    return other.is_small != slot.is_small && other.way == slot.way;
  });
  return found == slots_.end() ? nullptr : &*found;
}

bool Steering::may_close(const Slot& slot) const {
  return &slot != in_use_ && (slot.line.left_by_move <= connection_.moves_confirmed() ||
                              SP_PLANTED_BUG(path_closed_before_move_confirmed));
}

bool Steering::has_trouble(const Slot& slot, io::Instant now) {
  return slot.fails_since ||
         (slot.line.waits_since && now - *slot.line.waits_since >= answer_late_after);
}

bool Steering::is_trusted(const Slot& slot, io::Instant now) const {
  if (!slot.line.has_joined || slot.good_probes < probes_of_trust) return false;
  if (&slot != in_use_) return !has_trouble(slot, now);
  // A question over the path in use waits behind data, so it gets more time.
  return !slot.line.waits_since ||
         peer_alive_until_ - std::max(*slot.line.waits_since, peer_alive_since_) <
             idle_path_dead_after;
}

bool Steering::is_slow(uint8_t network, io::Instant now) const {
  return std::ranges::any_of(slots_, [&](const Slot& other) {
    return !other.is_small && is_trusted(other, now) &&
           health_[network].is_slow_beside(health_[other.way.network]);
  });
}

Steering::Rank Steering::rank(const Slot& slot, io::Instant now) const {
  const uint8_t network = slot.way.network;
  return {!is_trusted(slot, now),
          slot.is_retired,
          map::is_drained(route_.drained_networks, network),
          health_[network].is_avoided(now) || is_slow(network, now),
          slot.is_small,
          slot.preference};
}

void Steering::note_question(uint32_t path, io::Instant now) {
  Line& line = slot_of(path)->line;
  line.asked = now;
  if (!line.waits_since) line.waits_since = now;
}

uint32_t Steering::take_answer(uint32_t path, const Answer& answer) {
  const io::Instant now = host_.clock.now();
  if (now - peer_alive_until_ > options_.survey_interval + peer_silent_gap) peer_alive_since_ = now;
  peer_alive_until_ = std::max({peer_alive_until_, peer_alive_since_, answer.asked});

  Slot& slot = *slot_of(path);
  const bool has_just_joined = !std::exchange(slot.line.has_joined, true);
  slot.line.answered = answer.asked;
  slot.line.waits_since = answer.asked < slot.line.asked ? std::optional(now) : std::nullopt;
  if (answer.is_probe) {
    slot.good_probes = std::min(slot.good_probes + 1, probes_of_trust);
    if (slot.fails_since && !slot.is_small) health_[slot.way.network].note_return(now);
    slot.fails_since.reset();
    slot.backoff = {};
  }
  if (has_just_joined && slot.fails_since) connection_.ask(path, now, true);
  const uint32_t resent = measure(slot, answer, now);
  // Small packets may be in use because all networks drop large ones.
  if (answer.is_probe || !in_use_->is_small) move_if_better(slot, now);
  return resent;
}

uint32_t Steering::measure(Slot& slot, const Answer& answer, io::Instant now) {
  if (options_.is_local) return 0;
  Line& line = slot.line;
  WayHealth& health = health_[slot.way.network];
  const io::SegmentCounts more{rise_of(line.segments.sent, answer.segments.sent),
                               rise_of(line.segments.resent, answer.segments.resent)};
  health.note_segments(more, now,
                       std::max(lossy_for_min, lossy_for_surveys * options_.survey_interval));
  if (!slot.is_small && answer.asked == line.round)
    health.note_round_trip(now - answer.asked, &slot == in_use_ && is_loaded_);
  look_for_outage(slot, answer.asked, more.resent != 0, now);
  return more.resent;
}

// A late answer is the network's fault if segments were lost, or if another path was much quicker.
// A host whose own link is down counts no lost segments.
void Steering::look_for_outage(Slot& slot, io::Instant asked, bool has_lost, io::Instant now) {
  const auto overtaken = std::exchange(slot.line.overtaken, std::nullopt);
  if (now - asked < outage_min) {
    for (Slot& other : slots_) {
      Line& line = other.line;
      if (other.way.network != slot.way.network && !line.overtaken && line.waits_since &&
          *line.waits_since <= asked)
        line.overtaken = now;
    }
    return;
  }
  WayHealth& health = health_[slot.way.network];
  const bool is_usually_quick = health.round_trip() < WayHealth::slow_from;
  if (!has_lost && !(is_usually_quick && overtaken && now - *overtaken >= outage_min)) return;
  slot.line.hit_until = now;
  // Random loss rarely hits both paths of a network at once.
  const Slot* const sibling = sibling_of(slot);
  if (sibling != nullptr && sibling->line.hit_until > asked) health.note_outage(asked, now);
}

// The slot has just answered, so a move to it is unlikely to stall.
void Steering::move_if_better(Slot& slot, io::Instant now) {
  if (&slot == in_use_) return;
  if (SP_BUGGIFY(wire_moves_without_cause, host_) != 0) return move_to(slot);
  if (!is_trusted(slot, now)) return;
  const Rank own = rank(slot, now);
  if (own >= rank(*in_use_, now)) return;
  if (std::ranges::any_of(slots_, [&](const Slot& other) { return rank(other, now) < own; }))
    return;
  SP_PROBE(path_left_for_better);
  move_to(slot);
}

void Steering::leave_stalled_path(io::Instant since) {
  const io::Instant now = host_.clock.now();
  Slot* best = nullptr;
  for (Slot& slot : slots_) {
    if (&slot == in_use_ || slot.line.answered < since) continue;
    if (best == nullptr || rank(slot, now) < rank(*best, now)) best = &slot;
  }
  if (best == nullptr || SP_PLANTED_BUG(path_kept_after_stall)) return;
  SP_PROBE(path_left_after_stall);
  health_[in_use_->way.network].blame(now);
  in_use_->good_probes = 0;
  if (!in_use_->fails_since) in_use_->fails_since = now;
  move_to(*best);
}

void Steering::path_damaged(uint32_t path) {
  Slot* const slot = slot_of(path);
  if (slot == nullptr || options_.is_local) return;
  health_[slot->way.network].note_damage(host_.clock.now());
  slot->good_probes = 0;
  hurry();
}

void Steering::move_to(Slot& slot) {
  in_use_->line.left_by_move = connection_.move_to(slot.line.path);
  in_use_ = &slot;
  hurry();
}

}  // namespace sp::wire
