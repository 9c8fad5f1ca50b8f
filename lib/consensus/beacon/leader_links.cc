// One rule for broken links, at three scales: which nodes are set apart, which copy a set gives up,
// and which voter leads. The choices are in map/link_rules.h, and the evidence in link_watch.h.
#include <algorithm>
#include <bit>

#include "cluster/map/suspension.h"
#include "cluster/map/target_rules.h"
#include "consensus/beacon/leader.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

using map::mask_of;

namespace {

using namespace std::chrono_literals;

// A complaint follows a second of silence, so a survey from within that time has seen its cause.
constexpr auto complaint_slack = 500ms;
// Shorter than limits::command_connect_timeout, so that the node hears the reason.
constexpr auto return_held_max = 4s;
// Such a request may need a block that only a node on trial has.
constexpr auto wait_that_ends_trials = 3s;
constexpr auto repeat_down_after = 2s;
constexpr auto second_verdict_within = 10s;
// While a hand-over is open, the leader takes no command. One that fails must not block it.
constexpr auto hand_over_pause = 3s;
constexpr auto hears_fresh = 400ms;
// Longer than a beacon that has just started needs to reach all others.
constexpr auto missed_for_sure_after = 1500ms;
constexpr size_t own_evictions_max = 256;  // after one survey

// A slow copy is better than none, as for a suspension. And a recovery may fill a good link.
bool keeps_slow_node(const map::Map& map, NodeId node) {
  const auto is_there = [&](DiskId disk) {
    return map.disks.contains(disk) && map.disks.at(disk).server.node == node;
  };
  const auto recovers = [&](const auto& row) {
    const map::DiskSet& set = row.second;
    return !set.recovering.empty() && (std::ranges::any_of(set.recovering, is_there) ||
                                       (!set.acting.empty() && is_there(set.acting.front())));
  };
  const auto is_needed = [&](const auto& row) {
    return is_there(row.first) && !map::dependent_on(map, row.first).empty();
  };
  return std::ranges::any_of(map.sets, recovers) || std::ranges::any_of(map.disks, is_needed);
}

}  // namespace

bool Leader::has_link_rules() const {
  return consensus_.state().map().cluster.feature_level >= map::level_of_link_rules;
}

void Leader::watch_links() {
  if (!has_link_rules()) return;
  note_missed_nodes();
  seek_wider_leader();
  if (leading()) tend_survey();
}

// nodes

map::Holdings Leader::holdings() const {
  const map::Map& map = consensus_.state().map();
  return map::holdings_of(map, [&](DiskId id) {
    const map::Disk& disk = map.disks.at(id);
    const map::Service* const server = map.server_of(id);
    return disk.up || (server != nullptr && !server->up && disk.failure.empty() &&
                       watched(disk.server) != nullptr);
  });
}

// Links that are on trial, lossy or slow are used all the same if more sets are served then.
map::NodeMask Leader::choose_kept_nodes() {
  const LinkWatch& watch = links_.watch;
  links_.in_force = watch.trusted();
  if (watch.distrusted_ends() == 0) return watch.nodes();
  map::GroupPreference preference{~links_.apart, {}};
  for (const NodeId to : map::nodes_of(watch.nodes())) {
    for (const NodeId from : map::nodes_of(heard_nodes()))
      preference.faults.at(to) += from != to && watch.results().has_failures(from, to) ? 1 : 0;
  }
  const map::Holdings all = holdings();
  const auto careful =
      map::best_group(all, links_.in_force, watch.nodes() & ~watch.culprits(), preference);
  const auto needy = map::best_group(all, watch.working(), watch.nodes(), preference);
  if (careful.served >= needy.served && careful.served.writable != 0) return careful.nodes;
  links_.in_force = watch.working();
  return needy.nodes;
}

void Leader::follow_links() {
  if (std::exchange(links_.longest_wait, {}) >= wait_that_ends_trials) links_.watch.end_trials();
  const io::Instant now = host_.clock.now();
  // One at a time, because each may be spared only beside the others.
  for (const NodeId node : map::nodes_of(links_.watch.slow_nodes(now))) {
    if ((links_.watch.culprits() & ~links_.apart) != 0) break;
    if ((links_.apart & mask_of(node)) == 0 && !keeps_slow_node(consensus_.state().map(), node))
      links_.watch.blame_node(node, now);
  }
  const map::NodeMask kept = choose_kept_nodes();
  const map::NodeMask before = std::exchange(links_.apart, links_.watch.nodes() & ~kept);
  for (const NodeId node : map::nodes_of(links_.apart & ~before)) {
    SP_PROBE(leader_sets_node_apart);
    host_.log.warning("a node is set apart because of its links", {{"node", node}});
  }
  for (const NodeId node : map::nodes_of(before & kept)) {
    SP_PROBE(leader_lets_node_return);
    host_.log.info("a node that was set apart may return", {{"node", node}});
  }
  links_.stranded &= links_.apart;
  for (const NodeId node : map::nodes_of(links_.apart)) {
    const auto is_bad = [&](NodeId other) {
      const LinkResults& results = links_.watch.results();
      return results.has_failures(node, other) || results.quality(node, other) == LinkQuality::slow;
    };
    if (std::ranges::all_of(map::nodes_of(kept), is_bad)) links_.stranded |= mask_of(node);
  }
  if ((links_.apart & ~before) != 0 || now - links_.declared >= repeat_down_after) {
    links_.declared = now;
    for (const auto& [id, service] : consensus_.state().map().services) {
      if (service.up && is_set_apart(service))
        events_.propose(map::ServiceDown{id, service.start_id});
    }
  }
  replace_lonely_primaries();
}

// sp-mgmt and target services go only if they reach no server well, and another one can take over.
bool Leader::is_set_apart(const map::Service& service) const {
  if (service.id.kind == ServiceKind::server) return (links_.apart & mask_of(service.id.node)) != 0;
  if ((links_.stranded & mask_of(service.id.node)) == 0) return false;
  if (service.id.kind != ServiceKind::mgmt && !protocol_of(service)) return false;
  return std::ranges::any_of(consensus_.state().map().services, [&](const auto& entry) {
    const map::Service& other = entry.second;
    return other.up && other.id.kind == service.id.kind &&
           protocol_of(other) == protocol_of(service) &&
           (links_.apart & mask_of(other.id.node)) == 0;
  });
}

// A server that was declared down while it ran may have been set apart by an earlier leader. A new
// one may be on the wrong side of a cut that is being settled without it.
std::optional<Leader::Verdict> Leader::admit_return(const Held& held, const map::Service& service,
                                                    std::string& why) {
  const auto& services = consensus_.state().map().services;
  const auto row = services.find(service.id);
  const bool is_same = row != services.end() && row->second.start_id == service.start_id;
  const bool is_server = service.id.kind == ServiceKind::server;
  if (is_server && !is_same) links_.newcomers[service.id] = service;
  const map::NodeMask node = mask_of(service.id.node);
  const bool is_cut_near =
      links_.survey || links_.apart != 0 || (links_.watch.distrusted_ends() & node) != 0;
  const bool is_doubtful = is_same ? !row->second.up : is_cut_near;
  if (!is_set_apart(service) && !(is_server && is_doubtful && awaits_survey(held, node, {})))
    return std::nullopt;
  if (host_.clock.now() - held.since < return_held_max) return Verdict::wait;
  why = "its node is set apart because of its links; see NODE-APART in sp-recovery(7)";
  return Verdict::refused;
}

// copies

map::Leaver Leader::leaver_of(const map::DiskSet& set) const {
  const map::Map& map = consensus_.state().map();
  const auto is_usable = [&](DiskId disk) {
    const map::Disk& row = map.disks.at(disk);
    return row.up && (links_.apart & mask_of(row.server.node)) == 0;
  };
  return map::choose_leaver(map::copies_of(map, set, is_usable), links_.in_force);
}

// The only acting copy complains of nobody, also if it reaches no copy that could join it.
void Leader::replace_lonely_primaries() {
  if (links_.in_force == map::LinkMatrix()) return;
  const map::Map& map = consensus_.state().map();
  size_t left = own_evictions_max;
  for (const auto& [id, set] : map.sets) {
    if (set.acting.size() != 1 || map.groups.at(id.group).min_copies < 2 ||
        leaver_of(set) != map::Leaver::primary)
      continue;
    events_.propose(map::SetEvict{id, set.epoch, set.acting.front()});
    if (--left == 0) return;
  }
}

// The nodes are chosen first. Otherwise both sides of a cut would go on with some of the sets.
std::optional<Leader::Verdict> Leader::admit_eviction(Held& held, map::SetEvict& evict,
                                                      std::string& why) {
  const map::Map& map = consensus_.state().map();
  const auto set = map.sets.find(evict.set);
  evict.is_cut_off = false;
  if (!evict.lost && set != map.sets.end() && set->second.epoch == evict.epoch &&
      map.disks.contains(evict.disk) && map.disks.contains(set->second.acting.front())) {
    const DiskId primary = set->second.acting.front();
    const NodeId near = map.disks.at(primary).server.node;
    const ServiceId accused = map.disks.at(evict.disk).server;
    if ((links_.apart & mask_of(near)) != 0) {
      why = "the node of the primary is set apart because of its links";
      return Verdict::refused;
    }
    const bool is_across = !links_.in_force.works(near, accused.node);
    if (!is_across && near != accused.node && !SP_PLANTED_BUG(leader_evicts_without_survey) &&
        is_serving(accused) && awaits_survey(held, 0, complaint_slack))
      return Verdict::wait;
    const map::Leaver leaver = leaver_of(set->second);
    if (is_across && leaver == map::Leaver::primary) evict.disk = primary;
    evict.is_cut_off = evict.disk == primary ? leaver == map::Leaver::primary
                                             : is_across && leaver == map::Leaver::missed_copy;
    if (evict.is_cut_off) SP_PROBE(leader_evicts_across_broken_link);
  }
  held.forward.command = map::encode(held.command);
  seek_wider_leader();  // Raft takes no proposal during a hand-over
  return std::nullopt;
}

// A disk behind a bad link is healthy. Its node, or that of the complaint, is set apart instead.
std::optional<Leader::Verdict> Leader::admit_suspension(const Held& held, DiskId disk,
                                                        std::string& why) {
  const map::Map& map = consensus_.state().map();
  const auto row = map.disks.find(disk);
  if (row == map.disks.end() || row->second.server.node == held.from) return std::nullopt;
  const NodeId accused = row->second.server.node;
  if (is_serving(row->second.server) && awaits_survey(held, 0, complaint_slack))
    return Verdict::wait;
  if (!links_.watch.blame_link(held.from, accused, host_.clock.now())) return std::nullopt;
  why = "the link to the node of this disk is the cause";
  return Verdict::refused;
}

std::optional<Leader::Verdict> Leader::admit_by_links(Held& held, std::string& why) {
  if (!has_link_rules()) return std::nullopt;
  if (auto* const evict = held.command.get_if<map::SetEvict>())
    return admit_eviction(held, *evict, why);
  if (const auto* const up = held.command.get_if<map::ServiceUp>())
    return admit_return(held, up->service, why);
  if (const auto* const out = held.command.get_if<map::TakeDiskOut>(); out && out->suspend)
    return admit_suspension(held, out->disk, why);
  return std::nullopt;
}

// the leader

void Leader::note_missed_nodes() {
  const io::Instant now = host_.clock.now();
  const map::NodeMask own = heard_nodes() | peers_.hears();
  map::NodeMask of_others = 0;
  for (const auto& [node, watch] : nodes_)
    if (now - watch.heard <= hears_fresh) of_others |= watch.hears;
  for (auto& [node, watch] : nodes_) {
    if ((of_others & ~own & mask_of(node)) == 0)
      watch.missed_since.reset();
    else if (!watch.missed_since)
      watch.missed_since = now;
  }
}

void Leader::hand_over_for_links(NodeId to, const char* why) {
  if (host_.clock.now() - links_.handed_over < hand_over_pause ||
      SP_PLANTED_BUG(leader_keeps_lead_with_bad_links))
    return;
  links_.handed_over = host_.clock.now();
  SP_PROBE(leader_hands_over_for_links);
  host_.log.warning("handing leadership over", {{"to_node", to}, {"why", why}});
  consensus_.submit(raft::Transfer{++last_tag_, to});
}

// The voters that could take over, and hear at least `count` of `nodes`.
map::NodeMask Leader::voters_that_hear(map::NodeMask nodes, int count) const {
  map::NodeMask found = 0;
  for (const NodeId voter : map::nodes_of(voters() & heard_nodes(hears_fresh))) {
    const auto watch = nodes_.find(voter);
    if (voter == options_.self || watch == nodes_.end() || watch->second.log.is_stuck) continue;
    const map::NodeMask hears = watch->second.hears | mask_of(voter) | mask_of(options_.self);
    if (std::popcount(hears & nodes) >= count) found |= mask_of(voter);
  }
  return found;
}

// This runs before a silent node is declared down, because its sets would then go on without it
// here, and the others only there. The number of nodes that the leader hears rises, so this ends.
void Leader::seek_wider_leader() {
  const map::Map& map = consensus_.state().map();
  const io::Instant now = host_.clock.now();
  const map::NodeMask heard = heard_nodes();
  map::NodeMask missed = 0;
  for (const auto& [id, node] : map.nodes) {
    const auto watch = nodes_.find(id);
    if (watch == nodes_.end() || (heard & mask_of(id)) != 0) continue;
    const auto& since = watch->second.missed_since;
    if (node.up || (since && now - *since >= missed_for_sure_after)) missed |= mask_of(id);
  }
  if (missed == 0) return;
  map::NodeMask needed = voters();
  for (const auto& [id, disk] : map.disks) needed |= mask_of(disk.server.node);
  needed &= heard | missed;
  const map::NodeMask wider = voters_that_hear(needed, std::popcount(needed & heard) + 1);
  if (wider == 0 || (missed == links_.judged_missed && now - links_.judged < 1s)) return;
  links_.judged_missed = missed;
  links_.judged = now;
  map::NodeMask storage = 0;
  for (const map::Service& server : running_servers()) storage |= mask_of(server.id.node);
  const map::Holdings all = holdings();
  const auto is_up = [&map](NodeId node) { return map.nodes.at(node).up; };
  if (map::best_group(all, links_.in_force, storage, {}).served.writable < map.sets.size())
    hand_over_for_links(map::nodes_of(wider).front(), "sets wait, and that node hears more nodes");
  else if ((storage & all.rooms[0]) == 0 &&
           std::ranges::any_of(map::nodes_of(missed & all.rooms[0]), is_up))
    hand_over_for_links(map::nodes_of(wider).front(), "that node hears the first room");
}

// One verdict may come from a brief outage.
void Leader::judge_own_links(const LinkResults& results, map::NodeMask voters,
                             map::NodeMask measuring) {
  const map::NodeMask willing = measuring & voters_that_hear(voters, std::popcount(voters));
  const NodeId better = voter_with_better_links(results, options_.self, voters, willing);
  if (better == 0) return;
  const io::Instant now = host_.clock.now();
  if (now - std::exchange(links_.outdone, now) <= second_verdict_within)
    hand_over_for_links(better, "the links of this node lose packets, or are slow");
  links_.awaited = now;
}

// for sp-status

wire::LinkNews Leader::link_news() const {
  const io::Instant now = host_.clock.now();
  wire::LinkNews news{links_.watch.news(now), map::nodes_of(links_.apart)};
  for (const auto& [node, watch] : nodes_) {
    if (!watch.missed_since) continue;
    for (const NodeId other : map::nodes_of(heard_nodes(hears_fresh))) {
      const auto hearer = nodes_.find(other);
      if (hearer == nodes_.end() || (hearer->second.hears & mask_of(node)) == 0) continue;
      news.bad.push_back({options_.self, node, wire::LinkFault::beacons, other});
      break;
    }
  }
  return news;
}

void Leader::acquit_disks(NodeId complainer, wire::Report& report) const {
  const auto& disks = consensus_.state().map().disks;
  std::erase_if(report.news.slow.disks, [&](DiskId id) {
    const auto disk = disks.find(id);
    return disk != disks.end() &&
           links_.watch.is_suspect(complainer, disk->second.server.node, host_.clock.now());
  });
}

}  // namespace sp::beacon
