// Calls that move volumes to the disks of another template, or off the snapshots that they stand
// on, while they are in use (map/move.h).
#include <fmt/format.h>

#include "api/calls/lists.h"
#include "api/calls/volumes.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/planning/forecast.h"
#include "mgmt/planning/policy.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/moving.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/move_progress.h"

namespace sp::mgmt {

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

Reply volumes_moving(Context& context, SpVolumesMoving) {
  Json json;
  json.begin_array();
  for (const auto& [id, move] : context.map().moves)
    put_move(json, context.map(), move, context.core().shared<MoveProgress>().waits_for(id));
  put_departures(json, context);
  return json.end_array().take();
}

// A repeated request changes nothing. Only a rebase copies a volume within its template.
Reply move_to_template(Context& context, const map::Volume& volume, const map::MoveVolume& move,
                       bool force) {
  const map::Map& map = context.map();
  if (destination_of(map, volume) != move.template_name ||
      map::departure_of(map, volume.id) != nullptr)
    return begin_move(context, move, force);
  if (volume.template_name == move.template_name) return context.ok();
  const map::Move& running = map.moves.at(volume.id);
  const bool is_same = running.pace == move.pace &&
                       (!force || map.volumes.at(running.copy).tags.contains(forced_move_tag));
  if (is_same) return context.ok();
  return begin_move(context, move, force);
}

// Whether the volume is in this member, or on its way there. An empty `template_name` fits any.
bool is_bound_for(const map::Map& map, const map::Volume& volume, ClusterId member,
                  const std::string& template_name, const map::Limits& pace) {
  const map::Departure* const running = map::departure_of(map, volume.id);
  if (running != nullptr &&
      (running->phase == map::DeparturePhase::cancelled || running->pace != pace))
    return false;
  if ((running != nullptr ? running->to : map.cluster.id) != member) return false;
  return template_name.empty() ||
         template_name == (running != nullptr
                               ? map::template_at_destination(map, *running, volume.id)
                               : destination_of(map, volume));
}

Reply volume_move(Context& context, SpVolumeMove request, Fields& faults) {
  map::MoveVolume move{.pace = request.pace.on({}), .started_ms = context.time_ms()};
  if (!faults.has("to"))
    move.template_name = wanted_template(faults, context.map(), request.placement, nullptr, "");
  // A caller whose destination is null by mistake must not get a move within this member.
  for (const auto& [key, value] : faults.object().members())
    if (key == "to" && value.is_null()) faults.fault("to is not a member of this request");
  SP_CHECK(faults.finish());
  SP_TRY(const map::Volume* const volume, context.volume(request.volume));
  move.volume = volume->id;
  if (!request.to) return move_to_template(context, *volume, move, request.force);
  SP_TRY(const map::SystemMember* const member, named_member(context, *request.to));
  if (is_bound_for(context.map(), *volume, member->id, request.placement.template_name, move.pace))
    return context.ok();
  return begin_departure(context, {.volume = volume->id,
                                   .to = member->id,
                                   .template_name = request.placement.template_name,
                                   .pace = move.pace,
                                   .allows_weaker = request.options.allow_weaker,
                                   .merges = request.options.merge});
}

Reply volume_move_cancel(Context& context, SpVolumeMoveCancel request) {
  auto found = context.snapshot(request.volume);
  if (!found.ok() || map::departure_of(context.map(), (*found)->id) == nullptr) {
    SP_CHECK(check_no_members(context));
    found = context.volume(request.volume);
  }
  SP_TRY(const map::Volume* const volume, found);
  if (const map::Departure* const departure = map::departure_of(context.map(), volume->id))
    return context.commit_and_confirm(map::CancelDeparture{departure->id});
  return context.commit_and_confirm(map::CancelMove{volume->id});
}

Reply volume_rebase(Context& context, VolumeRebase request) {
  SP_TRY(const map::Volume* const volume, context.volume(request.volume));
  map::MoveVolume move{.volume = volume->id,
                       .template_name = volume->template_name,
                       .pace = request.pace.on({}),
                       .started_ms = context.time_ms()};
  if (!request.parent.empty()) {
    SP_TRY(const map::Volume* const parent, context.snapshot(request.parent));
    move.parent = parent->id;
  }
  // A command that was killed while it waited is repeated.
  const auto running = context.map().moves.find(volume->id);
  if (running != context.map().moves.end() && running->second.parent == move.parent &&
      running->second.pace == move.pace && !request.force &&
      destination_of(context.map(), *volume) == volume->template_name)
    return context.ok();
  return begin_move(context, move, request.force);
}

Reply volume_layers(Context& context) {
  SP_TRY(const map::Volume* const row, volume_or_snapshot(context, context.argument(0)));
  return encode(map::chain_of(context.map(), map::layer_of(context.map(), row->id)));
}

}  // namespace

CallRows move_calls() {
  return {
      volumes_moving,
      volume_move,
      volume_move_cancel,
      volume_rebase,
      {{"GET", "SpLayers/{name}", "List the layers of a volume or snapshot.", needs(Role::viewer)},
       volume_layers}};
}

}  // namespace sp::mgmt
