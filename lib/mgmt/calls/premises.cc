// The calls of backup/volumecare/premises.h. Below feature level 8 only this service's map is held
// to the premise.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "backup/volumecare/premises.h"
#include "mgmt/in_use.h"
#include "mgmt/moving.h"
#include "mgmt/trash.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr size_t seen_per_request_max = 1024, buckets_per_request_max = 16;

bool agrees_on_premises(const map::Map& map) {
  return map.cluster.feature_level >= map::level_of_premises;
}

Result<map::Seen> read_seen(Context& context, const Value& element) {
  Fields fields(element);
  fields.require("globalId");
  fields.require("name");
  const std::string id = "~" + fields.text("globalId").value_or("");
  const std::string name = fields.text("name").value_or("");
  const bool snapshot = fields.boolean("snapshot").value_or(false);
  const uint64_t date_s = fields.number("targetDeleteDate", 0, INT64_MAX).value_or(0);
  const auto tags = fields.tags("tags");
  SP_CHECK(fields.finish());
  SP_TRY(const map::Volume* const row, snapshot ? context.snapshot(id) : context.volume(id));
  const map::Seen seen = map::seen_of(context.map(), row->id);
  const std::string shown = shown_name(context.map(), *row);
  const bool same = name == shown && tags == row->tags &&
                    static_cast<int64_t>(date_s) == std::max<int64_t>(seen.delete_at_s, 0);
  if (same || SP_PLANTED_BUG(api_ignores_what_was_seen)) return seen;
  return Error(Code::stale,
               fmt::format("'{}' has another name, other tags or another date; look again", shown));
}

Result<map::PurgeVolumes> read_purge(Context& context) {
  Fields fields(context.json());
  fields.require("volumes");
  const Value* const list = fields.find("volumes");
  if (list != nullptr &&
      (list->elements().empty() || list->elements().size() > seen_per_request_max))
    fields.fault(fmt::format("volumes must be a list of 1 to {} objects", seen_per_request_max));
  const map::Command plain = deletion_of(context, 0, fields.boolean("now").value_or(false));
  const Value* const buckets = fields.find("buckets");
  if (buckets != nullptr && buckets->members().size() > buckets_per_request_max)
    fields.fault(fmt::format("buckets: at most {}", buckets_per_request_max));
  SP_CHECK(fields.finish());
  map::PurgeVolumes purge;
  if (const auto* const trash = plain.get_if<map::TrashVolume>())
    purge = {{}, false, trash->deleted_ms, trash->due_ms};
  if (buckets != nullptr) {
    Fields versions(*buckets);
    for (const auto& [name, value] : buckets->members())
      purge.premise.buckets[name] = versions.number(name, 0, INT64_MAX).value_or(0);
    SP_CHECK(versions.finish());
  }
  std::set<VolumeId> named;
  for (const Value& element : list->elements()) {
    SP_TRY(const map::Seen seen, read_seen(context, element));
    if (!named.insert(seen.volume).second)
      return Error(Code::invalid, "a volume or snapshot is named twice; name it once");
    purge.premise.volumes.push_back(seen);
  }
  SP_CHECK(map::check_premise(context.map(), purge.premise));
  return purge;
}

// In turn, so that the map has the changes that this service has made.
void propose_purge(const ContextPtr& context, const std::shared_ptr<map::PurgeVolumes>& purge) {
  context->in_turn([context, purge] {
    const map::Map& map = context->map();
    if (const Status holds = map::check_premise(map, purge->premise); !holds.ok())
      return context->fail_command(holds.error());
    auto& left = purge->premise.volumes;
    const bool all = agrees_on_premises(map);
    const map::Command command = all ? map::Command(*purge) : map::DeleteVolume{left.back().volume};
    std::vector<std::string> names;
    do {
      names.push_back(shown_name(map, map.volumes.at(left.back().volume)));
      left.pop_back();
    } while (all && !left.empty());
    context->command(command, [context, purge, names](uint64_t index) {
      for (const std::string& name : names) say_deleted(*context, name, !purge->for_good);
      if (!purge->premise.volumes.empty()) return propose_purge(context, purge);
      context->confirm(index, [context] { context->reply_ok(); });
    });
  });
}

// Waits, as VolumeDelete does, for those from `index` on that are in use or move.
void purge_when_free(const ContextPtr& context, const std::shared_ptr<map::PurgeVolumes>& purge,
                     size_t index) {
  const map::Map& map = context->map();
  const auto& volumes = purge->premise.volumes;
  for (; index < volumes.size(); ++index) {
    const VolumeId id = volumes[index].volume;
    if (user_of(map, id) == nullptr && !map.moves.contains(id)) continue;
    return when_detached(context, id, [=] {
      when_at_rest(context, id, [=] { purge_when_free(context, purge, index + 1); });
    });
  }
  propose_purge(context, purge);
}

Result<map::RedateSnapshot> read_redate(Context& context) {
  Fields fields(context.json());
  fields.require("seen");
  fields.require("targetDeleteDate");
  const Value* const element = fields.find("seen");
  const auto date_s =
      static_cast<int64_t>(fields.number("targetDeleteDate", 0, delete_date_s_max).value_or(0));
  if (date_s != 0 && date_s * 1000 <= context.time_ms())
    fields.fault("targetDeleteDate is over: SpPurge deletes at once");
  SP_CHECK(fields.finish());
  SP_TRY(const map::Seen seen, read_seen(context, *element));
  if (!seen.snapshot) return Error(Code::invalid, "only a snapshot has a date; name one");
  if (context.expires(seen.volume))
    return Error(Code::refused, "the snapshot is being deleted: its time has come");
  return map::RedateSnapshot{seen, date_s};
}

void volumes_purge(const ContextPtr& context) {
  auto purge = read_purge(*context);
  if (!purge.ok()) return context->fail(purge.error());
  purge_when_free(context, std::make_shared<map::PurgeVolumes>(std::move(purge).value()), 0);
}

void snapshot_redate(const ContextPtr& context) {
  context->in_turn([context] {
    const auto redate = read_redate(*context);
    if (!redate.ok()) return context->fail(redate.error());
    const VolumeId id = redate->seen.volume;
    context->command(agrees_on_premises(context->map())
                         ? map::Command(*redate)
                         : map::UpdateSnapshot{id, redate->delete_at_s},
                     [context, kept = context->keep(id)](uint64_t) { context->reply_ok(); });
  });
}

}  // namespace

CallRows premise_calls() {
  static constexpr Call rows[] = {
      {"POST", "SpPurge", volumes_purge, "Delete up to 1024 volumes and snapshots.",
       needs(Role::admin)},
      {"POST", "SpSnapshotRedate", snapshot_redate, "Set the deletion date of a snapshot.",
       needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
