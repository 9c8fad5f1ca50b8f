// Tries each set of broken links, and each leader with a majority, in clusters of up to five nodes.
// A node that has crashed is a node without links. Time is not modelled.
//
// A client *lives* if all sets take writes, and it reaches each primary, directly or through one
// server. A case is *lost* if no client lives, although some choice of leader and copies would let
// one live.
#include "cluster/map/link_rules.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <bit>
#include <optional>

namespace sp::map {
namespace {

using Target = std::vector<DiskId>;  // each node has one disk, with its own number

struct LinkShape {
  std::vector<NodeMask> rooms;  // the last one has no disks
  std::vector<Target> targets;
  uint32_t min_copies = 2;
};

std::vector<Target> any_three(DiskId count) {
  std::vector<Target> targets;
  for (DiskId a = 1; a <= count; ++a)
    for (DiskId b = a + 1; b <= count; ++b)
      for (DiskId c = b + 1; c <= count; ++c)
        targets.insert(targets.end(), {{a, b, c}, {b, c, a}, {c, a, b}});
  return targets;
}

std::vector<Target> two_and_two() {
  std::vector<Target> targets;
  for (const Target& x : {Target{1, 2}, Target{2, 1}})
    for (const Target& y : {Target{3, 4}, Target{4, 3}})
      targets.insert(targets.end(), {{x[0], y[0], x[1], y[1]}, {y[0], x[0], y[1], x[1]}});
  return targets;
}

bool holds(NodeMask mask, uint32_t node) { return (mask >> node & 1) != 0; }

struct LinkCase {
  const LinkShape& shape;
  NodeMask nodes = 0, servers = 0;
  NodeMask stale = 0;  // their copies are recovering
  LinkMatrix links{};
  bool joins_last_first = false;
  bool flaps = false;

  NodeMask row(NodeId node) const { return nodes & ~links.cut_from(node); }
  bool may_lead(NodeId node) const { return 2 * std::popcount(row(node)) > std::popcount(nodes); }

  SetCopies copies(const DiskSet& set, NodeMask up) const {
    SetCopies found{{}, shape.min_copies};
    for (const DiskId disk : set.target) {
      if (holds(up, disk))
        found.copies.push_back({static_cast<NodeId>(disk), std::ranges::count(set.base, disk) != 0,
                                std::ranges::count(set.acting, disk) != 0});
    }
    return found;
  }

  DiskSet start(const Target& target, NodeMask up) const {
    DiskSet set;
    set.target = target;
    for (const DiskId disk : target) {
      if (!holds(stale, disk)) set.base.push_back(disk);
      if (holds(up, disk)) (holds(stale, disk) ? set.recovering : set.acting).push_back(disk);
    }
    return set;
  }

  KeptGroup kept(NodeId leader) const {
    Holdings holdings;
    for (const Target& target : shape.targets)
      holdings.sets.push_back(copies(start(target, servers), servers));
    return best_group(holdings, links, row(leader) & servers, {});
  }

  // The primary in the end, or none if the set takes no writes.
  std::optional<NodeId> settle(const Target& target, NodeMask up) {
    const DiskUp is_up = [up](DiskId disk) { return holds(up, disk); };
    DiskSet set = start(target, up);
    if (set.acting.empty()) return std::nullopt;
    for (int step = 0; step < 30; ++step) {
      const auto primary = static_cast<NodeId>(set.acting.front());
      const auto is_reached = [&](DiskId disk) { return holds(row(primary), disk); };
      const Leaver leaver = choose_leaver(copies(set, up), links);
      if (const auto missed = std::ranges::find_if_not(set.acting, is_reached);
          missed != set.acting.end()) {
        if (leaver == Leaver::nobody) return std::nullopt;
        set =
            evict_cut_off(set, set.epoch, leaver == Leaver::primary ? primary : *missed, is_up).set;
        continue;
      }
      set = activated(set, set.epoch, shape.min_copies, is_up).set;
      Target joiners = set.recovering;
      if (joins_last_first) std::ranges::reverse(joiners);
      if (const auto joiner = std::ranges::find_if(joiners, is_reached); joiner != joiners.end())
        set = promote(set, set.revision, *joiner, static_cast<uint32_t>(target.size())).set;
      else if (may_decide(set, shape.min_copies))
        return primary;
      else if (set.acting.size() == 1 && leaver == Leaver::primary)
        set = evict_cut_off(set, set.epoch, primary, is_up).set;
      else
        return std::nullopt;
    }
    flaps = true;
    return std::nullopt;
  }

  bool reaches(NodeId client, NodeId primary, NodeMask up) const {
    return (row(client) & row(primary) & up) != 0;
  }

  NodeId final_leader(NodeId leader) const {
    for (const NodeId voter : nodes_of(row(leader))) {
      if (std::popcount(row(voter)) > std::popcount(row(leader)) &&
          kept(leader).served.writable < shape.targets.size())
        return final_leader(voter);
    }
    return leader;
  }

  // Those whose clients live, of the nodes that stay in use.
  std::pair<NodeMask, NodeMask> living_and_kept(NodeId leader) {
    const NodeMask up = kept(leader).nodes;
    NodeMask living = row(leader) & servers;
    for (const Target& target : shape.targets) {
      const auto primary = settle(target, up);
      for (const NodeId client : nodes_of(living))
        if (!primary || !reaches(client, *primary, up)) living &= ~mask_of(client);
    }
    return {living, up};
  }

  // It does not use the rules.
  bool could_live(NodeId leader, NodeId client) const {
    const NodeMask up = row(leader) & servers;
    return holds(up, client) && std::ranges::all_of(shape.targets, [&](const Target& target) {
             NodeMask later = 0;
             for (const DiskId disk : target) later |= mask_of(static_cast<NodeId>(disk)) & up;
             return std::ranges::any_of(target, [&](DiskId disk) {
               const auto primary = static_cast<NodeId>(disk);
               const NodeMask acting = later & row(primary);
               later &= ~mask_of(primary);
               return holds(acting, primary) && (acting & ~stale) != 0 &&
                      std::popcount(acting) >= static_cast<int>(shape.min_copies) &&
                      reaches(client, primary, up);
             });
           });
  }
  bool could_live() const {
    for (const NodeId leader : nodes_of(nodes))
      for (const NodeId client : nodes_of(servers))
        if (may_lead(leader) && could_live(leader, client)) return true;
    return false;
  }

  bool cuts_whole_rooms() const {
    return shape.rooms.size() == 3 && std::ranges::all_of(shape.rooms, [this](NodeMask room) {
             const NodeId first = nodes_of(room).front();
             return std::ranges::all_of(nodes_of(room), [&](NodeId node) {
               return row(node) == row(first) && (row(node) & room) == room;
             });
           });
  }
};

struct LinkTally {
  size_t cases = 0, lost = 0, lost_of_simple = 0, flapping = 0, kept_but_dead = 0;
  size_t apart_beside_hub = 0;

  void add(LinkCase one, bool is_one_link) {
    if (!one.could_live()) return;
    for (const NodeId first : nodes_of(one.nodes)) {
      if (!one.may_lead(first)) continue;
      const NodeId leader = one.final_leader(first);
      one.joins_last_first = ++cases % 2 == 0;
      const auto [living, kept] = one.living_and_kept(leader);
      lost += living == 0 ? 1 : 0;
      lost_of_simple += living == 0 && (is_one_link || one.cuts_whole_rooms()) ? 1 : 0;
      flapping += one.flaps ? 1 : 0;
      kept_but_dead += living != 0 && (kept & ~living) != 0 ? 1 : 0;
      const NodeMask heard = one.row(leader) & one.servers;
      const auto is_hub = [&](NodeId node) { return (heard & ~one.row(node)) == 0; };
      apart_beside_hub += kept != heard && std::ranges::any_of(nodes_of(heard), is_hub) ? 1 : 0;
    }
  }

  void add(const LinkShape& shape) {
    NodeMask nodes = 0;
    for (const NodeMask room : shape.rooms) nodes |= room;
    std::vector<std::pair<NodeId, NodeId>> pairs;
    for (const NodeId a : nodes_of(nodes))
      for (const NodeId b : nodes_of(nodes))
        if (a < b) pairs.emplace_back(a, b);
    for (const NodeMask stale : {NodeMask{0}, shape.rooms[1]}) {
      for (uint32_t broken = 0; broken < 1U << pairs.size(); ++broken) {
        LinkCase one{shape, nodes, nodes & ~shape.rooms.back(), stale};
        for (size_t i = 0; i < pairs.size(); ++i)
          if ((broken >> i & 1) != 0) one.links.cut(pairs[i].first, pairs[i].second);
        add(one, std::popcount(broken) <= 1);
      }
    }
  }
};

TEST_CASE("links: after one broken link or a cut between rooms a client lives, and no set flaps") {
  LinkTally tally;
  tally.add({{2, 4, 8}, {{1, 2}, {2, 1}}, 1});
  tally.add({{2, 4, 8, 0}, any_three(3)});
  tally.add({{2, 4, 8, 16, 32}, any_three(4)});
  tally.add({{2, 4, 8, 16, 32, 0}, any_three(5)});
  tally.add({{2 | 4, 8 | 16, 32}, two_and_two()});
  CHECK_EQ(tally.cases, 11835);
  CHECK_EQ(tally.lost_of_simple, 0);
  CHECK_LE(tally.lost, 490);
  CHECK_EQ(tally.flapping, 0);
  CHECK_EQ(tally.kept_but_dead, 0);
  CHECK_EQ(tally.apart_beside_hub, 0);
}

// Three servers in each room, and each set of broken links between the rooms. The rest may follow.
TEST_CASE("links: however the links between two rooms break, one room can go on alone") {
  const std::array<NodeMask, 2> rooms{0b1110, 0b1110000};
  LinkShape shape;
  for (const Target& x : {Target{1, 2}, Target{2, 3}, Target{3, 1}})
    for (const Target& y : {Target{4, 5}, Target{5, 6}, Target{6, 4}})
      shape.targets.insert(shape.targets.end(),
                           {{x[0], y[0], x[1], y[1]}, {y[0], x[0], y[1], x[1]}});
  const NodeMask all = rooms[0] | rooms[1];
  for (uint32_t broken = 0; broken < 1U << 9; ++broken) {
    CAPTURE(broken);
    LinkCase one{shape, all, all};
    for (uint32_t link = 0; link < 9; ++link)
      if (holds(broken, link))
        one.links.cut(static_cast<NodeId>(1 + link / 3), static_cast<NodeId>(4 + link % 3));
    Holdings holdings{.rooms = rooms};
    for (const Target& target : shape.targets)
      holdings.sets.push_back(one.copies(one.start(target, all), all));
    const NodeMask kept = best_group(holdings, one.links, all, {}).nodes;
    NodeMask complete = all;  // the rooms that have a complete copy of each set
    for (const Target& target : shape.targets) {
      const auto primary = one.settle(target, kept);
      REQUIRE(primary);
      NodeMask acting = 0;
      for (const DiskId disk : target) acting |= mask_of(static_cast<NodeId>(disk));
      for (const NodeMask room : rooms)
        if ((acting & kept & one.row(*primary) & room) == 0) complete &= ~room;
    }
    REQUIRE_NE(complete, 0);
    REQUIRE_FALSE(one.flaps);
    if (std::popcount(broken) == 1) REQUIRE_EQ(std::popcount(kept), 5);
  }
}

TEST_CASE("links: the first room wins a tie against a larger one, but not against newer copies") {
  Holdings holdings{{{{{1, true, true}, {3, true, true}, {2, true, true}, {4, true, true}}, 2}}};
  holdings.rooms = {0b110, 0b111000};
  LinkMatrix links;
  for (const NodeId first : nodes_of(holdings.rooms[0]))
    for (const NodeId second : nodes_of(holdings.rooms[1])) links.cut(first, second);
  CHECK_EQ(best_group(holdings, links, 0b111110, {}).nodes, holdings.rooms[0]);
  holdings.sets[0].copies[0] = {1, false, false};
  holdings.sets[0].copies[2] = {2, false, false};
  CHECK_EQ(best_group(holdings, links, 0b111110, {}).nodes, holdings.rooms[1]);
}

TEST_CASE("links: of equal groups the one in use stays, then the one with fewer faults") {
  const Holdings holdings{{{{{1, true, true}, {2, true, true}}, 1}}, {}};
  LinkMatrix links;
  links.cut(1, 2);
  const NodeMask both = mask_of(1) | mask_of(2);
  GroupPreference preference;
  CHECK_EQ(best_group(holdings, links, both, preference).nodes, mask_of(1));
  preference.faults[1] = 1;
  CHECK_EQ(best_group(holdings, links, both, preference).nodes, mask_of(2));
  preference.in_use = mask_of(1);
  CHECK_EQ(best_group(holdings, links, both, preference).nodes, mask_of(1));
}

}  // namespace
}  // namespace sp::map
