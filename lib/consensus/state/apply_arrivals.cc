// Moves from other members, at their destination (map/arrival.h).
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/departure_rules.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/replica_rules.h"
#include "cluster/map/taken_of.h"
#include "consensus/state/apply.h"
#include "consensus/state/layers.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/targets.h"
#include "consensus/state/tenants.h"
#include "platform/base/planted.h"

namespace sp::state {
namespace {

using namespace sp::map;

// values.size() if it is not there.
size_t position_in(const std::vector<VolumeId>& values, VolumeId value) {
  return static_cast<size_t>(std::ranges::find(values, value) - values.begin());
}

Result<Arrival*> expected_arrival(Draft& draft, MoveId id) {
  const Arrival* const row = draft.find<Arrival>(id);
  if (row == nullptr || row->phase != ArrivalPhase::expected)
    return Error(Code::not_found, "that move is not expected here");
  return &draft.edit<Arrival>(id);
}

// The snapshot that was taken here for this one of the source, or 0. Its cut may be open.
VolumeId snapshot_for(const Draft& draft, const Arrival& arrival, VolumeId original) {
  const size_t at = position_in(arrival.originals, original);
  if (at == arrival.originals.size()) return 0;
  return draft.find<Volume>(arrival.snapshots[at]) != nullptr ? arrival.snapshots[at] : 0;
}

// The snapshot here that has the content of this image of the source, or 0.
VolumeId base_for(const Draft& draft, const Arrival& arrival, VolumeId image) {
  const size_t at = position_in(arrival.images, image);
  if (at == arrival.images.size()) return 0;
  return can_carry_clones(draft.map(), arrival.bases[at]) ? arrival.bases[at] : 0;
}

void keep_as_replica(Draft& draft, Arrival& arrival, const MovedImage& image) {
  const VolumeId id = snapshot_for(draft, arrival, image.serial);
  if (id == 0 || in_open_cut(draft.map(), id) ||
      position_in(arrival.families, image.serial) == arrival.families.size())
    return;
  const auto at = static_cast<ptrdiff_t>(position_in(arrival.originals, image.serial));
  arrival.originals.erase(arrival.originals.begin() + at);
  arrival.snapshots.erase(arrival.snapshots.begin() + at);
  draft.edit<Replica>(id) = {id, image.born_in, image.born_as};
  Volume& row = draft.edit<Volume>(id);
  row.transit = 0;
  row.limits = {};
  row.created_ms = image.created_ms;
  row.tags = {{std::string(replica_tag), global_id_text(image.born_in, image.born_as)}};
  // The copy that it was taken of keeps it until the arrival ends.
  draft.edit<Lineage>(id).delete_at_s = with_last_child;
  arrival.images.push_back(image.serial);
  arrival.bases.push_back(id);
}

Result<VolumeId> create_copy(Draft& draft, MoveId id, const BeginCopy::Item& item) {
  SP_CHECK(apply_one(draft, CreateVolume{"", item.size_bytes, item.template_name, {}, {}, 0}));
  const VolumeId copy = draft.map().cluster.volume_last;
  draft.edit<Volume>(copy).transit = id;
  return copy;
}

// The copy gets the content of item.since.
Status reset_copy(Draft& draft, Arrival& arrival, size_t at, const BeginCopy::Item& item) {
  VolumeId& copy = arrival.copies[at];
  arrival.contents[at] = item.since;
  if (item.since == 0) {
    drop_hidden_volume(draft, copy);
    SP_TRY(copy, create_copy(draft, arrival.id, item));
    return {};
  }
  const VolumeId base = base_for(draft, arrival, item.since);
  const VolumeId snapshot = base != 0 ? base : snapshot_for(draft, arrival, item.since);
  if (snapshot == 0) return Error(Code::stale, "that snapshot was not copied");
  if (copy == 0) {
    SP_TRY(copy, create_copy(draft, arrival.id, item));
  }
  detach_mover(draft, copy);
  const Volume& place = *draft.find<Volume>(snapshot);
  Volume& row = draft.edit<Volume>(copy);
  row.root = place.root;
  row.group = place.group;
  row.template_name = place.template_name;
  return apply_one(draft, RevertVolume{copy, snapshot});
}

Status begin_copy_of(Draft& draft, Arrival& arrival, const BeginCopy::Item& item) {
  SP_CHECK(check_size("the copy", item.size_bytes));
  const size_t at = position_in(arrival.families, item.family);
  if (at == arrival.families.size()) {
    arrival.families.push_back(item.family);
    for (auto* const column : {&arrival.copies, &arrival.targets, &arrival.contents})
      column->push_back(0);
  }
  const VolumeId target = arrival.targets[at], content = arrival.contents[at];
  // The content may be that of a replica, whose serial can be higher than those of its clones.
  if ((item.target < target || item.target == content) && !SP_PLANTED_BUG(arrival_takes_old_target))
    return Error(Code::stale, "the copy is newer already");
  SP_CHECK(check_not_in_cut(draft, "the copy", arrival.copies[at]));
  // What was written for another target is in the way.
  const bool is_clean =
      target == content || target == item.target || SP_PLANTED_BUG(arrival_keeps_half_copy);
  if (arrival.copies[at] == 0 || item.since != content || !is_clean)
    SP_CHECK(reset_copy(draft, arrival, at, item));
  arrival.targets[at] = item.target;
  Volume& copy = draft.edit<Volume>(arrival.copies[at]);
  if (item.size_bytes > copy.size_bytes) note_growth(draft, copy);
  copy.size_bytes = std::max(copy.size_bytes, item.size_bytes);
  return {};
}

Status keep_target(Draft& draft, Arrival& arrival, VolumeId copy, const EndCopy::Item& item) {
  if (snapshot_for(draft, arrival, item.target) != 0) return {};
  SP_CHECK(check_size("the snapshot", item.snapshot_bytes));
  SP_CHECK(check_not_in_cut(draft, "the copy", copy));
  Volume content = *draft.find<Volume>(copy);
  content.size_bytes = item.snapshot_bytes;
  content.tenant.clear();
  VolumeId cut = 0;
  SP_CHECK(add_to_cut(draft, content, {copy, "", {}, 0}, 0, cut));
  const size_t at = position_in(arrival.originals, item.target);
  if (at == arrival.originals.size()) {
    arrival.originals.push_back(item.target);
    arrival.snapshots.push_back(0);
  }
  arrival.snapshots[at] = cut;
  return {};
}

// AcceptLoss ends such an arrival. A rebuild of the state may find a loss too.
bool has_lost_data(const Draft& draft, const Arrival& arrival) {
  const Map& map = draft.map();
  const bool was_rebuilt = arrival.is_in_doubt && !map.eras.empty();
  const auto is_hit = [&](VolumeId id) {
    const Volume* const row = draft.find<Volume>(id);
    if (row == nullptr) return false;
    return stands_on_loss(map, *row) ||
           (was_rebuilt && has_lost_since(map, row->group, map.eras.rbegin()->second.begun_ms));
  };
  return std::ranges::any_of(arrival.copies, is_hit) ||
         std::ranges::any_of(arrival.snapshots, is_hit);
}

// The rows here, by the serials of the source. Code::not_found if one lacks its content.
using OwnRows = std::map<VolumeId, VolumeId>;
Result<OwnRows> rows_for(const Draft& draft, const Arrival& arrival, const Manifest& manifest) {
  if (has_lost_data(draft, arrival)) return Error(Code::not_found, "the copy has lost data");
  OwnRows own;
  for (const MovedRow& row : manifest.rows) {
    const size_t at = position_in(arrival.families, row.family);
    VolumeId id = 0;
    if (at < arrival.families.size() && row.is_snapshot)
      id = snapshot_for(draft, arrival, row.serial);
    else if (at < arrival.families.size() &&
             (arrival.contents[at] == row.content || SP_PLANTED_BUG(arrival_of_half_copy)) &&
             arrival.targets[at] == row.content)
      id = arrival.copies[at];
    if (id == 0 || in_open_cut(draft.map(), id) || !check_size("", row.size_bytes).ok() ||
        !own.emplace(row.serial, id).second)
      return Error(Code::not_found, "the copy is not complete");
  }
  return own;
}

bool is_name_free_for(const Draft& draft, MoveId id, const std::string& name) {
  const Volume* const holder = draft.find<Volume>(draft.volume_named(name));
  return holder == nullptr || holder->transit == id;
}

// Nothing here fails: what PrepareArrival has checked may have changed since.
void describe_rows(Draft& draft, const Arrival& arrival, const Manifest& manifest,
                   const OwnRows& own) {
  for (const auto* const ids : {&arrival.copies, &arrival.snapshots}) {
    for (const VolumeId id : *ids)
      if (draft.find<Volume>(id) != nullptr) draft.edit<Volume>(id).name.clear();
  }
  for (const MovedRow& moved : manifest.rows) {
    Volume& row = draft.edit<Volume>(own.at(moved.serial));
    if (is_name_free_for(draft, arrival.id, moved.name)) row.name = moved.name;
    if (moved.size_bytes > row.size_bytes) note_growth(draft, row);
    row.size_bytes = moved.size_bytes;
    row.created_ms = moved.created_ms;
    row.limits = moved.limits;
    row.temporary = moved.temporary;
    row.tags = moved.tags;
    row.tenant = draft.find<Tenant>(moved.tenant) != nullptr ? moved.tenant : "";
    row.born_in = moved.born_in;
    row.born_as = moved.born_as;
    row.moves = moved.moves;
  }
}

Status attach_arrived(Draft& draft, const MovedAttachment& moved, const OwnRows& own) {
  const auto volume = own.find(moved.serial);
  if (volume == own.end()) return Error(Code::invalid, "an attachment lacks its volume");
  SP_TRY(const ClientId client, admit_client(draft, moved.client));
  SP_TRY(const uint16_t position, free_position(draft, client));
  draft.edit<Attachment>({volume->second, client}) = {
      volume->second,
      client,
      moved.may_write ? Rights::read_write : Rights::read_only,
      moved.is_detaching ? AttachmentState::detaching : AttachmentState::requested,
      ++draft.edit_cluster().generation_last,
      position,
      moved.device,
      moved.device_generation};
  return {};
}

Status check_room_at_clients(Draft& draft, const Manifest& manifest) {
  std::map<ClientId, size_t> added;
  for (const MovedAttachment& moved : manifest.attachments) {
    SP_TRY(const ClientId client, admit_client(draft, moved.client));
    ++added[client];
  }
  for (const auto& [client, count] : added) {
    if (draft.attachments_at(client).size() + count > limits::attachments_per_client_max)
      return Error(Code::no_space, fmt::format("client {} has too many volumes here", client));
  }
  return {};
}

// Ends the arrival, and drops the rows that are still hidden.
void close_arrival(Draft& draft, Arrival& arrival, ArrivalPhase phase) {
  for (const auto* const ids : {&arrival.copies, &arrival.snapshots}) {
    for (const VolumeId id : *ids)
      if (is_in_transit(draft.map(), id)) drop_hidden_volume(draft, id);
  }
  arrival = {.id = arrival.id, .from = arrival.from, .phase = phase};
  arrival.ended_index = draft.map().index;
  if (draft.map().arrivals.size() <= ended_arrivals_max) return;
  const Arrival* oldest = &arrival;
  for (const auto& [id, row] : draft.map().arrivals) {
    if (row.phase != ArrivalPhase::expected && row.ended_index < oldest->ended_index) oldest = &row;
  }
  if (oldest != &arrival) draft.erase<Arrival>(MoveId{oldest->id});
}

void give_up_cuts_of(Draft& draft, const Arrival& arrival) {
  for (const VolumeId copy : arrival.copies) {
    if (!in_open_cut(draft.map(), copy)) continue;
    const Status closed = apply_one(draft, CloseCut{draft.find<Lineage>(copy)->cut, false});
    SP_ASSERT(closed.ok());
  }
}

}  // namespace

Status apply_one(Draft& draft, const ExpectArrival& command) {
  SP_CHECK(check_other_member(draft, command.from));
  const Arrival* const known = draft.find<Arrival>(command.id);
  if (command.id == 0 || draft.find<Departure>(command.id) != nullptr)
    return Error(Code::invalid, "this is no valid move");
  if (known == nullptr) draft.edit<Arrival>(command.id) = {.id = command.id, .from = command.from};
  if (known != nullptr && known->phase != ArrivalPhase::expected) return {};
  if (known != nullptr && has_lost_data(draft, *known))
    return apply_one(draft, EndArrival{command.id, command.from, true});
  // The source still copies, so it has handed nothing over.
  draft.edit<Arrival>(command.id).is_in_doubt = false;
  return apply_one(draft, AddGuests{command.clients});
}

Status apply_one(Draft& draft, const FindImages& command) {
  // After ExpectArrival, which is no fault for a move that has ended either.
  const auto expected = expected_arrival(draft, command.id);
  if (!expected.ok()) return {};
  Arrival& arrival = **expected;
  const Arrival before = arrival;
  arrival.images.clear();
  arrival.bases.clear();
  for (const MovedImage& image : command.images) {
    VolumeId base = base_for(draft, before, image.serial);
    if (base == 0) base = find_image(draft.map(), image);
    if (base == 0) {
      keep_as_replica(draft, arrival, image);
      continue;
    }
    arrival.images.push_back(image.serial);
    arrival.bases.push_back(base);
  }
  return {};
}

Status apply_one(Draft& draft, const BeginCopy& command) {
  SP_TRY(Arrival* const arrival, expected_arrival(draft, command.id));
  SP_TRY(const ClientId mover, admit_client(draft, {arrival->from, command.mover}));
  if (command.source_state.index > arrival->source_state.index)
    arrival->source_state = command.source_state;
  for (const BeginCopy::Item& item : command.items) {
    SP_CHECK(begin_copy_of(draft, *arrival, item));
    const VolumeId copy = arrival->copies[position_in(arrival->families, item.family)];
    draft.edit<Volume>(copy).limits = command.pace;
    if (auto attached = attach_mover(draft, copy, mover, Rights::read_write); !attached.ok())
      return std::move(attached).error();
  }
  return {};
}

Status apply_one(Draft& draft, const EndCopy& command) {
  SP_TRY(Arrival* const arrival, expected_arrival(draft, command.id));
  for (const EndCopy::Item& item : command.items) {
    const size_t at = position_in(arrival->families, item.family);
    if (at == arrival->families.size() || arrival->targets[at] != item.target)
      return Error(Code::stale, "the copy has another target");
    const VolumeId copy = arrival->copies[at];
    if (arrival->contents[at] != item.target && !SP_PLANTED_BUG(arrival_trusts_former_mover) &&
        std::ranges::count(attachments_of(draft, copy), item.generation, &Attachment::generation) ==
            0)
      return Error(Code::stale, "another management service has taken the copy");
    if (!SP_PLANTED_BUG(arrival_leaves_mover_attached)) detach_mover(draft, copy);
    arrival->contents[at] = item.target;
    if (item.snapshot_bytes != 0) SP_CHECK(keep_target(draft, *arrival, copy, item));
  }
  return {};
}

Status apply_one(Draft& draft, const PrepareArrival& command) {
  SP_TRY(const Arrival* const arrival, expected_arrival(draft, command.id));
  SP_TRY(const OwnRows own, rows_for(draft, *arrival, command.manifest));
  for (const MovedRow& row : command.manifest.rows) {
    if (!is_name_free_for(draft, command.id, row.name))
      return Error(Code::exists, fmt::format("the name '{}' is in use; rename one of the two",
                                             row.name.substr(0, limits::name_bytes_max)));
    if (!row.tenant.empty() && draft.find<Tenant>(row.tenant) == nullptr)
      return no_tenant(row.tenant);
  }
  std::set<GroupId> groups;
  for (const auto& [serial, id] : own) groups.insert(draft.find<Volume>(id)->group);
  for (const GroupId group : groups) SP_CHECK(check_can_take_over(draft, "the move", group));
  SP_CHECK(check_room_at_clients(draft, command.manifest));
  describe_rows(draft, *arrival, command.manifest, own);
  return {};
}

Status apply_one(Draft& draft, const Arrive& command) {
  const Arrival* const known = draft.find<Arrival>(command.id);
  if (known != nullptr && known->phase == ArrivalPhase::arrived) return {};
  SP_TRY(Arrival* const arrival, expected_arrival(draft, command.id));
  give_up_cuts_of(draft, *arrival);
  SP_TRY(const OwnRows own, rows_for(draft, *arrival, command.manifest));
  // After an arrival the source frees its copy, which may be the only one by now.
  std::set<GroupId> groups;
  for (const auto& [serial, id] : own) groups.insert(draft.find<Volume>(id)->group);
  for (const GroupId group : groups) {
    if (!can_read_all(draft.map(), group))
      return Error(Code::transient, "the copy at the destination cannot be read just now");
  }
  describe_rows(draft, *arrival, command.manifest, own);
  std::vector<VolumeId> arrived;
  for (const MovedRow& moved : command.manifest.rows) {
    const VolumeId id = own.at(moved.serial);
    draft.edit<Volume>(id).transit = 0;
    arrived.push_back(id);
    if (const Shadow* const shadow = draft.find<Shadow>(moved.name);
        shadow != nullptr && shadow->other == arrival->from)
      draft.erase<Shadow>(moved.name);
    if (!moved.is_snapshot) continue;
    Lineage& lineage = draft.edit<Lineage>(id);
    lineage.source = arrival->copies[position_in(arrival->families, moved.family)];
    if (draft.map().cluster.feature_level >= level_of_taken_of)
      store_taken_of(draft.edit<Volume>(id), lineage);
    // Without its volume, nothing stands on it here.
    const bool is_loose = moved.delete_at_s == with_last_child &&
                          (moved.family == moved.serial || !own.contains(moved.family));
    lineage.delete_at_s = is_loose ? 0 : moved.delete_at_s;
  }
  return_to_tokens(draft, arrived);
  uint32_t& generation_last = draft.edit_cluster().generation_last;
  if (!SP_PLANTED_BUG(arrival_repeats_generations))
    generation_last = std::max(generation_last, command.generation_last);
  // A client that has gone meanwhile is fenced.
  for (const MovedAttachment& moved : command.manifest.attachments)
    (void)attach_arrived(draft, moved, own);
  for (ExportMark mark : command.manifest.marks) {
    if (!own.contains(mark.volume)) continue;
    mark.volume = own.at(mark.volume);
    mark_arrived(draft, mark);
  }
  close_arrival(draft, *arrival, ArrivalPhase::arrived);
  return {};
}

Status apply_one(Draft& draft, const EndArrival& command) {
  if (command.id == 0 || draft.find<Departure>(command.id) != nullptr)
    return Error(Code::invalid, "this is no valid move");
  Arrival& arrival = draft.edit<Arrival>(command.id);
  if (arrival.phase != ArrivalPhase::expected && !SP_PLANTED_BUG(arrival_ends_twice)) return {};
  arrival.id = command.id;
  arrival.from = command.from;
  give_up_cuts_of(draft, arrival);
  if (command.keeps_data && !SP_PLANTED_BUG(arrival_of_lost_source_dropped)) {
    // The source may still have the rows with these ids.
    for (const auto* const ids : {&arrival.copies, &arrival.snapshots}) {
      for (const VolumeId id : *ids)
        if (draft.find<Volume>(id) != nullptr) draft.edit<Volume>(id).moves = 0;
    }
    for (const VolumeId id : arrival.snapshots) salvage(draft, id, "complete");
    for (size_t at = 0; at < arrival.copies.size(); ++at)
      salvage(draft, arrival.copies[at],
              arrival.targets[at] == arrival.contents[at] ? "complete" : "partial");
  }
  close_arrival(draft, arrival, ArrivalPhase::dropped);
  return {};
}

}  // namespace sp::state
