// What the leader has learnt of the links between nodes from its surveys. Pure: the caller passes
// the time.
//
// A link that was found broken is *distrusted* until it has passed a trial. The trial is twice as
// long after each relapse, so a link that flaps or loses packets causes ever fewer changes.
// A link that is only slow or lossy is distrusted when one of its ends is blamed for it.
#pragma once
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/map/link_rules.h"
#include "cluster/wire/beacon_messages.h"
#include "platform/io/clock.h"

namespace sp::beacon {

constexpr uint32_t slow_link_from_us = 50'000;

enum class LinkQuality : uint8_t { unknown, good, slow, lossy, broken };
constexpr bool is_troubled(LinkQuality quality) { return quality > LinkQuality::good; }

// The results of one survey, for the ports of one kind of service.
class LinkResults {
 public:
  // Of several servers on one node, the worst counts.
  void add(NodeId from, const wire::LinkResult& result);
  // The beacons' own connection loses packets or flaps. A survey is too brief to see that.
  void doubt(NodeId a, NodeId b) { doubted_.cut(a, b); }
  bool is_doubted(NodeId a, NodeId b) const { return !doubted_.works(a, b); }
  LinkQuality quality(NodeId a, NodeId b) const;  // both directions together
  bool is_cut(NodeId from, NodeId to) const;      // no try has succeeded
  bool has_failures(NodeId from, NodeId to) const;
  map::NodeMask nodes() const { return nodes_; }  // that have measured
  size_t troubled_links(NodeId node, map::NodeMask others) const;

 private:
  const wire::LinkResult* find(NodeId from, NodeId to) const;
  std::optional<uint32_t> round_trip_us(NodeId a, NodeId b) const;

  std::map<std::pair<NodeId, NodeId>, wire::LinkResult> results_;
  map::NodeMask nodes_ = 0;
  map::LinkMatrix doubted_;
  mutable std::optional<uint32_t> quickest_us_;  // of all links
};

// The voter among `willing` that should lead instead, because most links of the leader to `voters`
// are troubled, and most of its own are not. 0: none.
NodeId voter_with_better_links(const LinkResults& results, NodeId leader, map::NodeMask voters,
                               map::NodeMask willing);

class LinkWatch {
 public:
  static constexpr io::Duration trial_min = std::chrono::seconds(10);
  static constexpr io::Duration trial_max = std::chrono::minutes(10);

  // `nodes`: those with servers that took part. Without a complaint of a service, a link has to
  // fail in two surveys, so that a brief outage changes nothing.
  void take(LinkResults results, map::NodeMask nodes, bool has_complaint, io::Instant now);
  // A server finds a disk of the other node sick. True: the link is the cause. The end with more
  // troubled links is then a culprit for as long as the link is distrusted.
  bool blame_link(NodeId complainer, NodeId accused, io::Instant now);
  // Those that have long been slow to all others, although two others are near each other.
  map::NodeMask slow_nodes(io::Instant now) const;
  void blame_node(NodeId node, io::Instant now);  // for all of its links
  void end_trials();                              // of the links that work again

  const LinkResults& results() const { return results_; }
  map::NodeMask nodes() const { return nodes_; }  // of the last survey
  // It may be the cause of what a server holds against a disk.
  bool is_suspect(NodeId a, NodeId b, io::Instant now) const;
  map::NodeMask distrusted_ends() const;
  bool wants_survey() const;
  map::LinkMatrix trusted() const;
  map::LinkMatrix working() const;  // however badly
  map::NodeMask culprits() const;
  std::vector<wire::BadLink> news(io::Instant now) const;

 private:
  struct Link {
    LinkQuality quality = LinkQuality::unknown;   // when it was last surveyed
    bool is_cut_up = false, is_cut_down = false;  // towards the higher node number, and the lower
    bool is_distrusted = false;
    NodeId culprit = 0;
    io::Duration trial = trial_min;
    io::Instant trial_end{};
    std::optional<io::Instant> passed{};  // a whole trial, last
    std::optional<io::Instant> slow_since{};
    io::Instant excuses_until{INT64_MIN};  // the disks behind it
  };
  using Ends = std::pair<NodeId, NodeId>;  // the lower number first
  static Ends ends_of(NodeId a, NodeId b) { return {std::min(a, b), std::max(a, b)}; }
  static bool is_on_trial(const Link& link);
  static bool stays_slow(const Link& link, io::Instant now);
  static void distrust(Link& link, io::Instant now);
  void note_quality(Ends ends, bool has_complaint, io::Instant now);
  Ends worse_end_first(Ends ends, map::NodeMask among) const;  // of equals, the first stays so

  LinkResults results_;
  map::NodeMask nodes_ = 0;
  std::map<Ends, Link> links_;  // that were ever troubled
};

}  // namespace sp::beacon
