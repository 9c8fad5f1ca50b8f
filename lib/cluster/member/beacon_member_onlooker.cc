// While the beacon of its node hangs, is gone or has no leader, a service looks on at the beacon of
// another node. So a client learns of new primaries, and a management service tells what is true.
//
// The onlooker is a second Member. It is not registered, gets no lease, and proposes nothing. The
// connection to the own beacon stays as it is, so that an election declares nobody down.
#include "cluster/member/beacon_member.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::member {

namespace {

// Most elections are over by then.
constexpr auto looks_on_after = std::chrono::milliseconds(1500);
// A beacon answers an onlooker only while it follows a leader.
constexpr auto onlooker_patience = std::chrono::milliseconds(700);

}  // namespace

bool BeaconMember::looks_on() const {
  return onlooker_ && onlooker_is_followed_ && onlooker_->connected() &&
         host_.clock.now() < onlooker_->leased_ + io::Duration(onlooker_patience);
}

void BeaconMember::tend_onlooker() {
  if (roams() || options_.self.service.kind == ServiceKind::server || map_.index == 0) return;
  if (host_.clock.now() < leased_ + io::Duration(looks_on_after)) {
    // Its callers wait for their answers.
    if (onlooker_ && onlooker_->reports_.empty()) onlooker_.reset();
    return;
  }
  if (onlooker_ || SP_PLANTED_BUG(member_never_looks_on)) return;
  Options options = options_;
  options.beacons = beacons_by_map();
  if (options.beacons.empty()) return;
  SP_PROBE(member_looks_on);
  host_.log.warning("the beacon of this node gives no lease: taking the map from another node", {});
  onlooker_is_followed_ = false;
  onlooker_ = std::make_unique<BeaconMember>(
      quiet_host_, std::move(options),
      Events{[this](const std::vector<map::Change>& changes) { follow_onlooker(changes); }}, &map_);
}

void BeaconMember::tick_as_onlooker() {
  if (host_.clock.now() - served_ > onlooker_patience)
    return drop_connection("the beacon follows no leader");
  send_lease_request();
}

// A state with another past is judged when the own beacon brings it.
void BeaconMember::follow_onlooker(const std::vector<map::Change>& changes) {
  const map::Map& seen = onlooker_->map();
  const bool is_newer = seen.index > map_.index;
  const bool was_followed =
      std::exchange(onlooker_is_followed_,
                    (is_newer ? map::kinship(seen, map::mark_of(map_))
                              : map::kinship(map_, map::mark_of(seen))) == map::Kinship::past);
  if (!onlooker_is_followed_ || !is_newer) return;
  if (was_followed && map_.index != 0 && !changes.empty()) return take_changes(changes, seen.index);
  take_map(seen);
}

}  // namespace sp::member
