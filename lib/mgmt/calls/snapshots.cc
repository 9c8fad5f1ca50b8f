// Calls that take and change snapshots, and take volumes back to them. Those that read:
// calls/volumes.cc. Those that delete: calls/trash.cc.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/snapshots.h"
#include "backup/volumecare/estate.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/replica_rules.h"
#include "cluster/map/snapshot_tags.h"
#include "cluster/map/tenant_rules.h"
#include "cluster/map/volume_guards.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/trash.h"
#include "mgmt/jobs/expiry.h"
#include "mgmt/planning/policy.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/snapshot_names.h"
#include "mgmt/planning/snapshot_source.h"
#include "mgmt/planning/views.h"
#include "mgmt/planning/volume_index.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/moving.h"
#include "mgmt/requests/permits.h"
#include "mgmt/requests/take_snapshots.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// When a snapshot is to be deleted: Lineage::delete_at_s; nothing when the request does not say.
std::optional<int64_t> delete_date_of(Context& context, const SnapshotExpiry& expiry,
                                      Fields& faults) {
  const int64_t now_ms = context.time_ms();
  if (expiry.date_s.value_or(0) != 0 && *expiry.date_s * 1000 <= now_ms)
    faults.fault("targetDeleteDate is over: SnapshotDelete deletes at once");
  if (expiry.bind.value_or(false)) {
    if (expiry.after_s || expiry.date_s)
      faults.fault("bind excludes deleteAfter and targetDeleteDate");
    return map::with_last_child;
  }
  if (!expiry.after_s) return expiry.date_s;
  if (*expiry.after_s == 0) return 0;
  if (context.member().time().now_ms < 0)
    faults.fault(
        "deleteAfter: what time it is is not known, as the clocks of most nodes are behind the "
        "last time that the cluster knew; set them ('sp-status' names them), or leave it out");
  return (now_ms + 999) / 1000 + *expiry.after_s;
}

// A snapshot whose date has come is deleted permanently. So for data that exists, an early date
// would be a way around the trash.
int64_t permitted_date(Context& context, int64_t delete_at_s) {
  if (context.caller().role == Role::admin || delete_at_s <= 0) return delete_at_s;
  return std::max(delete_at_s, (context.time_ms() + context.keep_deleted().count()) / 1000);
}

std::string snapshot_answer(const map::Map& map, VolumeId id) {
  const std::string& name = map.volumes.at(id).name;
  return encode(SnapshotTaken{{map.index}, is_made_name(name) ? name : "", global_id(map, id), id});
}

std::string group_answer(const map::Map& map, const std::vector<VolumeId>& ids) {
  GroupSnapshotTaken answer{{map.index}};
  for (const VolumeId id : ids) {
    const VolumeId of = map.lineages.at(id).source;
    const std::string volume =
        map.volumes.contains(of) ? shown_name(map, map.volumes.at(of)) : "~" + global_id(map, of);
    answer.snapshots.push_back(
        {map.volumes.at(id).name, global_id(map, id), volume, global_id(map, of)});
  }
  return encode(std::move(answer));
}

// The time of "deleteAfter" counts from the snapshot, and was rounded up to a second.
void compare_expiry(const map::Volume& row, int64_t delete_at_s, const SnapshotExpiry& wanted,
                    Differences& differences) {
  const bool is_bound = delete_at_s == map::with_last_child;
  differences.add("bind", fmt::to_string(is_bound), fmt::to_string(wanted.bind.value_or(is_bound)));
  if (wanted.date_s)
    differences.add("targetDeleteDate", std::to_string(delete_at_s),
                    std::to_string(*wanted.date_s));
  const int64_t after_s = delete_at_s > 0 ? delete_at_s - row.created_ms / 1000 : delete_at_s;
  if (wanted.after_s && after_s != *wanted.after_s + 1)
    differences.add("deleteAfter", std::to_string(after_s), std::to_string(*wanted.after_s));
}

// 0: there is none.
Result<VolumeId> snapshot_with_name(Context& context, const std::string& name) {
  if (name.empty()) return VolumeId{0};
  const auto found = context.snapshot(name);
  if (!found.ok() && found.error().code() == Code::transient) return found.error();
  return found.ok() ? (*found)->id : VolumeId{0};
}

void compare_snapshot(const map::Map& map, VolumeId id, const map::OpenCut::Item& item,
                      const SnapshotExpiry& expiry, Differences& differences) {
  const map::Volume& row = map.volumes.at(id);
  const map::Lineage& lineage = map.lineages.at(id);
  if (lineage.source != item.volume)
    differences.add_sentence(fmt::format("'{}' is of another volume", row.name));
  for (const auto& [key, value] : item.tags)
    differences.add("tags." + key, tag_of(row, key), value);
  compare_expiry(row, lineage.delete_at_s, expiry, differences);
}

Reply existing_snapshot(Context& context, VolumeSnapshot request) {
  SP_TRY(const map::Volume* const volume, context.volume(request.volume));
  SP_TRY(const VolumeId id, snapshot_with_name(context, request.name));
  if (id == 0) return nothing_exists;
  Differences differences;
  compare_snapshot(context.map(), id, {volume->id, request.name, request.tags}, request.expiry,
                   differences);
  return differences.verdict(fmt::format("snapshot '{}'", request.name),
                             snapshot_answer(context.map(), id));
}

Reply volume_snapshot(Context& context, VolumeSnapshot request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Volume* const volume, context.volume(request.volume));
  const int64_t delete_at_s = delete_date_of(context, request.expiry, faults).value_or(0);
  SP_CO_CHECK(faults.finish());
  map::OpenCut open{.created_ms = context.time_ms()};
  add_to_cut(context, open, {volume->id, request.name, request.tags, delete_at_s});
  SP_AWAIT(const auto ids, take_snapshots(context, open));
  co_return snapshot_answer(context.map(), ids[0]);
}

Result<map::OpenCut::Item> read_group_item(Context& context, const Value& element) {
  Fields faults(element);
  const auto item = read_deferred<VolumesGroupSnapshot::Item>(faults);
  const auto volume = context.volume(item.volume);
  const auto name = volume.ok() ? faults.name_or_none("name", NameKind::snapshot) : std::nullopt;
  SP_CHECK(faults.finish());
  SP_CHECK(volume);
  return map::OpenCut::Item{(*volume)->id, name.value_or(""), item.tags};
}

// 0: there is none.
VolumeId snapshot_of_moment(const Context& context, VolumeId volume, int64_t created_ms) {
  const map::Map& map = context.map();
  for (const VolumeId id : snapshots_taken_of(map, context.index(), volume))
    if (map.volumes.at(id).created_ms == created_ms && is_shown(map, id) && context.sees(id))
      return id;
  return 0;
}

// Snapshots that were taken one by one are not of one moment. One without a name is found by that.
Reply existing_group_snapshot(Context& context, VolumesGroupSnapshot request) {
  const map::Map& map = context.map();
  std::vector<map::OpenCut::Item> items;
  std::vector<VolumeId> ids;
  const map::Volume* named = nullptr;
  for (const Value& element : request.volumes.received.elements()) {
    auto item = read_group_item(context, element);
    if (!item.ok()) return nothing_exists;
    item->tags.insert(request.tags.begin(), request.tags.end());
    SP_TRY(const VolumeId id, snapshot_with_name(context, item->name));
    if (named == nullptr && id != 0) named = &map.volumes.at(id);
    items.push_back(*item);
    ids.push_back(id);
  }
  if (named == nullptr) return nothing_exists;
  Differences differences;
  for (size_t i = 0; i < items.size(); ++i) {
    if (items[i].name.empty())
      ids[i] = snapshot_of_moment(context, items[i].volume, named->created_ms);
    if (ids[i] == 0) return nothing_exists;
    compare_snapshot(map, ids[i], items[i], request.expiry, differences);
    if (map.volumes.at(ids[i]).created_ms != named->created_ms)
      differences.add_sentence(fmt::format("'{}' is of another moment", items[i].name));
  }
  return differences.verdict(fmt::format("snapshot '{}'", named->name), group_answer(map, ids));
}

Reply volumes_group_snapshot(Context& context, VolumesGroupSnapshot request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  const int64_t delete_at_s = delete_date_of(context, request.expiry, faults).value_or(0);
  const Value::Array& list = request.volumes.received.elements();
  if (faults.has("volumes") && (list.empty() || list.size() > VolumesGroupSnapshot::volumes_max))
    faults.fault(fmt::format("volumes must be a list of 1 to {} objects, one a volume",
                             VolumesGroupSnapshot::volumes_max));
  SP_CO_CHECK(faults.finish());
  map::OpenCut open{.created_ms = context.time_ms()};
  for (size_t i = 0; i < list.size(); ++i) {
    auto item = read_group_item(context, list[i]);
    if (!item.ok())
      co_return std::move(item).error().with(
          fmt::format("element {} ({})", i, list[i]["volume"].text_or_empty().substr(0, 200)));
    item->tags.insert(request.tags.begin(), request.tags.end());
    item->delete_at_s = delete_at_s;
    add_to_cut(context, open, std::move(*item));
  }
  SP_AWAIT(const auto ids, take_snapshots(context, open));

  co_return group_answer(context.map(), ids);
}

// Nothing: the date stays.
std::optional<int64_t> changed_delete_date(Context& context, VolumeId snapshot,
                                           const SnapshotExpiry& expiry, Fields& faults) {
  const map::Lineage& lineage = context.map().lineages.at(snapshot);
  const std::optional<int64_t> wanted = delete_date_of(context, expiry, faults);
  if (!wanted) {
    const bool unbinds = expiry.bind.has_value() && lineage.delete_at_s == map::with_last_child;
    return unbinds ? std::optional<int64_t>(0) : std::nullopt;
  }
  if (wanted == map::with_last_child && context.map().layers.at(lineage.layer).children == 0)
    faults.fault("bind: nothing stands on the snapshot; delete it");
  const int64_t permitted = permitted_date(context, *wanted);
  if (*wanted < permitted)
    context.note("the snapshot stays for as long as the trash would keep it");
  return permitted;
}

Reply snapshot_update(Context& context, SnapshotUpdate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Volume* const snapshot, context.snapshot(request.snapshot));
  const VolumeId id = snapshot->id;
  const auto delete_at_s = changed_delete_date(context, id, request.expiry, faults);
  map::UpdateVolume update{.volume = id, .rename = request.rename, .tags = request.tags};
  const std::string before = template_of_clones(*snapshot);
  const std::string after = wanted_template(faults, context.map(), request.placement,
                                            tenant_of(context.map(), context.caller()), before);
  if (after != before)
    update.tags[map::template_tag] = after == snapshot->template_name ? "" : after;
  if (!request.limits.empty()) update.limits = request.limits.on(snapshot->limits);
  SP_CO_CHECK(request.limits.check_bursts(request.limits.on(snapshot->limits)));
  SP_CO_CHECK(faults.finish());
  if (delete_at_s) SP_CO_CHECK(check_command(context, map::UpdateSnapshot{id, *delete_at_s}));

  auto& expiry = context.core().shared<ExpiryLocks>();
  if (expiry.is_expiring(id))
    co_return Error(Code::refused, "the snapshot is being deleted: its time has come");
  const io::AtExit kept = expiry.keep(id);
  if (update.rename || !update.tags.empty() || update.limits)
    SP_AWAIT_CHECK(context.propose(update));
  if (delete_at_s) SP_AWAIT_CHECK(context.propose(map::UpdateSnapshot{id, *delete_at_s}));
  co_return context.ok();
}

Result<map::FreezeVolume> freeze_command(Context& context, const VolumeFreeze& request,
                                         Fields& faults) {
  SP_TRY(const map::Volume* volume, context.volume(request.volume));
  SP_CHECK(map::check_not_being_received(*volume));
  map::FreezeVolume command{.volume = volume->id, .opened_ms = context.time_ms()};
  command.delete_at_s =
      permitted_date(context, delete_date_of(context, request.expiry, faults).value_or(0));
  if (command.delete_at_s == map::with_last_child)
    faults.fault("bind: nothing stands on the volume yet; do that with SnapshotUpdate");
  SP_CHECK(faults.finish());
  return command;
}

Reply commit_freeze(Context& context, VolumeFreeze request, Fields& faults, VolumeId volume) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const auto freeze, freeze_command(context, request, faults));
  if (freeze.volume != volume)
    co_return Error(Code::refused, "another volume has got that name meanwhile");
  SP_AWAIT_CHECK(freeze_volume(context, freeze));
  co_return context.ok();
}

Reply volume_freeze(Context& context, VolumeFreeze request, Fields& faults) {
  // A faulty request must not cancel a move.
  SP_CO_TRY(const auto asked, freeze_command(context, request, faults));
  SP_AWAIT_CHECK(wait_until_detached(context, asked.volume));
  const auto freeze = [&] { return commit_freeze(context, request, faults, asked.volume); };
  const std::vector<VolumeId> ending(context.careful() ? 0 : 1, asked.volume);
  SP_AWAIT_RETURN(instead_of_moves(context, ending, freeze));
}

// Also true for a recovery point that was fetched, or is of the volume that this one has replaced.
bool is_snapshot_of(const map::Map& map, const map::Volume& snapshot, const map::Volume& volume) {
  if (map.lineages.at(snapshot.id).source == volume.id) return true;
  const std::string_view inherited = tag_of(volume, care::tag::id);
  return tag_of(snapshot, care::tag::volume) ==
         (inherited.empty() ? global_id(map, volume.id) : std::string(inherited));
}

// After moves between members, a clone may stand on a replica of its image instead of the image.
const map::Volume& image_for(const map::Map& map, const map::Volume& volume,
                             const map::Volume& snapshot) {
  const auto is_beside = [&volume](const map::Volume& row) {
    return row.root == volume.root && row.group == volume.group;
  };
  // A replica may have lost blocks that the snapshot has.
  if (is_beside(snapshot) || !map.losses.empty()) return snapshot;
  const map::GlobalId born = map::born_of(map, snapshot.id);
  for (const auto& [id, replica] : map.replicas) {
    if (replica.born_in != born.cluster || replica.born_as != born.serial) continue;
    const map::Volume& row = map.volumes.at(id);
    if (is_beside(row) && row.created_ms == snapshot.created_ms && map::can_carry_clones(map, id))
      return row;
  }
  return snapshot;
}

// A person who names a snapshot of quite another volume has made a mistake.
map::Command revert_command(Context& context, const map::Volume& volume,
                            const map::Volume& snapshot) {
  const map::Map& map = context.map();
  const bool apart = volume.root != snapshot.root || volume.group != snapshot.group;
  const bool moves = map.moves.contains(volume.id);
  // A revert to a lower tier begins a move. VolumeCare must be able to undo or repeat that revert.
  const bool is_by_care = volume.tags.contains(care::tag::reverting);
  const bool across = context.careful()
                          ? (moves ? is_by_care : apart) && is_snapshot_of(map, snapshot, volume)
                          : apart || moves;
  if (across) return map::RevertAcross{volume.id, snapshot.id, context.time_ms()};
  return map::RevertVolume{volume.id, snapshot.id};
}

// Neither was it taken of the volume, nor does the volume stand on it.
bool is_unrelated(const map::Map& map, VolumeId volume, VolumeId snapshot) {
  const std::vector<VolumeId> chain = map::chain_of(map, map::layer_of(map, volume));
  return map.lineages.at(snapshot).source != volume &&
         std::ranges::count(chain, map::layer_of(map, snapshot)) == 0;
}

// Then no snapshot can be taken. Such a volume is the one that most needs a revert.
bool has_stopped_set(const map::Map& map, const map::Volume& volume) {
  const uint32_t min_copies = map.groups.at(volume.group).min_copies;
  bool is_stopped = false;
  for_each_set(map, volume, [&](uint16_t index, uint64_t) {
    const auto set = map.sets.find({volume.group, index});
    const auto serves = [&map](DiskId disk) { return map.disk_serves(disk); };
    is_stopped |=
        set == map.sets.end() || std::ranges::count_if(set->second.acting, serves) < min_copies;
  });
  return is_stopped;
}

struct Revert {
  VolumeId volume = 0;
  map::Command command;
  bool keeps_size = false;
};

// The size that stays is the one at this moment. The turn keeps other requests from changing it
// between the two commands. The result is an error if the volume has not got its size back.
Task<Result<Context::Proposed>> try_revert(Context& context, Revert revert) {
  if (!revert.keeps_size) SP_AWAIT_RETURN(context.try_propose(revert.command));
  SP_AWAIT_VALUE(const io::TaskLock::Guard turn, context.core().turn.acquire());
  const auto size_now = [&context, id = revert.volume] {
    return context.map().volumes.contains(id) ? context.map().volumes.at(id).size_bytes : 0;
  };
  const map::UpdateVolume grow{.volume = revert.volume, .size_bytes = size_now()};
  SP_AWAIT(const auto reverted, context.try_propose(revert.command));
  if (reverted.refusal || size_now() >= *grow.size_bytes) co_return reverted;
  SP_AWAIT_CHECK(context.propose(grow));
  co_return reverted;
}

// What the volume holds becomes a snapshot in the trash. It stays a snapshot where this service
// does not live to put it there.
Task<Status> revert_and_keep(Context& context, Revert revert) {
  if (!context.map().volumes.contains(revert.volume))
    co_return Error(Code::not_found, "the volume was deleted meanwhile");
  map::OpenCut open{.created_ms = context.time_ms()};
  add_to_cut(context, open, {revert.volume});
  const std::string name = open.items[0].name;
  SP_AWAIT(const auto kept, take_snapshots(context, open, false));
  SP_AWAIT(const auto reverted, try_revert(context, revert));
  if (!reverted.refusal)
    context.note(fmt::format("what the volume held is in the trash, as snapshot {}", name));
  const bool may_be_done = !reverted.refusal || reverted.refusal->code() == Code::timed_out;
  SP_AWAIT(const auto deleted, context.try_propose(deletion_of(context, kept[0], !may_be_done)));
  // Whatever becomes of the deletion, the answer is that of the revert.
  if (deleted.refusal)
    context.host().log.warning("the snapshot that was taken for a revert may be left over",
                               {{"name", name}, {"error", deleted.refusal->message()}});
  if (reverted.refusal) co_return *reverted.refusal;
  co_return {};
}

bool is_above_quota(const Context& context, const std::string& tenant) {
  const map::Map& map = context.map();
  const auto row = map.tenants.find(tenant);
  return row != map.tenants.end() &&
         context.index().tenants().of(map, tenant).bytes > row->second.bytes_max;
}

Reply volume_revert(Context& context, VolumeRevert request, Fields& faults) {
  SP_CO_TRY(const map::Volume* const volume, context.volume(request.volume));
  SP_CO_CHECK(faults.finish());
  SP_CO_TRY(const map::Volume* const named, context.snapshot(request.to_snapshot));
  SP_CO_CHECK(map::check_not_being_received(*volume));
  const map::Volume& snapshot = image_for(context.map(), *volume, *named);
  const VolumeId id = volume->id;
  const bool keeps_size = !request.revert_size.value_or(true);
  if (keeps_size && volume->size_bytes < snapshot.size_bytes)
    co_return Error(Code::refused, "the snapshot is larger than the volume: say revertSize");
  const bool grows = keeps_size && volume->size_bytes > snapshot.size_bytes;
  if (grows && is_above_quota(context, volume->tenant))
    co_return Error(Code::no_space,
                    "the tenant is above its quota, so the volume could not get its size "
                    "back: say revertSize, or have the quota raised");
  const uint64_t bytes_before = volume->size_bytes, bytes_after = snapshot.size_bytes;
  const Revert revert{id, revert_command(context, *volume, snapshot), keeps_size};
  const bool is_refused = revert.command.is<map::RevertVolume>() &&
                          (volume->root != snapshot.root || volume->group != snapshot.group);
  const bool keeps = !is_refused && is_unrelated(context.map(), id, snapshot.id) &&
                     deletion_of(context, 0, request.now).is<map::TrashVolume>();
  // A driver's revert keeps nothing if the volume takes no writes, before and after the waits.
  const auto takes_writes = [&context, id] {
    const map::Map& map = context.map();
    return map.volumes.contains(id) && !has_stopped_set(map, map.volumes.at(id));
  };
  const bool must_keep = context.careful() || takes_writes();

  SP_AWAIT_CHECK(wait_until_detached(context, id));
  SP_AWAIT_CHECK(end_departure_for_driver(context, id));
  if (keeps && (must_keep || takes_writes())) {
    SP_AWAIT_CHECK(revert_and_keep(context, revert));
  } else {
    SP_AWAIT(const auto reverted, try_revert(context, revert));
    if (reverted.refusal) co_return context.explain(*reverted.refusal);
  }
  if (!keeps_size && bytes_after != bytes_before)
    context.note(fmt::format("the size of the volume has changed from {} to {}",
                             format_size(bytes_before), format_size(bytes_after)));
  SP_AWAIT_CHECK(context.confirm(context.map().index));
  co_return context.ok();
}

}  // namespace

CallRows snapshot_calls() {
  return {Call(volume_snapshot).or_existing(existing_snapshot),
          Call(volumes_group_snapshot).or_existing(existing_group_snapshot), volume_freeze,
          snapshot_update, volume_revert};
}

}  // namespace sp::mgmt
