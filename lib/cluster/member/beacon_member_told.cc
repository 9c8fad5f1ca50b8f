// What a service is told about itself, that it may not take part, and why; and what time it is.
#include <algorithm>
#include <utility>

#include "cluster/member/beacon_member.h"
#include "cluster/member/rebuilt_state.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::member {

namespace {

// Each attempt costs a whole map and two entries in the log of the beacons.
constexpr auto other_past_pause = std::chrono::seconds(1);

}  // namespace

void BeaconMember::on_refused(const wire::Message& message) {
  const auto body = wire::decode<wire::RegisterRefused>(message.body);
  if (!body) return drop_connection("malformed message");
  host_.log.error("the beacon does not take this service", {{"why", body->text}});
  // A copy of a host tells each later beacon too, so that it never takes the place of its original.
  if (keys_) options_.registration.up = false;
}

// A leader that has just begun does not know the time yet: what the one before it said goes on.
void BeaconMember::take_time(const wire::ClusterTime& time) {
  if (time.now_ms == 0 && time_.now_ms > 0) {
    time_ = this->time();
    time_.due_ms = 0;
  } else {
    time_ = time;
  }
  time_told_ = host_.clock.now();
}

wire::ClusterTime BeaconMember::time() const {
  if (looks_on()) return {.now_ms = onlooker_->time().now_ms};  // nothing is due without a lease
  const int64_t since_ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(host_.clock.now() - time_told_).count();
  wire::ClusterTime time = time_;
  if (time.due_ms > 0) time.due_ms += since_ms;
  if (time.now_ms > 0) time.now_ms += since_ms;
  return time;
}

// Its beacon ends soon, if it has not yet.
void BeaconMember::look_for_removal() {
  const bool removed = map_.removed_nodes.count(options_.self.service.node) != 0;
  if (removed && !told_removed_)
    host_.log.error("this node was removed from the cluster",
                    {{"node", options_.self.service.node},
                     {"what to do",
                      "stop and disable its services, or bring it back with "
                      "'sp-node add'"}});
  told_removed_ = removed;
}

// Whether these eras, which began before the state that we have, belong to its past.
bool BeaconMember::knows_eras(const std::vector<map::Era>& eras) const {
  return std::all_of(eras.begin(), eras.end(), [this](const map::Era& era) {
    if (map_.eras.empty() || era.number < map_.eras.begin()->first) return true;
    const auto own = map_.eras.find(era.number);
    return own != map_.eras.end() && own->second.id == era.id;
  });
}

bool BeaconMember::follows_other_past(const map::Map& other) {
  const bool was_refused = id_of_incarnation(other) == refused_incarnation_ ||
                           SP_PLANTED_BUG(member_refuses_rebuilt_state);
  const RebuiltState verdict =
      was_refused ? RebuiltState::refuse
                  : judge_rebuilt_state(map_, other, options_.self.service, write_places_);
  if (verdict == RebuiltState::follow) {
    host_.log.warning("the agreed state was rebuilt without its last changes; this service goes on",
                      {{"index", map_.index}});
    return true;
  }
  if (verdict == RebuiltState::refuse) {
    refused_incarnation_ = id_of_incarnation(other);
    leave_other_past();
    return false;
  }
  backoff_ = other_past_pause;
  drop_connection("no disk serves under the rebuilt state yet");
  return false;
}

// The beacons were given a state of an older day. What is newer here is not mixed with it: once the
// right one is back this service goes on.
void BeaconMember::leave_other_past() {
  if (!std::exchange(told_past_, true)) {
    SP_PROBE(member_meets_other_past);
    host_.log.error("the beacons have a state of an older day than this service has served under",
                    {{"index", map_.index},
                     {"what to do",
                      "put their newer logs back; after a rebuild of the state, see STATE-LOST in "
                      "sp-recovery(7)"}});
  }
  backoff_ = other_past_pause;
  drop_connection("the agreed state is of an older day");
}

}  // namespace sp::member
