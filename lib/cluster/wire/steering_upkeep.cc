// Steering keeps the paths of a connection open, tests them, and says what state each way has.
#include <algorithm>

#include "cluster/wire/steering.h"
#include "platform/base/probe.h"
#include "platform/io/beat.h"

namespace sp::wire {

namespace {

using namespace std::chrono_literals;

constexpr uint16_t small_segment_bytes = 536;  // fits the 576 bytes that each IPv4 host takes
constexpr io::Duration hurried_tick = 250ms;
constexpr io::Duration calm_tick = 1s;
constexpr auto hurry_for = 2s;
constexpr auto small_kept_for = 60s;
// TCP doubles its pauses. A new path is then quicker, and may take another route.
constexpr auto replaced_after = 1s;
constexpr io::Duration redial_pause_min = 200ms;
constexpr io::Duration redial_pause_max = 8s;
constexpr uint64_t messages_per_round = 100;
constexpr auto round_interval_max = 10s;
constexpr uint64_t loaded_from_bytes = uint64_t{8} << 20;  // between two rounds
// Longer than the replacement of a path takes after the peer has been stopped.
constexpr auto failing_after = 3s;
constexpr uint32_t segments_per_heavy_loss = 20;

}  // namespace

void Steering::hurry() {
  hurries_until_ = host_.clock.now() + hurry_for;
  timer_.arm(0ms, [this] { tick(); });
}

void Steering::note_traffic(uint64_t messages) {
  messages_since_round_ += messages;
  if (has_choice() && !timer_.armed()) tick();
}

void Steering::tick() {
  const io::Instant now = host_.clock.now();
  const bool surveys = options_.survey_interval != 0ms;
  for (Slot& slot : slots_) {
    if (slot.is_small || slot.is_retired) continue;
    if (has_trouble(slot, now)) small_wanted_until_ = now + small_kept_for;
    if (!surveys) continue;
    if (is_in_outage(slot, now)) health_[slot.way.network].note_outage(*slot.line.waits_since, now);
    const WayState state = judge(slot, now);
    if (std::exchange(slot.state, state) != state) slot.state_since = now;
  }
  for (Slot& slot : slots_) tend(slot, now);
  slots_.remove_if([](const Slot& slot) { return slot.is_retired && slot.line.path == 0; });
  if (wants_round(now)) ask_round(now);

  if (!surveys && is_settled(now)) return;
  io::Duration calm = surveys ? std::min(options_.survey_interval, calm_tick) : calm_tick;
  // The beat would shorten a brief interval too much.
  if (surveys && calm >= 3 * io::beat_interval) calm = io::until_beat(host_.clock, calm);
  timer_.arm(now < hurries_until_ ? hurried_tick : calm, [this] { tick(); });
}

bool Steering::is_wanted(const Slot& slot, io::Instant now) const {
  if (slot.is_retired) return false;
  return !slot.is_small || route_.ways.size() == 1 || options_.survey_interval != 0ms ||
         now < small_wanted_until_;
}

void Steering::tend(Slot& slot, io::Instant now) {
  if (!may_close(slot)) return;
  if (!is_wanted(slot, now)) {
    if (slot.is_retired) SP_PROBE(path_retired);
    return close(slot);
  }
  if (slot.line.path != 0 && slot.line.waits_since &&
      now - *slot.line.waits_since >= replaced_after) {
    SP_PROBE(path_dialled_again);
    fail(slot, now);
  }
  if (slot.line.path == 0 && !slot.attempt && now >= slot.dial_at) dial(slot, now);
}

void Steering::dial(Slot& slot, io::Instant now) {
  slot.line.waits_since = now;
  const io::Origin origin{slot.way.from, slot.is_small ? small_segment_bytes : uint16_t{0}};
  slot.attempt = host_.net.connect_from(origin, slot.way.to, limits::connect_timeout,
                                        [this, &slot](Result<std::unique_ptr<io::Socket>> socket) {
                                          slot.attempt.reset();
                                          if (socket.ok())
                                            slot.line.path = connection_.open_path(
                                                std::move(socket).value(), slot.way.network);
                                          if (slot.line.path == 0) fail(slot, host_.clock.now());
                                        });
}

// The answer shows that the path has joined. A probe follows only then, because it may hang.
void Steering::path_ready(uint32_t path) { connection_.ask(path, host_.clock.now(), false); }

void Steering::path_ended(uint32_t path, const Error& why) {
  Slot& slot = *slot_of(path);
  fail(slot, host_.clock.now());
  slot.has_hung = false;
  slot.finds_other_process = why.code() == Code::stale;
  if (why.code() != Code::closed && why.code() != Code::timed_out)  // the wrong peer answers
    slot.dial_at = std::max(slot.dial_at, host_.clock.now() + calm_tick);
}

void Steering::close(Slot& slot) {
  slot.attempt.reset();
  if (slot.line.path != 0) connection_.close_path(slot.line.path);
  slot.line = {};
}

void Steering::fail(Slot& slot, io::Instant now) {
  if (!slot.fails_since) slot.fails_since = slot.line.waits_since.value_or(now);
  slot.has_hung = slot.line.has_joined;
  slot.finds_other_process = false;
  slot.good_probes = 0;
  close(slot);
  slot.dial_at = now + slot.backoff;
  if (options_.survey_interval == 0ms)
    slot.backoff = std::clamp(2 * slot.backoff, redial_pause_min, redial_pause_max);
  if (!timer_.armed()) timer_.arm(hurried_tick, [this] { tick(); });
}

// A network that failed earlier may be back, while its slot still waits out a pause.
void Steering::nobody_answers(io::Instant since) {
  const io::Instant now = host_.clock.now();
  small_wanted_until_ = now + small_kept_for;
  for (Slot& slot : slots_) {
    // Once, because a peer that is only slow must get the time for a handshake.
    if (!may_close(slot) || !has_trouble(slot, since) || now - slot.forced < replaced_after)
      continue;
    fail(slot, now);
    slot.dial_at = slot.forced = now;
  }
  hurry();
}

bool Steering::wants_round(io::Instant now) const {
  const io::Duration pause = now - last_round_;
  // A little early is better than a whole tick late, which would miss short outages.
  if (options_.survey_interval != 0ms && pause + hurried_tick / 2 >= options_.survey_interval)
    return true;
  if (pause >= calm_tick / 2 && messages_since_round_ >= messages_per_round && !options_.is_local)
    return true;
  if (pause >= round_interval_max) return true;
  const Rank present = rank(*in_use_, now);
  return std::ranges::any_of(slots_, [&](const Slot& slot) {
    if (!slot.line.has_joined) return false;
    if (slot.line.waits_since) return &slot == in_use_ && pause >= calm_tick / 2;
    return rank(slot, now) < present ||
           (slot.good_probes < probes_of_trust && pause >= hurried_tick);
  });
}

void Steering::ask_round(io::Instant now) {
  last_round_ = now;
  messages_since_round_ = 0;
  const uint64_t bytes = connection_.bytes_carried();
  is_loaded_ = bytes - std::exchange(bytes_at_round_, bytes) >= loaded_from_bytes;
  for (Slot& slot : slots_) {
    if (!slot.line.has_joined || slot.line.waits_since) continue;
    slot.line.round = now;
    connection_.ask(
        slot.line.path, now,
        options_.survey_interval != 0ms || in_use_->is_small || slot.good_probes < probes_of_trust);
  }
}

// Nothing is left to do until there is traffic again.
bool Steering::is_settled(io::Instant now) const {
  if (in_use_->is_small || in_use_->preference != 0) return false;
  return std::ranges::all_of(slots_, [&](const Slot& slot) {
    if (!is_wanted(slot, now)) return slot.line.path == 0;
    const bool is_extra = slot.is_small && route_.ways.size() > 1;
    return !is_extra && !slot.line.waits_since && is_trusted(slot, now);
  });
}

// Both paths of the way are silent, while the peer answers over another way.
bool Steering::is_in_outage(const Slot& main, io::Instant now) const {
  const Slot* const small = sibling_of(main);
  const auto& since = main.line.waits_since;
  return main.line.has_joined && since && now - *since >= hurried_tick && small != nullptr &&
         has_trouble(*small, now) && peer_alive_since_ <= *since && *since <= peer_alive_until_;
}

WayState Steering::judge(const Slot& main, io::Instant now) const {
  const WayState quality = health_[main.way.network].state(now);
  if (quality == WayState::damage) return quality;
  if (!main.fails_since) {
    if (!main.line.has_joined) return main.state;
    return quality == WayState::good && is_slow(main.way.network, now) ? WayState::slow : quality;
  }
  if (peer_alive_until_ - std::max(*main.fails_since, peer_alive_since_) < failing_after)
    return main.state;
  if (main.finds_other_process) return WayState::twice;
  const Slot* const small = sibling_of(main);
  if (small == nullptr || small->fails_since) return WayState::down;
  if (!main.has_hung || has_trouble(*small, now)) return main.state;
  // Heavy loss stalls a path too, but it does not spare small packets.
  const io::SegmentCounts& of_small = small->line.segments;
  return of_small.resent * segments_per_heavy_loss > of_small.sent ? WayState::loss : WayState::mtu;
}

std::vector<WayNews> Steering::ways(NodeId peer) const {
  std::vector<WayNews> ways;
  if (options_.survey_interval == 0ms) return ways;
  const io::Instant now = host_.clock.now();
  for (const Slot& slot : slots_) {
    if (slot.is_small || slot.is_retired) continue;
    const WayHealth& health = health_[slot.way.network];
    ways.push_back(
        {peer, slot.way.network, slot.state, static_cast<uint64_t>((now - slot.state_since) / 1ms),
         slot.fails_since ? 0 : static_cast<uint32_t>(health.round_trip() / 1us), health.resent()});
  }
  return ways;
}

}  // namespace sp::wire
