// Calls that move volumes to the disks of another template, or off the snapshots that they stand
// on, while they are in use (map/move.h).
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/calls.h"
#include "mgmt/moving.h"
#include "mgmt/policy.h"
#include "mgmt/space_check.h"
#include "mgmt/system/departing.h"

namespace sp::api {

namespace {

std::string_view phase_text(map::MovePhase phase) {
  switch (phase) {
    case map::MovePhase::copying:
    case map::MovePhase::settling: return "copying";
    case map::MovePhase::held: return "finishing";
    case map::MovePhase::switched: return "switching";
  }
  SP_UNREACHABLE();
}

void put_move(Json& json, const map::Map& map, const map::Move& move, const std::string& waits) {
  const map::Volume& volume = map.volumes.at(move.volume);
  const auto copy = map.volumes.find(move.copy);
  const std::string& target =
      copy == map.volumes.end() ? volume.template_name : copy->second.template_name;
  const auto snapshot = map.volumes.find(move.parent);
  json.begin_object().put("volume", shown_name(map, volume));
  json.put("globalId", global_id(map, volume.id)).put("templateName", target);
  json.put("parentName", snapshot == map.volumes.end() ? "" : shown_name(map, snapshot->second));
  json.put("phase", phase_text(move.phase)).put_number("size", volume.size_bytes);
  // Of the first pass, which is the long one.
  const bool again = move.snapshot != move.parent || move.phase == map::MovePhase::switched;
  json.put_number("copied", again ? volume.size_bytes : move.position);
  json.put_number("startedAt", static_cast<uint64_t>(move.started_ms / 1000));
  json.put("waitsFor", waits).end_object();
}

// The volume that the path names, with what the request says of it; null: the request has failed.
const map::Volume* named_volume(Context& context, Fields& fields) {
  if (const Status status = fields.finish(); !status.ok())
    return context.fail(status.error()), nullptr;
  const auto found = context.volume(context.argument(0));
  if (found.ok()) return *found;
  context.fail(found.error());
  return nullptr;
}

void volumes_moving(const ContextPtr& context) {
  Json json;
  json.begin_array();
  for (const auto& [id, move] : context->map().moves)
    put_move(json, context->map(), move, context->move_waits_for(id));
  put_departures(json, *context);
  context->reply(json.end_array().take());
}

void move_to_member(const ContextPtr& context) {
  Fields fields(context->json());
  const std::string to = fields.text("to").value_or("");
  DepartureWish wish{.template_name = fields.name("template", NameKind::template_).value_or(""),
                     .pace = LimitsWish(fields).on({}),
                     .is_dry_run = fields.boolean("dryRun").value_or(false),
                     .allows_weaker = fields.boolean("allowWeaker").value_or(false),
                     .merges = fields.boolean("merge").value_or(false)};
  const map::Volume* const volume = named_volume(*context, fields);
  const map::SystemMember* const member = volume != nullptr ? named_member(*context, to) : nullptr;
  if (member == nullptr) return;
  wish.volume = volume->id;
  wish.to = member->id;
  begin_departure(context, wish);
}

void volume_move(const ContextPtr& context) {
  if (!context->json()["to"].is_null()) return move_to_member(context);
  Fields fields(context->json());
  map::MoveVolume move{.started_ms = context->time_ms()};
  if (const auto* row = choose_template(fields, context->map(), Policy(fields)))
    move.template_name = row->name;
  move.pace = LimitsWish(fields).on({});
  const bool force = read_force(fields);
  const map::Volume* const volume = named_volume(*context, fields);
  if (volume == nullptr) return;
  move.volume = volume->id;
  begin_move(context, move, force);
}

void volume_move_cancel(const ContextPtr& context) {
  Fields fields(context->json());
  const auto snapshot = context->snapshot(context->argument(0));
  const bool is_departing =
      snapshot.ok() && map::departure_of(context->map(), (*snapshot)->id) != nullptr;
  const map::Volume* const volume = is_departing ? *snapshot : named_volume(*context, fields);
  if (volume == nullptr) return;
  if (const map::Departure* const departure = map::departure_of(context->map(), volume->id))
    return context->command_and_confirm(map::CancelDeparture{departure->id});
  context->command_and_confirm(map::CancelMove{volume->id});
}

// Without a name: on nothing.
void volume_rebase(const ContextPtr& context) {
  Fields fields(context->json());
  const std::string parent = fields.text("parentName").value_or("");
  map::MoveVolume move{.started_ms = context->time_ms()};
  move.pace = LimitsWish(fields).on({});
  const bool force = read_force(fields);
  const map::Volume* const volume = named_volume(*context, fields);
  if (volume == nullptr) return;
  move.volume = volume->id;
  move.template_name = volume->template_name;
  if (!parent.empty()) {
    const auto snapshot = context->snapshot(parent);
    if (!snapshot.ok()) return context->fail(snapshot.error());
    move.parent = (*snapshot)->id;
  }
  begin_move(context, move, force);
}

}  // namespace

CallRows move_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpVolumesMoving", volumes_moving, "List the moves in progress.",
       needs(Role::viewer)},
      {"POST", "SpVolumeMove/{volume}", volume_move,
       "Move a volume to another template, or to another member.", needs(Role::volumes)},
      {"POST", "SpVolumeMoveCancel/{volume}", volume_move_cancel, "Cancel a move.",
       needs(Role::volumes)},
      {"POST", "VolumeRebase/{volume}", volume_rebase,
       "Move a volume so that it is based on another snapshot, or on none.", needs(Role::volumes)},
  };
  return rows;
}

}  // namespace sp::api
