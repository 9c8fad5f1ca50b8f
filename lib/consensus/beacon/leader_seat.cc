// Where the leader of two servers or two rooms sits. When the link between the sides breaks and
// both have complete copies, the side of the leader goes on. So the first side leads while all is
// well.
#include <algorithm>

#include "cluster/map/shape.h"
#include "cluster/map/stop_check.h"
#include "consensus/beacon/leader.h"
#include "platform/base/planted.h"

namespace sp::beacon {

namespace {

// A witness must campaign too. After the loss of a side, it may be the only voter that has the
// newest entry.
constexpr auto witness_campaigns_later_by = std::chrono::milliseconds(300);
constexpr auto seat_checked_every = std::chrono::seconds(1);
constexpr auto seat_returns_after = std::chrono::minutes(1);
// The first side has handed over because of its links, and would soon do so again.
constexpr auto given_seat_returns_after = std::chrono::minutes(10);

bool has_all_parts(const map::Map& map, map::NodeMask heard) {
  const map::NodeMask servers = map::nodes_with_disks(map);
  const auto is_there = [&](const auto& node) {
    const map::NodeMask own = map::mask_of(node.first);
    return (!node.second.voting && (servers & own) == 0) || (node.second.up && (heard & own) != 0);
  };
  const auto is_complete = [](const auto& set) {
    return set.second.activated && set.second.acting == set.second.target;
  };
  return std::ranges::all_of(map.nodes, is_there) && std::ranges::all_of(map.sets, is_complete);
}

}  // namespace

void Leader::tend_seat() {
  if (host_.clock.now() - seat_checked_ < seat_checked_every) return;
  seat_checked_ = host_.clock.now();
  delay_own_campaigns();
  if (charged_ && has_link_rules()) return_to_first_side();
}

void Leader::delay_own_campaigns() {
  io::Duration delay{};
  if (map::is_witness(consensus_.state().map(), options_.self)) {
    delay = witness_campaigns_later_by;
    if (SP_PLANTED_BUG(leader_never_a_witness)) delay = std::chrono::hours(24);
  }
  if (std::exchange(campaign_delay_, delay) != delay)
    consensus_.submit(raft::DelayCampaigns{delay.count()});
}

void Leader::return_to_first_side() {
  const io::Instant now = host_.clock.now();
  const map::Map& map = consensus_.state().map();
  map::NodeMask heirs = map::first_side(map);
  if (heirs == 0 || (heirs & map::mask_of(options_.self)) != 0) return healthy_since_.reset();
  const bool was_given = (heirs & map::mask_of(handed_over_by_)) != 0;
  heirs &= voters_that_hear(voters(), std::popcount(voters()));
  for (const auto& [node, row] : map.maintenance)
    if (map::is_in_maintenance(row, host_.clock.wall_ms())) heirs &= ~map::mask_of(node);
  if (heirs == 0 || links_.apart != 0 || links_.watch.distrusted_ends() != 0 ||
      !has_all_parts(map, heard_nodes())) {
    healthy_since_.reset();
    return;
  }
  if (!healthy_since_) healthy_since_ = now;
  if (now - *healthy_since_ < (was_given ? given_seat_returns_after : seat_returns_after)) return;
  healthy_since_.reset();
  const NodeId heir = map::nodes_of(heirs).front();
  host_.log.info("handing leadership over",
                 {{"to_node", heir}, {"why", "all is well, and its side is to win a tie"}});
  consensus_.submit(raft::Transfer{++last_tag_, heir});
}

}  // namespace sp::beacon
