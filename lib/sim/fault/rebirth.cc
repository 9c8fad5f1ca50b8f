#include "sim/fault/rebirth.h"

#include <algorithm>
#include <optional>

#include "consensus/beacon/state_files.h"
#include "platform/base/limits.h"
#include "rescue/rebuild/look.h"
#include "rescue/rebuild/rebuild.h"

namespace sp::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Death = Cluster::Death;

// Of the new life, above those of the old one: what was seen of both can be compared.
constexpr uint64_t terms_skipped = 1u << 20;

void unsettle(Cluster& cluster, io::SeededRandom& draws) {
  for (uint64_t left = 1 + draws.below(4); left > 0; --left) {
    Cluster::Node& node = cluster.nodes[draws.below(cluster.nodes.size())];
    if (node.server) cluster.end_server(node, draws.below(2) == 0 ? Death::process : Death::power);
    cluster.world.run_for(milliseconds(draws.below(draws.below(2) == 0 ? 300 : 2500)));
    cluster.start_node(node);
    cluster.world.run_for(milliseconds(draws.below(draws.below(2) == 0 ? 60 : 600)));
  }
  for (Cluster::Node& node : cluster.nodes) cluster.end_node(node, Death::power);
}

bool is_in_use(const Cluster& cluster, const std::string& path) {
  return std::ranges::any_of(cluster.nodes, [&path](const Cluster::Node& node) {
    return node.belongs && node.server && std::ranges::count(node.server->paths, path) != 0;
  });
}

void move_file(Cluster& cluster, const std::string& from, const std::string& to) {
  auto& disks = cluster.world.disks();
  if (!disks.exists(from)) return;
  const bool is_moved = disks.add(to, limits::block_bytes).ok() && disks.swap(from, to).ok();
  SP_ASSERT(is_moved);
}

// A beacon's files get the names that sp-state looks for.
std::vector<rescue::Place> places_of(Cluster& cluster, const RebuildFrom& from) {
  std::vector<rescue::Place> places;
  for (const Cluster::Node& node : cluster.nodes)
    if (node.server && !from.away.contains(node.id))
      for (const std::string& path : node.server->paths) places.push_back({path, false});
  if (from.log == 0) return places;
  const beacon::Options beacon = cluster.beacon_options(cluster.node(from.log));
  move_file(cluster, beacon.log_path, "/kept/beacon.log");
  move_file(cluster, beacon.snapshot_path, "/kept/beacon.snapshot");
  places.push_back({"/kept/beacon.log"});
  return places;
}

std::string replace_logs(Cluster& cluster, io::Host& host, const rescue::StateFile& plan) {
  for (const Cluster::Node& node : cluster.nodes)
    for (const std::string& name :
         {cluster.path_prefix + "/log", cluster.path_prefix + "/snapshot"})
      if (const std::string path = name + std::to_string(node.id);
          cluster.world.disks().exists(path))
        cluster.world.disks().remove(path);
  const beacon::Options voter = cluster.beacon_options(cluster.node(plan.voter));
  std::optional<Status> made;
  beacon::make_state_files(
      host, {voter.log_path, voter.snapshot_path}, *plan.evidence.state,
      {plan.voter, plan.term + terms_skipped, voter.log_frames_bytes, voter.snapshot_bytes},
      [&made](Status status) { made = std::move(status); });
  if (!cluster.world.run_until([&made] { return made.has_value(); }, seconds(60)))
    return "the beacon's files cannot be made";
  return made->ok() ? "" : made->error().message();
}

}  // namespace

std::string rebuild_from_disks(Cluster& cluster, uint64_t seed) {
  io::SeededRandom draws(seed);
  unsettle(cluster, draws);
  return rebuild_stopped(cluster, draws.number() | 1);
}

std::string rebuild_stopped(Cluster& cluster, uint64_t era_id, const map::Map* saved) {
  const Result<bool> rebuilt = rebuild_state(cluster, {.era_id = era_id, .saved = saved});
  if (!rebuilt.ok()) return rebuilt.error().message();
  for (Cluster::Node& node : cluster.nodes) cluster.start_node(node);
  return "";
}

Result<bool> rebuild_state(Cluster& cluster, const RebuildFrom& from) {
  io::Host& host = cluster.world.add_host("rescue", "10.0.9.8").host();
  std::optional<std::vector<rescue::Seen>> seen;
  rescue::look_at(
      host, places_of(cluster, from),
      [&seen](std::vector<rescue::Seen> found) { seen = std::move(found); }, keys_of_rescue());
  if (!cluster.world.run_until([&seen] { return seen.has_value(); }, seconds(600)))
    return Error(Code::timed_out, "the disks cannot be looked at");
  // One that is damaged is as good as none.
  std::erase_if(*seen, [](const rescue::Seen& one) { return !one.found.ok(); });
  // Older disks keep no state, and that of a disk which has left is of another day.
  const bool is_kept = std::ranges::any_of(*seen, [&cluster](const rescue::Seen& one) {
    return one.found->sources.front().mark.index != 0 && is_in_use(cluster, one.path);
  });
  SP_TRY(rescue::Evidence evidence, rescue::together(std::move(*seen)));
  if (!is_kept && from.saved == nullptr) return false;
  if (from.saved != nullptr) {
    evidence.state = *from.saved;
    for (rescue::Source& source : evidence.sources) source.mark = map::mark_of(*from.saved);
  }
  SP_TRY(const rescue::Rebuilt rebuilt, rescue::rebuild(std::move(evidence), {0, from.era_id, 0}));
  // Each write has waited for a state that leads to it. A second rebuild cannot tell a layer that
  // was deleted from one that the first rebuild has missed.
  const bool needs_no_force = from.saved == nullptr && from.log == 0;
  if (needs_no_force && !rebuilt.outdated.empty()) return Error(Code::refused, rebuilt.outdated);
  for (const rescue::Remark& remark : rebuilt.remarks)
    cluster.note(remark.subject + ": " + remark.text);
  if (auto wrong = replace_logs(cluster, host, rebuilt.plan); !wrong.empty())
    return Error(Code::invalid, wrong);
  return true;
}

}  // namespace sp::sim
