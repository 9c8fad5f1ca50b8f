// Services of other nodes, whose own beacon is away (member/beacon_member_onlooker.cc). They get
// the map and the reports as at home, but are not registered, and get no lease.
#include "consensus/beacon/old_state.h"
#include "consensus/beacon/sessions.h"

namespace sp::beacon {

namespace {

constexpr auto leader_granted_within = std::chrono::milliseconds(700);

}  // namespace

// Without a leader all services of the cluster look on, and must not delay the election.
void Sessions::answer_onlooker(LinkId id, Session& session, uint64_t sent_ns) {
  if (!session.onlooker || map_ == nullptr || !is_for_services(*map_) || !knows_state_ ||
      host_.clock.now() > granted_at_ + io::Duration(leader_granted_within))
    return;
  if (session.map_index == 0) send_map(id, session);
  send(id, session,
       {wire::MessageType::lease_grant,
        0,
        encode(wire::LeaseGrant{sent_ns, 0, confirmed_, granted_time_}, links_.protocol(id)),
        {}});
}

}  // namespace sp::beacon
