#include "mgmt/system/departing.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/fields.h"
#include "backup/sites/home.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/planning/forms.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/requests/reassign.h"
#include "mgmt/requests/safeguard_log.h"
#include "mgmt/system/arrival_space.h"
#include "mgmt/system/departure_needs.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/machine.h"
#include "mgmt/system/move_guards.h"
#include "mgmt/system/passing.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

// Code::not_found: it was deleted while the request waited.
Result<map::Departure> wished_departure(const map::Map& map, const DepartureWish& wish,
                                        const std::string& tenant) {
  if (!map.volumes.contains(wish.volume) || !is_shown(map, wish.volume))
    return Error(Code::not_found, "the volume does not exist any more");
  SP_TRY(map::Departure departure, departure_for(map, wish.volume, wish.with_remains));
  SP_CHECK(check_in_no_plan(map, departure));
  const auto is_own = [&](VolumeId id) { return map.volumes.at(id).tenant == tenant; };
  if (!tenant.empty() && !std::ranges::all_of(departure.volumes, is_own))
    return Error(Code::refused,
                 "its virtual machine has a volume of another owner; ask an administrator");
  departure.to = wish.to;
  departure.template_name = wish.template_name;
  departure.pace = wish.pace;
  departure.keeps_protection = !wish.allows_weaker;
  // One cloud that uses both members gives each of its numbers to one machine.
  const care::Identity identity = care::identity_of(
      care::entity_from_tag(departure.entity), sites::row_of(map, map.volumes.at(wish.volume)));
  departure.keeps_machine = !wish.merges && !(wish.is_for_cloud && care::names_its_cloud(identity));
  return departure;
}

// Of these remains, those that an open departure takes along too. Only few can, and each look at
// one goes through all rows.
std::vector<VolumeId> moving_already(const map::Map& map, const map::Departure& wished) {
  const std::vector<VolumeId> remains = map::snapshots_along(map, wished);
  std::set<VolumeId> families;
  for (const VolumeId id : remains) families.insert(map::family_of(map, id));
  std::vector<VolumeId> moving;
  for (const auto& [id, row] : map.departures) {
    const bool is_related =
        (!row.entity.empty() && row.entity == wished.entity) ||
        (row.snapshot != 0 && families.contains(map::family_of(map, row.snapshot)));
    if (row.is_open() && is_related)
      std::ranges::set_intersection(remains, map::snapshots_along(map, row),
                                    std::back_inserter(moving));
  }
  return moving;
}

Status check_may_depart(const map::Map& map, const map::Manifest& manifest) {
  SP_CHECK(check_keys_of_nodes(map));
  SP_CHECK(check_not_offered(map, manifest));
  if (map::encode_value(manifest).size() > map::manifest_bytes_max)
    return Error(Code::refused,
                 fmt::format("{} volumes and snapshots are too many for one move; delete snapshots",
                             manifest.rows.size()));
  for (const map::MovedRow& row : manifest.rows) {
    const std::string name = shown_name(map, map.volumes.at(row.serial));
    if (const std::string why = map::obstacle_of(map, row.serial); !why.empty())
      return Error(Code::refused, fmt::format("'{}' {}", name, why));
    if (map.moves.contains(row.serial) || map::departure_of(map, row.serial) != nullptr)
      return Error(Code::refused, fmt::format("'{}' is being moved already; wait for that, or "
                                              "cancel it ('sp-volume move NAME --cancel')",
                                              name));
  }
  return {};
}

map::ReassignBeside detaching_others(const map::Map& map, const DepartureWish& wish) {
  map::Reassignment change{.volume = wish.volume};
  for (auto at = map.attachments.lower_bound({wish.volume, 0});
       at != map.attachments.end() && at->first.first == wish.volume; ++at) {
    if (map::system_client(map, at->second.client).home != wish.to &&
        at->second.device != map::mover_device)
      change.detach.push_back(at->second.client);
  }
  if (change.detach.empty() || wish.on_attached == "export") return {};
  map::ReassignBeside all{{change}, {}};
  if (wish.on_attached == "detachForce") all.forced.insert(wish.volume);
  return all;
}

Status check_not_attached(const map::Map& map, const DepartureWish& wish) {
  const map::ReassignBeside others = detaching_others(map, wish);
  if (others.volumes.empty() || wish.on_attached != "fail") return {};
  return error_named(names::in_use,
                     fmt::format("'{}' is attached at client {}: detach it, or ask for 'export'",
                                 shown_name(map, map.volumes.at(wish.volume)),
                                 others.volumes.front().detach.front()));
}

Task<Status> detach_others(Context& context, const DepartureWish& wish) {
  const map::ReassignBeside others = detaching_others(context.map(), wish);
  if (others.volumes.empty() || wish.on_attached == "fail") return Status();
  return reassign(context, others);
}

std::string departure_json(const map::Map& map, const PlannedDeparture& plan) {
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  json.key("volumes").begin_array();
  size_t snapshots = 0;
  for (const map::MovedRow& row : plan.manifest.rows) {
    if (row.is_snapshot)
      ++snapshots;
    else
      json.text(shown_name(row));
  }
  json.end_array().put_number("snapshots", snapshots).put_number("bytes", plan.bytes);
  if (map::moves_remains(plan.row)) {
    json.key("remains").begin_array();
    for (const map::MovedRow& row : plan.manifest.rows) json.text(shown_name(row));
    json.end_array();
  }
  return json.end_object().take();
}

BytesByTemplate without_images(BytesToMove bytes) {
  for (const auto& [image, count] : bytes.images) bytes.all[image.template_name] -= count;
  return bytes.all;
}

// A move that another management service has begun counts as if nothing were copied yet.
void count_inherited_moves(Core& core, const Usage& usage) {
  const map::Map& map = core.map();
  for (const auto& [id, row] : map.departures) {
    BytesByTemplate& left = core.shared<MoveProgress>().departures[id].bytes_left;
    if (!row.is_open() || !left.empty()) continue;
    const map::Manifest manifest = map::manifest_of(map, row, map::snapshots_along(map, row));
    left = without_images(bytes_to_move(map, row, manifest, usage));
  }
}

bool is_overtaken(const map::Map& map, const map::Departure& planned) {
  const auto is_taken = [&map](VolumeId id) {
    return !map.volumes.contains(id) || !is_shown(map, id) || map.moves.contains(id) ||
           map::departure_of(map, id) != nullptr;
  };
  return planned.snapshot != 0 ? is_taken(planned.snapshot)
                               : std::ranges::any_of(planned.volumes, is_taken);
}

Reply begin_new_departure(Context& context, DepartureWish wish) {
  Core& core = context.core();
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  SP_CO_TRY(const PlannedDeparture plan,
            plan_departure(core, wish, context.caller().tenant, usage));
  SP_CO_CHECK(check_not_attached(core.map(), wish));
  CheckStep::Answer answer;
  {
    SP_CO_TRY(const io::AtExit place, wait_for_members(context));
    SP_AWAIT_VALUE(const auto confirmed, confirm_departure(core, plan));
    if (!confirmed.ok()) co_return member_error(confirmed.error());
    answer = *confirmed;
  }
  // The map has changed meanwhile. A move that will be refused must not fence a host first.
  if (is_overtaken(core.map(), plan.row)) SP_AWAIT_RETURN(begin_departure(context, wish));
  SP_CO_CHECK(check_not_attached(core.map(), wish));
  const std::string warning = guards_text(core.map(), plan.row, answer);
  if (wish.is_dry_run) {
    if (!warning.empty()) context.note(warning);
    if (answer.refusal.empty()) context.count_as_change();
    co_return departure_json(core.map(), plan);
  }
  SP_AWAIT_CHECK(detach_others(context, wish));
  if (!answer.refusal.empty()) {
    SP_AWAIT_DONE(tell_safeguard(context, SafeguardEvent::stayed, warning));
    co_return context.ok();
  }
  SP_AWAIT_CHECK(context.propose(map::BeginDeparture{plan.row}));
  core.shared<MoveProgress>().departures[plan.row.id].bytes_left = plan.own_bytes;
  SP_AWAIT_DONE(tell_safeguard(context, SafeguardEvent::warned, warning));
  co_return departure_json(core.map(), plan);
}

// `unwanted`: a move that would take the volume away, or 0.
Reply detach_and_cancel(Context& context, DepartureWish wish, map::MoveId unwanted) {
  SP_AWAIT_CHECK(detach_others(context, wish));
  if (unwanted == 0) co_return context.ok();
  SP_AWAIT(const auto cancel, context.try_propose(map::CancelDeparture{unwanted}));
  // A driver would take objectDoesNotExist for a deleted volume.
  if (cancel.refusal && cancel.refusal->code() == Code::not_found)
    co_return context.explain(Error(Code::transient, "its move has just ended: try again"));
  if (cancel.refusal) co_return context.explain(*cancel.refusal);
  SP_AWAIT_CHECK(context.confirm(cancel.index));
  co_return context.ok();
}

bool is_among_moving_remains(const map::Map& map, VolumeId snapshot) {
  if (map.departures.empty() || !map.volumes.contains(snapshot)) return false;
  const auto wished = departure_for(map, snapshot, true);
  // It is refused if another move names a part of its recovery point.
  const std::string label(tag_of(map.volumes.at(snapshot), care::tag::entity));
  const map::Departure asked =
      wished.ok() ? *wished : map::Departure{.snapshot = snapshot, .entity = label};
  return std::ranges::count(moving_already(map, asked), snapshot) != 0;
}

std::string_view departure_phase_text(const map::Departure& row) {
  if (row.is_in_doubt) return "in doubt";
  if (row.phase == map::DeparturePhase::handed_over) return "switching";
  return row.phase == map::DeparturePhase::held ? "finishing" : "copying";
}

}  // namespace

Result<PlannedDeparture> plan_departure(Core& core, const DepartureWish& wish,
                                        const std::string& tenant, const Usage& usage) {
  const map::Map& map = core.map();
  PlannedDeparture plan;
  SP_TRY(plan.row, wished_departure(map, wish, tenant));
  plan.row.started_ms = core.time_ms();
  plan.manifest = map::manifest_of(map, plan.row, map::snapshots_along(map, plan.row));
  SP_CHECK(check_may_depart(map, plan.manifest));
  if (map::moves_remains(plan.row) && !moving_already(map, plan.row).empty())
    return Error(Code::refused, "another move has some snapshots of its volume; wait for that");
  if (!usage.missing.empty())
    return Error(Code::transient, "its size is not known now: " + usage.missing);
  BytesToMove bytes = bytes_to_move(map, plan.row, plan.manifest, usage);
  for (const auto& [name, count] : bytes.all) plan.bytes += count;
  plan.own_bytes = without_images(bytes);
  count_inherited_moves(core, usage);
  bytes.under_way = bytes_under_way(core, wish.to);
  bytes.is_new = true;
  if (!wish.is_dry_run) plan.row.id = core.host.random.number() | 1;
  // A cloud must be able to start a virtual machine in a member that has a disk down.
  plan.question =
      check_request(map, plan.row, plan.manifest, core.time_ms(), &bytes, !wish.is_for_cloud);
  plan.question.may_stay = wish.may_stay;
  return plan;
}

Task<Result<CheckStep::Answer>> confirm_departure(Core& core, PlannedDeparture plan) {
  const VolumeId volume = plan.row.volumes.empty() ? plan.row.snapshot : plan.row.volumes.front();
  const std::string id = "~" + global_id(core.map(), volume);
  SP_AWAIT(const auto answer, ask_peer(core, plan.row.to, std::move(plan.question)));
  // An outdated row that moves on would seem as new as the real one (system/outdated.cc).
  SP_AWAIT_VALUE(const ClusterId other, find_namesake(core, id));
  if (other == 0 || SP_PLANTED_BUG(departure_of_outdated_volume)) co_return answer;
  co_return Error(Code::transient,
                  fmt::format("'{}' may be the owner of {}: try again when it has answered",
                              member_name(core.map(), other), id));
}

Reply begin_departure(Context& context, DepartureWish wish) {
  const map::Map& map = context.map();
  wish.is_dry_run = context.is_dry_run();
  if (wish.with_remains && is_among_moving_remains(map, wish.volume))
    return R"({"ok":true,"isMoving":true})";
  const map::Departure* const running = map::departure_of(map, wish.volume);
  const bool stays = wish.to == map.cluster.id;
  const bool is_as_asked = stays || (running != nullptr && running->to == wish.to);
  // The caller still relies on the fence, as for the second volume of a machine that is moving.
  if (is_as_asked && (!context.careful() || (stays && wish.may_stay))) {
    if (!stays) SP_CHECK(check_not_attached(map, wish));
    return detach_and_cancel(context, wish, stays && running != nullptr ? running->id : 0);
  }
  if (stays)
    return Error(Code::refused, fmt::format("'{}' is in '{}' already",
                                            shown_name(map, map.volumes.at(wish.volume)),
                                            member_name(map, wish.to)));
  return begin_new_departure(context, std::move(wish));
}

Result<const map::SystemMember*> named_member(Context& context, const std::string& name) {
  const map::MemberList& list = context.map().system_members;
  const map::SystemMember* member = find_member(list, name);
  if (member == nullptr) member = find_member(list, "~" + name);
  if (member != nullptr && member->stays() && member->state == map::MemberState::active)
    return member;
  return Error(Code::invalid,
               fmt::format("the system has no active member '{}': see 'sp-system list'",
                           name.substr(0, 64)));
}

void put_departures(Json& json, Context& context) {
  const map::Map& map = context.map();
  for (const auto& [id, row] : map.departures) {
    if (row.phase == map::DeparturePhase::cancelled) continue;
    const DepartureProgress& news = context.core().shared<MoveProgress>().departures[id];
    std::set<VolumeId> needed = snapshots_needed(context.core(), row);
    for (const VolumeId serial : row.volumes.empty() ? std::vector{row.snapshot} : row.volumes) {
      const map::Volume& volume = map.volumes.at(serial);
      json.begin_object()
          .put("volume", shown_name(map, volume))
          .put("globalId", global_id(map, serial));
      json.put("templateName", map::template_at_destination(map, row, serial))
          .put("parentName", "");
      json.put("phase", departure_phase_text(row)).put_number("size", volume.size_bytes);
      const auto position = news.positions.find(serial);
      const uint64_t copied = position == news.positions.end() ? 0 : position->second;
      json.put_number("copied", row.base.empty() && row.is_open() ? copied : volume.size_bytes);
      json.put_number("startedAt", static_cast<uint64_t>(row.started_ms / 1000));
      json.put("waitsFor", news.waits_for).put("to", member_name(map, row.to));
      json.key("needs").begin_array();
      for (const VolumeId snapshot : std::exchange(needed, {})) json.text(global_id(map, snapshot));
      json.end_array().end_object();
    }
  }
}

}  // namespace sp::mgmt
