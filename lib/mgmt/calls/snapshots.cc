// Calls that take, change and delete snapshots, and take volumes back to them. Those that read:
// calls/volumes.cc.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/replica_rules.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/calls.h"
#include "mgmt/in_use.h"
#include "mgmt/moving.h"
#include "mgmt/policy.h"
#include "mgmt/scope.h"
#include "mgmt/snapshot_names.h"
#include "mgmt/take_snapshots.h"
#include "mgmt/trash.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

constexpr size_t snapshots_per_request_max = 256;

// When a snapshot is to be deleted: Lineage::delete_at_s; nothing when the request does not say.
std::optional<int64_t> read_delete_at(Fields& fields, Context& context) {
  const int64_t now_ms = context.time_ms();
  const auto after = fields.number("deleteAfter", 0, UINT32_MAX);
  const auto date = fields.number("targetDeleteDate", 0, delete_date_s_max);
  if (after && date) fields.fault("deleteAfter and targetDeleteDate exclude each other");
  if (date && *date != 0 && static_cast<int64_t>(*date) * 1000 <= now_ms)
    fields.fault("targetDeleteDate is over: SnapshotDelete deletes at once");
  const auto bind = fields.boolean("bind");
  if (bind.value_or(false)) {
    if (after || date) fields.fault("bind excludes deleteAfter and targetDeleteDate");
    return map::with_last_child;
  }
  if (after && *after != 0 && context.member().time().now_ms < 0)
    fields.fault(
        "deleteAfter: what time it is is not known, as the clocks of most nodes are behind the "
        "last "
        "time that the cluster knew; set them ('sp-status' names them), or leave it out");
  if (date) return static_cast<int64_t>(*date);
  if (after) return *after == 0 ? 0 : (now_ms + 999) / 1000 + static_cast<int64_t>(*after);
  return std::nullopt;
}

// A snapshot whose date has come is deleted permanently. So for data that exists, an early date
// would be a way around the trash.
int64_t permitted_date(Context& context, int64_t delete_at_s) {
  if (context.caller().role == Role::admin || delete_at_s <= 0) return delete_at_s;
  return std::max(delete_at_s, (context.time_ms() + context.keep_deleted().count()) / 1000);
}

// The name that the request has for a snapshot, or one that is made.
std::string read_name(Fields& fields, Context& context, const map::Volume& volume, int64_t now_ms,
                      const std::set<std::string>& taken) {
  const auto name = fields.name_or_none("name", NameKind::snapshot);
  return name ? *name : made_name(context.map(), context.volume_names(), volume, now_ms, taken);
}

void reply_taken(Context& context, VolumeId id) {
  const map::Map& map = context.map();
  const std::string& name = map.volumes.at(id).name;
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  if (is_made_name(name)) json.put("autoName", name);
  json.put("snapshotGlobalId", global_id(map, id));
  context.reply(json.put_number("snapshotVisibleVolumeId", id).end_object().take());
}

void reply_group_taken(Context& context, const std::vector<VolumeId>& ids) {
  const map::Map& map = context.map();
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  json.key("snapshots").begin_array();
  for (const VolumeId id : ids) {
    const std::string global = global_id(map, id);
    const VolumeId of = map.lineages.at(id).source;
    const auto volume = map.volumes.find(of);
    json.begin_object().put("snapshot", map.volumes.at(id).name).put("snapshotGlobalId", global);
    json.put("remoteId", global).put("volumeGlobalId", global_id(map, of));
    json.put("volume", volume == map.volumes.end() ? "~" + global_id(map, of)
                                                   : shown_name(map, volume->second));
    json.end_object();
  }
  context.reply(json.end_array().end_object().take());
}

// One element of a group. Tags of its own come before those of the group.
Status read_group_item(const Value& element, Context& context,
                       const std::map<std::string, std::string>& tags, std::set<std::string>& taken,
                       map::OpenCut& open) {
  Fields fields(element);
  fields.require("volume");
  const auto volume_name = fields.text("volume").value_or("");
  map::OpenCut::Item item;
  item.tags = fields.tags("tags");
  item.tags.insert(tags.begin(), tags.end());
  const auto volume = context.volume(volume_name);
  if (volume.ok()) {
    item.volume = (*volume)->id;
    item.name = read_name(fields, context, **volume, open.created_ms, taken);
  } else {
    fields.ignore("name");
  }
  SP_CHECK(fields.finish());
  if (!volume.ok()) return volume.error();
  taken.insert(item.name);
  open.items.push_back(std::move(item));
  return {};
}

Result<map::OpenCut> read_group(Context& context) {
  const int64_t now_ms = context.time_ms();
  Fields fields(context.json());
  fields.require("volumes");
  const auto tags = fields.tags("tags");
  const int64_t delete_at_s = read_delete_at(fields, context).value_or(0);
  const Value* list = fields.find("volumes");
  if (list != nullptr &&
      (list->elements().empty() || list->elements().size() > snapshots_per_request_max))
    fields.fault(fmt::format("volumes must be a list of 1 to {} objects, one a volume",
                             snapshots_per_request_max));
  SP_CHECK(fields.finish());
  map::OpenCut open;
  open.created_ms = now_ms;
  std::set<std::string> taken;
  for (size_t i = 0; i < list->elements().size(); ++i) {
    const Value& element = list->elements()[i];
    const Status status = read_group_item(element, context, tags, taken, open);
    if (!status.ok())
      return Error(status.error())
          .with(
              fmt::format("element {} ({})", i, element["volume"].text_or_empty().substr(0, 200)));
    open.items.back().delete_at_s = delete_at_s;
  }
  return open;
}

// What a change of a snapshot has: one part of it is a change like that of a volume.
struct Change {
  map::UpdateVolume update;
  std::optional<int64_t> delete_at_s;
};

Result<Change> read_change(Context& context, const map::Volume& snapshot) {
  const map::Map& map = context.map();
  Fields fields(context.json());
  Change change;
  change.update.volume = snapshot.id;
  change.update.rename = fields.name("rename", NameKind::snapshot);
  change.update.tags = fields.tags("tags");
  change.delete_at_s = read_delete_at(fields, context);
  if (change.delete_at_s && *change.delete_at_s < permitted_date(context, *change.delete_at_s)) {
    change.delete_at_s = permitted_date(context, *change.delete_at_s);
    context.note("the snapshot stays for as long as the trash would keep it");
  }
  const std::string before = template_of_clones(snapshot);
  if (const auto* const row =
          wanted_template(fields, map, Policy(fields, tenant_of(map, context.caller())), before);
      row != nullptr && row->name != before)
    change.update.tags[std::string(template_tag)] =
        row->name == snapshot.template_name ? "" : row->name;
  const map::Lineage& lineage = map.lineages.at(snapshot.id);
  if (change.delete_at_s == map::with_last_child && map.layers.at(lineage.layer).children == 0)
    fields.fault("bind: nothing stands on the snapshot; delete it");
  if (!change.delete_at_s && fields.has("bind") && lineage.delete_at_s == map::with_last_child)
    change.delete_at_s = 0;
  if (const LimitsWish limits(fields); !limits.empty())
    change.update.limits = limits.on(snapshot.limits);
  SP_CHECK(fields.finish());
  return change;
}

Result<map::FreezeVolume> read_freeze(Context& context) {
  SP_TRY(const map::Volume* volume, context.volume(context.argument(0)));
  Fields fields(context.json());
  map::FreezeVolume command;
  command.volume = volume->id;
  command.opened_ms = context.time_ms();
  command.delete_at_s = permitted_date(context, read_delete_at(fields, context).value_or(0));
  if (command.delete_at_s == map::with_last_child)
    fields.fault("bind: nothing stands on the volume yet; do that with SnapshotUpdate");
  SP_CHECK(fields.finish());
  return command;
}

void freeze(const ContextPtr& context, VolumeId awaited) {
  const auto command = read_freeze(*context);
  if (!command.ok()) return context->fail(command.error());
  if (command->volume != awaited)
    return context->fail(Error(Code::refused, "another volume has got that name meanwhile"));
  freeze_volume(*context, *command, [](Context& over) { over.reply_ok(); });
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
  const bool across =
      context.careful() ? apart && !moves && is_snapshot_of(map, snapshot, volume) : apart || moves;
  if (across && map.cluster.feature_level >= map::level_of_clouds)
    return map::RevertAcross{volume.id, snapshot.id, context.time_ms()};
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

// What the volume holds becomes a snapshot in the trash. It stays a snapshot where this service
// does not live to put it there.
void revert_and_keep(Context& context, VolumeId volume, const map::Command& revert,
                     const std::function<void(Context&)>& then) {
  const auto row = context.map().volumes.find(volume);
  if (row == context.map().volumes.end())
    return context.fail(names::does_not_exist, "the volume was deleted meanwhile");
  map::OpenCut open;
  open.created_ms = context.time_ms();
  const std::string name =
      made_name(context.map(), context.volume_names(), row->second, open.created_ms, {});
  open.items.push_back({volume, name, {}, 0});
  take_snapshots(context, open, [revert, name, then](Context& taken, const auto& snapshots) {
    const ContextPtr self = taken.shared_from_this();
    const VolumeId kept = snapshots.front();
    // Whatever becomes of a deletion, the answer is that of the revert.
    const auto delete_kept = [self, kept](bool at_once, const std::function<void()>& go_on) {
      self->command_or(
          deletion_of(*self, kept, at_once), [go_on](uint64_t) { go_on(); },
          [go_on](const Error&) { return go_on(), true; });
    };
    const auto reverted = [self, name, then, delete_kept](uint64_t) {
      self->note(fmt::format("what the volume held is in the trash, as snapshot {}", name));
      delete_kept(false, [self, then] { then(*self); });
    };
    self->command_or(revert, reverted, [self, delete_kept](const Error& error) {
      const bool may_be_done = error.code() == Code::timed_out;
      delete_kept(!may_be_done, [self, error] { self->fail(error); });
      return true;
    });
  });
}

void volume_snapshot(const ContextPtr& context) {
  context->in_turn([context] {
    const auto volume = context->volume(context->argument(0));
    if (!volume.ok()) return context->fail(volume.error());
    Fields fields(context->json());
    map::OpenCut open;
    open.created_ms = context->time_ms();
    map::OpenCut::Item item{.volume = (*volume)->id, .tags = fields.tags("tags")};
    item.name = read_name(fields, *context, **volume, open.created_ms, {});
    item.delete_at_s = read_delete_at(fields, *context).value_or(0);
    if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
    open.items.push_back(std::move(item));
    take_snapshots(*context, open, [](Context& taken, const std::vector<VolumeId>& ids) {
      reply_taken(taken, ids.front());
    });
  });
}

void volumes_group_snapshot(const ContextPtr& context) {
  context->in_turn([context] {
    const auto open = read_group(*context);
    if (!open.ok()) return context->fail(open.error());
    take_snapshots(*context, *open, reply_group_taken);
  });
}

void volume_freeze(const ContextPtr& context) {
  const auto asked = read_freeze(*context);  // before a move is cancelled for it
  if (!asked.ok()) return context->fail(asked.error());
  when_detached(context, asked->volume, [context, volume = asked->volume] {
    when_at_rest(context, volume, [context, volume] {
      context->in_turn([context, volume] { freeze(context, volume); });
    });
  });
}

void snapshot_update(const ContextPtr& context) {
  context->in_turn([context] {
    const auto snapshot = context->snapshot(context->argument(0));
    if (!snapshot.ok()) return context->fail(snapshot.error());
    const auto change = read_change(*context, **snapshot);
    if (!change.ok()) return context->fail(change.error());
    const VolumeId id = (*snapshot)->id;
    if (context->expires(id))
      return context->fail(names::refused, "the snapshot is being deleted: its time has come");
    const auto set_date = [context, id, date = change->delete_at_s, kept = context->keep(id)] {
      if (!date) return context->reply_ok();
      context->command(map::UpdateSnapshot{id, *date},
                       [context, kept](uint64_t) { context->reply_ok(); });
    };
    if (!change->update.rename && change->update.tags.empty() && !change->update.limits)
      return set_date();
    context->command(change->update, [set_date](uint64_t) { set_date(); });
  });
}

// Context::snapshot finds a copy by the id of its original. If the original is in the trash, only a
// driver's plain deletion means the copy.
void delete_snapshot(const ContextPtr& context, const std::string& name) {
  const map::Volume* const row = find_any_row(context->map(), context->volume_names(), name);
  const bool is_deleted = name.starts_with('~') && row != nullptr &&
                          map::is_in_trash(context->map(), row->id) &&
                          (context->careful() || Fields(context->json()).has("now"));
  auto found = context->snapshot(name);
  if (is_deleted && (found.ok() || found.error().code() == Code::refused))
    found = Error(Code::not_found, fmt::format("snapshot '{}' does not exist", name));
  delete_named(context, found, name, Kind::snapshot);
}

void snapshot_delete(const ContextPtr& context) { delete_snapshot(context, context->argument(0)); }
void snapshot_delete_by_id(const ContextPtr& context) {
  delete_snapshot(context, "~" + context->argument(0));
}

bool is_above_quota(const map::Map& map, const std::string& tenant) {
  const auto row = map.tenants.find(tenant);
  return row != map.tenants.end() &&
         map::usage_of_tenant(map, tenant).bytes > row->second.bytes_max;
}

void volume_revert(const ContextPtr& context) {
  const auto volume = context->volume(context->argument(0));
  if (!volume.ok()) return context->fail(volume.error());
  Fields fields(context->json());
  fields.require("toSnapshot");
  const std::string name = fields.text("toSnapshot").value_or("");
  const bool for_good = fields.boolean("now").value_or(false);
  const bool keeps_size = !fields.boolean("revertSize").value_or(true);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  auto snapshot = context->snapshot(name);
  if (!snapshot.ok()) return context->fail(snapshot.error());
  snapshot = &image_for(context->map(), **volume, **snapshot);
  const map::UpdateVolume grow{.volume = (*volume)->id, .size_bytes = (*volume)->size_bytes};
  if (keeps_size && *grow.size_bytes < (*snapshot)->size_bytes)
    return context->fail(names::refused, "the snapshot is larger than the volume: say revertSize");
  const bool grows = keeps_size && *grow.size_bytes > (*snapshot)->size_bytes;
  if (grows && is_above_quota(context->map(), (*volume)->tenant))
    return context->fail(
        Error(Code::no_space,
              "the tenant is above its quota, so the volume could not get its size "
              "back: say revertSize, or have the quota raised"));
  const map::Command revert = revert_command(*context, **volume, **snapshot);
  const map::Map& map = context->map();
  const bool is_refused =
      revert.is<map::RevertVolume>() &&
      ((*volume)->root != (*snapshot)->root || (*volume)->group != (*snapshot)->group);
  const bool keeps = !is_refused && is_unrelated(map, grow.volume, (*snapshot)->id) &&
                     deletion_of(*context, 0, for_good).is<map::TrashVolume>();
  const auto finish = [grow, grows](Context& reverted) {
    if (grows) return reverted.command_and_confirm(grow);
    reverted.confirm(reverted.map().index,
                     [self = reverted.shared_from_this()] { self->reply_ok(); });
  };
  // A driver's revert keeps nothing if the volume takes no writes, before and after the waits.
  const bool must_keep = context->careful() || !has_stopped_set(map, **volume);
  const auto roll_back = [context, revert, volume = grow.volume, keeps, must_keep, finish] {
    const auto row = context->map().volumes.find(volume);
    const bool takes_writes =
        row != context->map().volumes.end() && !has_stopped_set(context->map(), row->second);
    if (keeps && (must_keep || takes_writes))
      return revert_and_keep(*context, volume, revert, finish);
    context->command(revert, [context, finish](uint64_t) { finish(*context); });
  };
  when_detached(context, grow.volume, [context, volume = grow.volume, roll_back] {
    when_not_departing(context, volume, roll_back);
  });
}

}  // namespace

CallRows snapshot_calls() {
  static constexpr Call rows[] = {
      {"POST", "VolumeSnapshot/{volume}", volume_snapshot, "Take a snapshot of a volume.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "VolumesGroupSnapshot", volumes_group_snapshot,
       "Take snapshots of at most 256 volumes at the same moment.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "VolumeFreeze/{volume}", volume_freeze,
       "Turn a detached volume into a snapshot with the same name and id.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "SnapshotUpdate/{snapshot}", snapshot_update, "Change a snapshot.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "SnapshotDelete/{snapshot}", snapshot_delete, "Delete a snapshot.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "SnapshotDeleteById/{id}", snapshot_delete_by_id,
       "Delete a snapshot by its global id, written without the tilde.",
       needs(Role::volumes, Scope::tenants)},
      {"POST", "VolumeRevert/{volume}", volume_revert, "Roll a volume back to a snapshot.",
       needs(Role::volumes, Scope::tenants)},
  };
  return rows;
}

}  // namespace sp::api
