// Data that is given up (map/loss.h): disk sets whose last complete copy is gone for good.
#include <algorithm>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/outdated_disks.h"
#include "cluster/map/set_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/layers.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::state {

using namespace sp::map;

namespace {

// Others come into the targets of its sets: what is left of those may be gone as well.
void leave_placement(Draft& draft, DiskId disk) {
  std::set<std::string> groups;
  for (const auto& [name, group] : draft.map().placement_groups)
    if (group.disks.contains(disk) && group.disks.size() > 1) groups.insert(name);
  for (const std::string& name : groups) draft.edit<PlacementGroup>(name).disks.erase(disk);
  place_groups_of(draft, groups);
}

// Later passes bring only differences, so such a copy would replace an intact volume.
Status end_moves_into(Draft& draft, const std::set<GroupId>& groups) {
  const auto is_hit = [&](VolumeId id) {
    const Volume* const row = draft.find<Volume>(id);
    return row != nullptr && groups.contains(row->group);
  };
  std::vector<CancelMove> moves;
  for (const auto& [volume, move] : draft.map().moves)
    if (move.phase != MovePhase::switched && is_hit(move.copy)) moves.push_back({volume});
  for (const CancelMove& command : moves) SP_CHECK(apply_one(draft, command));
  // What is left is kept, because the source may be lost too.
  std::vector<EndArrival> arrivals;
  for (const auto& [id, row] : draft.map().arrivals) {
    if (std::ranges::any_of(row.copies, is_hit) || std::ranges::any_of(row.snapshots, is_hit) ||
        std::ranges::any_of(row.bases, is_hit))
      arrivals.push_back({id, row.from, true});
  }
  for (const EndArrival& command : arrivals) SP_CHECK(apply_one(draft, command));
  return {};
}

// Healing may have taken `keep` out of the target. Its copy then serves until the target is filled.
SetEvent accept_loss_keeping_any(const DiskSet& set, DiskId disk, DiskId keep, const DiskUp& up) {
  if (keep == 0 || std::count(set.target.begin(), set.target.end(), keep) != 0)
    return accept_loss(set, disk, keep, up);
  DiskSet wider = set;
  wider.target.push_back(keep);
  SetEvent event = accept_loss(wider, disk, keep, up);
  if (event.changed && event.set.target.size() > 1) event.set.target.pop_back();
  return event;
}

// These sets then wait for AcceptOutdated, which records the loss.
void leave_to_damaged_copies(Draft& draft, const AcceptLoss& command, const DiskUp& up) {
  std::vector<DiskSet> changed;
  for (const auto& [id, set] : draft.map().sets)
    if ((command.group == 0 || id.group == command.group) &&
        is_last_intact_copy(draft.map(), set, command.disk))
      changed.push_back(forget(set, command.disk, up).set);
  for (const DiskSet& set : changed) draft.edit<DiskSet>(set.id) = set;
}

// The API can take intact disks out, so "down" does not prove that their data is gone.
Status check_no_locked_point_in(const Draft& draft, const std::set<GroupId>& groups) {
  if (groups.empty()) return {};
  for (const auto& [id, row] : draft.map().volumes)
    if (groups.contains(row.group) && locked_for_s(draft.map(), row) > 0)
      return locked_error(draft.map(), row)
          .with("template '" + row.template_name +
                "' would lose data: bring the disk back, or let root end the locks there");
  return {};
}

}  // namespace

Status apply_one(Draft& draft, const AcceptLoss& command) {
  const Disk* known = draft.find<Disk>(command.disk);
  const std::string who = "disk " + std::to_string(command.disk);
  if (known == nullptr) return Error(Code::not_found, who + " is not known");
  if (known->up) return Error(Code::refused, who + " is up: nothing of it is lost");
  const Disk* const keep = draft.find<Disk>(command.keep);
  if (command.keep != 0 && (keep == nullptr || !keep->up))
    return Error(Code::refused, "disk " + std::to_string(command.keep) +
                                    ", whose copies are to be kept, is not up");
  const DiskUp up = [&draft](DiskId disk) {
    const Disk* const row = draft.find<Disk>(disk);
    return row != nullptr && row->up;
  };
  std::set<GroupId> losing;
  const bool knows_systems = draft.map().cluster.feature_level >= level_of_systems;
  for (const SetId band : bands_lost_with(draft.map(), command.disk)) {
    if (!knows_systems || (command.group != 0 && band.group != command.group)) continue;
    losing.insert(band.group);
    const SetId set = set_of_band(band, data_columns(draft.map().bands.at(band)), 0);
    Loss& loss = draft.edit<Loss>(set);
    loss.set = set;
    loss.accepted_ms = command.accepted_ms;
    loss.last_coded = draft.map().cluster.volume_last;
  }
  lose_columns(draft, command.disk, command.group);
  leave_placement(draft, command.disk);
  leave_to_damaged_copies(draft, command, up);
  std::vector<DiskSet> changed;
  for (const auto& [id, set] : draft.map().sets) {
    if (command.group != 0 && id.group != command.group) continue;
    if (set.base != std::vector<DiskId>{command.disk}) continue;
    SetEvent event = knows_systems ? accept_loss_keeping_any(set, command.disk, command.keep, up)
                                   : accept_loss(set, command.disk, command.keep, up);
    if (!event.changed)
      return Error(Code::refused, text(id) +
                                      " has no other disk that is up: bring one, then "
                                      "accept the loss of " +
                                      who);
    changed.push_back(std::move(event.set));
  }
  if (!changed.empty()) SP_PROBE(state_loss_accepted);
  for (DiskSet& set : changed) {
    Loss loss;
    loss.set = set.id;
    loss.last = SP_PLANTED_BUG(state_forgets_what_was_lost) ? 0 : draft.map().cluster.volume_last;
    loss.disk = command.disk;
    loss.accepted_ms = command.accepted_ms;
    loss.epoch = set.epoch;
    if (set.base == std::vector<DiskId>{command.keep}) loss.kept = command.keep;
    draft.edit<Loss>(loss.set) = std::move(loss);
    const SetId id = set.id;
    draft.edit<DiskSet>(id) = std::move(set);
    losing.insert(id.group);
  }
  SP_CHECK(check_no_locked_point_in(draft, losing));
  return knows_systems ? end_moves_into(draft, losing) : Status();
}

Status apply_one(Draft& draft, const NoteOutdated& command) {
  const Disk* const known = draft.find<Disk>(command.disk);
  const std::string who = "disk " + std::to_string(command.disk);
  if (known == nullptr) return Error(Code::not_found, who + " is not known");
  SP_CHECK(check_reporter(draft, command.disk, known->server, command.start_id));
  if (known->up) return Error(Code::stale, who + " is up");
  DiskCare& row = draft.edit<DiskCare>(command.disk);
  row.disk = command.disk;
  row.outdated_in = command.start_id;
  return {};
}

Status apply_one(Draft& draft, const AcceptOutdated& command) {
  const Map& map = draft.map();
  const std::vector<DiskId> disks = disks_to_accept(map);
  if (disks.empty())
    return Error(Code::refused,
                 "no data waits only for disks with damaged metadata. If sp-status names other "
                 "disks that are down, bring them back first, or give them up with 'sp-disk forget "
                 "--accept-loss'");
  std::vector<DiskSet> sets;
  for (const auto& [id, set] : map.sets)
    if (needs_acceptance(map, set)) sets.push_back(set);
  const DiskUp up = [&map](DiskId disk) { return map.disk_serves(disk); };
  std::set<GroupId> groups;
  for (const DiskSet& before : sets) {
    const DiskSet after = accept_outdated(before, up).set;
    draft.edit<DiskSet>(after.id) = after;
    // What an earlier loss has taken still reads as errors.
    Loss& loss = draft.edit<Loss>(after.id);
    loss.set = after.id;
    if (loss.last == 0) loss.disk = 0;
    loss.accepted_ms = command.accepted_ms;
    loss.epoch = after.epoch;
    loss.kept = after.base.front();
    loss.sources = sources_of(before, loss.kept);
    groups.insert(after.id.group);
  }
  for (const DiskId disk : disks) draft.edit<DiskCare>(disk).outdated_accepted = true;
  return end_moves_into(draft, groups);
}

// Behind its end nothing was when the loss was accepted, nor behind those of its relatives.
void note_growth(Draft& draft, const Volume& volume) {
  const Map& map = draft.map();
  const VolumeId origin = origin_of(map, volume.id);
  if (!has_losses(map, volume.group, origin)) return;
  const uint32_t objects = objects_of_relatives(map, volume);
  std::vector<SetId> sets;
  for (const auto& [id, loss] : map.losses)
    if (id.group == volume.group && origin <= loss.last &&
        std::find(loss.grown.begin(), loss.grown.end(), origin) == loss.grown.end())
      sets.push_back(id);
  for (const SetId id : sets) {
    Loss& loss = draft.edit<Loss>(id);
    loss.grown.push_back(origin);
    loss.objects_before.push_back(objects);
  }
}

}  // namespace sp::state
