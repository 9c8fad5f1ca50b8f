// The destination's part in a move (map/arrival.h). It only answers; the source drives the move.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/set_rules.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/forms.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/system/arrival_space.h"
#include "mgmt/system/machine.h"
#include "mgmt/system/move_guards.h"
#include "mgmt/system/publisher.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::mgmt {

namespace {

constexpr int64_t clocks_apart_max_ms = 60'000;  // dates of deletion go along
constexpr auto cut_poll = std::chrono::milliseconds(5);

Status check_moved_rows(Core& core, map::MoveId id, const map::Manifest& manifest) {
  const map::Map& map = core.map();
  std::map<std::string, map::TenantUsage> added;
  for (const map::MovedRow& row : manifest.rows) {
    if (!map.templates.contains(row.template_name))
      return Error(Code::refused, fmt::format("there is no template '{}'; create it, or name "
                                              "another with --template",
                                              row.template_name));
    const map::Volume* const holder = core.names.find(map, row.name);
    if (holder != nullptr && map::has_departed(map, *holder))
      return Error(Code::transient,
                   fmt::format("'{}' has just left this member; try again soon", row.name));
    if (holder != nullptr && (id == 0 || holder->transit != id))
      return Error(Code::exists,
                   fmt::format("the name '{}' is in use; rename one of the two", row.name));
    if (row.tenant.empty()) continue;
    const auto tenant = map.tenants.find(row.tenant);
    if (tenant != map.tenants.end() && !map::may_use_template(tenant->second, row.template_name))
      return Error(Code::refused, fmt::format("tenant '{}' may not use template '{}'", row.tenant,
                                              row.template_name));
    map::TenantUsage& usage = added[row.tenant];
    if (!row.is_snapshot) {
      ++usage.volumes;
      usage.bytes += row.size_bytes;
    } else if (map::needs_quota(map, {.tags = row.tags})) {
      ++usage.snapshots;
    }
  }
  const auto is_described = [&](VolumeId own) {
    return map.volumes.contains(own) && map.volumes.at(own).moves != 0;
  };
  const auto arrival = map.arrivals.find(id);
  const bool is_reserved = arrival != map.arrivals.end() &&
                           (std::ranges::any_of(arrival->second.copies, is_described) ||
                            std::ranges::any_of(arrival->second.snapshots, is_described));
  // What PrepareArrival has reserved counts as used already.
  for (const auto& [name, usage] : added)
    SP_CHECK(map::check_quota_for(map, name, is_reserved ? map::TenantUsage() : usage));
  return {};
}

Status check_arrival(Core& core, const CheckStep& step) {
  if (std::abs(step.now_ms - core.time_ms()) > clocks_apart_max_ms)
    return Error(Code::refused, "its clock differs by more than a minute; set the clocks");
  SP_CHECK(check_keys_of_nodes(core.map()));
  SP_CHECK(check_moved_rows(core, step.move.value, step.manifest.value));
  return check_same_care(core.map(), step);
}

// PrepareArrival checks this too, but then writes are held already.
Status check_disks_serve(const map::Map& map, const map::Manifest& manifest) {
  std::set<GroupId> groups;
  for (const map::MovedRow& row : manifest.rows)
    groups.insert(map.templates.at(row.template_name).group);
  for (const auto& [id, set] : map.sets) {
    if (groups.contains(id.group) && !map::may_decide(set, map.groups.at(id.group).min_copies))
      return Error(Code::transient, "a disk set has too few copies just now, or is changing");
  }
  for (const GroupId group : groups) {
    if (!map::can_read_all(map, group))
      return Error(Code::transient, "coded data cannot be read just now");
  }
  return {};
}

// The id of the move, if a source may ask for this command; else 0.
map::MoveId move_of_command(const map::Command& command, ClusterId from) {
  if (const auto* c = command.get_if<map::ExpectArrival>()) return c->from == from ? c->id : 0;
  if (const auto* c = command.get_if<map::EndArrival>()) return c->from == from ? c->id : 0;
  if (const auto* c = command.get_if<map::FindImages>()) return c->id;
  if (const auto* c = command.get_if<map::BeginCopy>()) return c->id;
  if (const auto* c = command.get_if<map::EndCopy>()) return c->id;
  if (const auto* c = command.get_if<map::PrepareArrival>()) return c->id;
  if (const auto* c = command.get_if<map::Arrive>()) return c->id;
  return 0;
}

const map::Arrival* find_arrival(const map::Map& map, map::MoveId id) {
  const auto row = map.arrivals.find(id);
  return row == map.arrivals.end() ? nullptr : &row->second;
}

Step::Reply answer_check(Core& core, ClusterId from, CheckStep step) {
  CheckStep::Answer answer;
  // The source learns in its next step that the move has ended here.
  if (const map::Arrival* const row = find_arrival(core.map(), step.move.value);
      row != nullptr && row->phase != map::ArrivalPhase::expected)
    co_return encode(answer);
  SP_CO_CHECK(check_arrival(core, step));
  const auto warnings = check_guards(core.map(), step, member_name(core.map(), from));
  if (!warnings.ok()) {
    if (!step.may_stay) co_return warnings.error();
    answer.refusal = warnings.error().message();
    co_return encode(answer);
  }
  answer.warnings = *warnings;
  if (step.bytes)
    SP_AWAIT_CHECK(reserve_space(core, step));
  else
    SP_CO_CHECK(check_disks_serve(core.map(), step.manifest.value));
  answer.has_guards = true;
  auto& up = answer.up.emplace();
  for (const map::MovedAttachment& moved : step.manifest.value.attachments) {
    const ClientId number = map::number_of(core.map(), moved.client);
    up.emplace_back(number != 0 && is_up(core.map(), number));
  }
  co_return encode(answer);
}

// The beacons close each cut in a few seconds. Fails for the move of another source.
Task<Status> await_closed_cuts(Core& core, ClusterId from, map::MoveId id) {
  const auto in_cut = [&core](VolumeId copy) { return map::in_open_cut(core.map(), copy); };
  while (true) {
    const map::Arrival* const row = find_arrival(core.map(), id);
    if (row != nullptr && row->from != from) co_return malformed_step();
    if (row == nullptr || std::ranges::none_of(row->copies, in_cut) || !core.active()) co_return {};
    SP_AWAIT_DONE(core.delay(cut_poll));
  }
}

// sp-system(7) lists the steps.
void log_arrival_step(Core& core, ClusterId source, map::MoveId id, const map::Command& agreed) {
  Log& log = core.host.log;
  const std::string move = hex_text(id), from = member_name(core.map(), source);
  if (agreed.is<map::ExpectArrival>())
    log.debug("a move is expected", {{"step", 1}, {"move", move}, {"from", from}});
  if (agreed.is<map::PrepareArrival>())
    log.debug("a move is prepared", {{"step", 5}, {"move", move}, {"from", from}});
  if (agreed.is<map::Arrive>())
    log.info("a move has arrived", {{"step", 8}, {"move", move}, {"from", from}});
}

// Only for the planted bug.
Task<> arrive_unasked(Core& core, map::PrepareArrival prepared) {
  SP_AWAIT_DONE(core.delay(std::chrono::seconds(10)));
  SP_AWAIT_DONE(io::best_effort(core.propose(map::Arrive{prepared.id, prepared.manifest})));
}

// The source frees its data only when others find the volumes here, also after a rebuild.
Task<bool> is_arrival_settled(Core& core, map::MoveId id, std::vector<map::DirectoryKey> keys) {
  const map::Arrival* const row = find_arrival(core.map(), id);
  const uint64_t index = row != nullptr ? row->ended_index : 0;
  SP_AWAIT_VALUE(const bool is_listed, core.shared<Publisher>().when_listed(std::move(keys)));
  if (!is_listed) SP_PROBE(system_arrival_not_listed);
  if (!is_listed && !SP_PLANTED_BUG(departure_ends_unlisted)) co_return false;
  SP_AWAIT_RETURN(ask_state_copies(core, index));
}

MoveStep::Answer describe_arrival(const map::Map& map, map::MoveId id, bool is_settled) {
  map::Arrival row = map.arrivals.contains(id) ? map.arrivals.at(id) : map::Arrival();
  for (VolumeId& snapshot : row.snapshots) {
    if (!map.volumes.contains(snapshot)) snapshot = 0;
  }
  std::vector<uint32_t> generations;
  for (const VolumeId copy : row.copies) {
    const auto first = map.attachments.lower_bound({copy, 0});
    const bool is_attached = first != map.attachments.end() && first->second.volume == copy;
    generations.push_back(is_attached ? first->second.generation : 0);
  }
  return {{std::move(row)}, {std::move(generations)}, is_settled};
}

Step::Reply answer_move(Core& core, ClusterId from, MoveStep step) {
  const map::MoveId id = step.move.value;
  const auto is_allowed = [from, id](const PackedCommand& command) {
    return command.value.author() == nullptr && move_of_command(command.value, from) == id;
  };
  if (id == 0 || !std::ranges::all_of(step.commands, is_allowed)) co_return malformed_step();
  for (const PackedCommand& packed : step.commands) {
    const map::Command& command = packed.value;
    SP_AWAIT_CHECK(await_closed_cuts(core, from, id));
    if (SP_PLANTED_BUG(arrival_after_timeout) && command.is<map::PrepareArrival>())
      core.tasks.add(arrive_unasked(core, *command.get_if<map::PrepareArrival>()));
    SP_AWAIT(const uint64_t index, core.propose(command));
    log_arrival_step(core, from, id, command);
    // Each earlier writer must be fenced before this one writes.
    if (command.is<map::BeginCopy>())
      SP_AWAIT_CHECK(core.confirm(index, limits::api_confirm_timeout));
  }
  SP_AWAIT_CHECK(await_closed_cuts(core, from, id));
  bool is_settled = false;
  if (step.keys) {
    SP_AWAIT_VALUE(is_settled, is_arrival_settled(core, id, std::move(step.keys->value)));
  }
  co_return encode(describe_arrival(core.map(), id, is_settled));
}

}  // namespace

void CheckStep::fields(Schema& v) {
  v("move", move);
  v("manifest", manifest);
  v("now", now_ms);
  v("care", care);
  v("templates", templates);
  v("encrypts", encrypts);
  v("protection", protection);
  v("keepsMachine", keeps_machine);
  v("generations", generations);
  v("leniency", leniency, as::optional);
  v("mayStay", may_stay, as::optional);
  v("bytes", bytes);
  v("images", images);
  v("underWay", under_way);
  v("newBytes", new_bytes);
}

void CheckStep::Answer::fields(Schema& v) {
  v("guards", has_guards, as::optional);
  v("up", up);
  v("warnings", warnings, as::optional);
  v("refusal", refusal, as::optional);
  v.check(!up || std::ranges::all_of(*up, &Value::boolean), "up: expected booleans");
}

bool CheckStep::Answer::is_up(size_t attachment) const {
  return up && attachment < up->size() && *(*up)[attachment].boolean();
}

void MoveStep::fields(Schema& v) {
  v("move", move);
  v("commands", commands);
  v("keys", keys);
}

void MoveStep::Answer::fields(Schema& v) {
  v("arrival", arrival);
  v("generations", generations);
  v("settled", is_settled);
  v.check(map::is_sound(arrival.value) && generations.value.size() == arrival.value.copies.size(),
          "arrival: its lists do not match");
}

StepRows arrival_steps() { return {answer_check, answer_move}; }

}  // namespace sp::mgmt
