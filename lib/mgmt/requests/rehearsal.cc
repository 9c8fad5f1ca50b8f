#include "mgmt/requests/rehearsal.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/errors.h"
#include "consensus/state/apply.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

namespace {

constexpr uint32_t map_copies_max = 4;  // a large cluster has a map of 100 MB

struct MapCopies {
  uint32_t count = 0;
};

// The version of a bucket rises with each command, and is no change by itself.
bool changes_pairs(const map::Map& map, const map::SetBucket& set) {
  const Pairs& pairs = pairs_of(map, set.name);
  return std::ranges::any_of(set.set, [&pairs](const auto& pair) {
    const auto old = pairs.find(pair.first);
    return old == pairs.end() ? !pair.second.empty() : old->second != pair.second;
  });
}

// A repeated attachment only asks the client to confirm its device.
bool alters_rows(const state::Draft& draft, const std::vector<map::Change>& changes) {
  size_t confirmations = 0;
  for (const auto& [key, before] : draft.rows_before().of<map::Attachment>()) {
    const auto* const row = draft.find<map::Attachment>(key);
    if (!before || row == nullptr || before->state != map::AttachmentState::ready) continue;
    map::Attachment asked = *before;
    asked.state = map::AttachmentState::requested;
    confirmations += map::encode_value(asked) == map::encode_value(*row) ? 1 : 0;
  }
  return changes.size() > confirmations;
}

// The leading beacon judges this by who answers it (beacon/leader_nodes.cc). A dry run has only
// the map.
Status check_voters_remain(const map::Map& map, const map::Command& command) {
  const auto* const remove = command.get_if<map::RemoveNode>();
  const auto* const set = command.get_if<map::SetNodeVoting>();
  const auto leaving = map.nodes.find(remove != nullptr                ? remove->node
                                      : set != nullptr && !set->voting ? set->node
                                                                       : NodeId{0});
  if (leaving == map.nodes.end() || !leaving->second.voting) return {};
  uint32_t others = 0, up = 0;
  for (const auto& [id, node] : map.nodes) {
    if (id == leaving->first || !node.voting) continue;
    ++others;
    up += node.up ? 1 : 0;
  }
  if (others != 0 && 2 * up <= others)
    return Error(Code::refused,
                 fmt::format("without node {} there would be no quorum: of the {} others that vote "
                             "only {} answer; bring them back first",
                             leaving->first, others, up));
  if (remove == nullptr || !map.cluster.node_keys_required) return {};
  return Error(Code::refused, fmt::format("node {0} votes, and node keys are required: first run "
                                          "'sp-node voting {0} no'",
                                          leaving->first));
}

// What the leading beacon and the clients propose soon after the command of this draft.
std::vector<map::Command> commands_that_follow(const state::Draft& draft) {
  std::vector<map::Command> commands;
  for (const auto& [id, before] : draft.rows_before().of<map::Cut>())
    if (!before && draft.map().cuts.contains(id)) commands.emplace_back(map::CloseCut{id, true});
  for (const auto& [key, before] : draft.rows_before().of<map::Attachment>())
    if (const auto* const row = draft.find<map::Attachment>(key); row != nullptr && row->leaves())
      commands.emplace_back(map::AttachmentGone{row->volume, row->client, row->generation});
  return commands;
}

}  // namespace

// A copy of the map for each command would cost too much. So the command is applied to the map
// itself and rolled back within this turn, as a beacon does with a command that it refuses. The
// index of names stays empty, because a name that is taken can only make the real command fail.
bool would_change(Core& core, const map::Command& command) {
  using namespace map;
  if (command.is<CreateVolume, CloneVolume, OpenCut, TrashVolume, DeleteVolume, PurgeVolumes,
                 RevertVolume, PutTemplate, DeleteTemplate>())
    return true;
  if (const auto* const set = command.get_if<SetBucket>()) return changes_pairs(core.map(), *set);
  const state::Draft::VolumeNames no_names;
  state::Draft draft(const_cast<Map&>(core.map()), no_names, nullptr, nullptr,
                     &core.index().tenants());
  uint64_t hash_change = 0;
  const bool changes =
      !state::apply(draft, command).ok() || alters_rows(draft, draft.changes(hash_change));
  draft.roll_back();
  return changes;
}

struct Rehearsal::Copy {
  explicit Copy(Core& core) : map(core.map()), index(core.index()) {
    for (const auto& [id, row] : map.volumes) ids[row.name] = id;
  }

  Result<bool> apply(const map::Command& command) {
    const auto* const set = command.get_if<map::SetBucket>();
    const bool counts = set == nullptr || changes_pairs(map, *set);
    state::Draft draft(map, ids, nullptr, nullptr, &index.tenants());
    if (const Status applied = state::apply(draft, command); !applied.ok()) {
      draft.roll_back();
      return applied.error();
    }
    ++map.index;
    uint64_t hash_change = 0;
    const std::vector<map::Change> changed = draft.changes(hash_change);
    index.follow(map, changed);
    const bool changes = counts && alters_rows(draft, changed);
    const auto& volumes = draft.rows_before().of<map::Volume>();
    for (const auto& [id, before] : volumes)
      if (before) ids.erase(before->name);
    for (const auto& [id, before] : volumes)
      if (map.volumes.contains(id)) ids[map.volumes.at(id).name] = id;
    // One that is refused leaves something to wait for, which ends the rehearsal.
    for (const map::Command& next : commands_that_follow(draft)) (void)apply(next);
    return changes;
  }

  map::Map map;
  VolumeIndex index;
  state::Draft::VolumeNames ids;
  VolumeNames names;
};

Rehearsal::Rehearsal(Core& core)
    : core_(core), host_{core.host.clock,  core.host.reactor, core.host.random,
                         core.host.disks,  core.host.net,     log_,
                         core.host.buggify} {}

Rehearsal::~Rehearsal() {
  if (copy_) --core_.shared<MapCopies>().count;
}

const map::Map& Rehearsal::map() const { return copy_ ? copy_->map : core_.map(); }

const VolumeIndex& Rehearsal::index() const { return copy_ ? copy_->index : core_.index(); }

VolumeNames& Rehearsal::names() { return copy_ ? copy_->names : core_.names; }

Result<bool> Rehearsal::apply(const map::Command& command) {
  SP_CHECK(check_voters_remain(map(), command));
  if (!copy_) {
    uint32_t& copies = core_.shared<MapCopies>().count;
    if (copies >= map_copies_max)
      return error_named(api::names::busy,
                         fmt::format("{} dry runs are in progress: try again", copies));
    ++copies;
    copy_ = std::make_unique<Copy>(core_);
  }
  return copy_->apply(command);
}

Error Rehearsal::end() {
  has_ended_ = true;
  return {Code::timed_out, "a dry run waits for no other service"};
}

}  // namespace sp::mgmt
