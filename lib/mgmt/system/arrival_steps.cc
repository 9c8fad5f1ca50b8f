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
#include "mgmt/calls/nodes.h"
#include "mgmt/in_use.h"
#include "mgmt/system/arrival_space.h"
#include "mgmt/system/forms.h"
#include "mgmt/system/machine.h"
#include "mgmt/system/move_guards.h"
#include "mgmt/system/peers.h"
#include "mgmt/system/publisher.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::api {

namespace {

constexpr int64_t clocks_apart_max_ms = 60'000;  // dates of deletion go along
constexpr auto cut_poll = std::chrono::milliseconds(5);

Status check_moved_rows(Core& core, map::MoveId id, const map::Manifest& manifest) {
  const map::Map& map = core.member.map();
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

Status check_arrival(const PeerStep& step, const map::Manifest& manifest) {
  if (std::abs(step.json["now"].integer_or_zero() - step.core->time_ms()) > clocks_apart_max_ms)
    return Error(Code::refused, "its clock differs by more than a minute; set the clocks");
  SP_CHECK(check_keys_of_nodes(step.map()));
  SP_CHECK(
      check_moved_rows(*step.core, unpacked<map::MoveId>(step.json["move"]).value_or(0), manifest));
  SP_CHECK(check_guards(step.map(), manifest, step.json));
  return check_same_care(step.map(), manifest, step.json["care"].text_or_empty(),
                         step.json["templates"]);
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

class MoveStep : public std::enable_shared_from_this<MoveStep> {
 public:
  MoveStep(PeerStep step, map::MoveId id, std::vector<map::Command> commands)
      : step_(std::move(step)), id_(id), commands_(std::move(commands)) {}

  void next() {
    const map::Arrival* const row = arrival();
    if (row != nullptr && row->from != step_.from) return step_.done(malformed_step());
    const auto in_cut = [this](VolumeId id) { return map::in_open_cut(step_.map(), id); };
    // The beacons close each cut in a few seconds.
    if (row != nullptr && std::ranges::any_of(row->copies, in_cut) && step_.core->active())
      return step_.core->after(cut_poll, [self = shared_from_this()] { self->next(); });
    if (done_ == commands_.size()) return step_.json["keys"].is_null() ? reply(false) : settle();
    const map::Command& command = commands_[done_++];
    if (SP_PLANTED_BUG(arrival_after_timeout) && command.is<map::PrepareArrival>()) {
      const map::Arrive arrive{id_, command.get_if<map::PrepareArrival>()->manifest};
      step_.core->after(std::chrono::seconds(10), [core = step_.core, arrive] {
        core->member.command(arrive, [](const Result<uint64_t>&) {});
      });
    }
    step_.propose(command, [self = shared_from_this(),
                            fences = command.is<map::BeginCopy>()](uint64_t index) {
      self->log_agreed(self->commands_[self->done_ - 1]);
      fences ? self->confirm(index) : self->next();
    });
  }

 private:
  const map::Arrival* arrival() const {
    const auto row = step_.map().arrivals.find(id_);
    return row == step_.map().arrivals.end() ? nullptr : &row->second;
  }

  // sp-system(7) lists the steps.
  void log_agreed(const map::Command& command) const {
    Log& log = step_.core->host.log;
    const std::string move = hex_text(id_), from = member_name(step_.map(), step_.from);
    if (command.is<map::ExpectArrival>())
      log.debug("a move is expected", {{"step", 1}, {"move", move}, {"from", from}});
    if (command.is<map::PrepareArrival>())
      log.debug("a move is prepared", {{"step", 5}, {"move", move}, {"from", from}});
    if (command.is<map::Arrive>())
      log.info("a move has arrived", {{"step", 8}, {"move", move}, {"from", from}});
  }

  void confirm(uint64_t index) {
    step_.core->member.confirm(index, limits::api_confirm_timeout,
                               [self = shared_from_this()](const Status& status) {
                                 if (self->step_.core->closed) return;
                                 status.ok() ? self->next() : self->step_.done(status.error());
                               });
  }

  // The source frees its data only when others find the volumes here, also after a rebuild.
  void settle() {
    auto keys = unpacked<std::vector<map::DirectoryKey>>(step_.json["keys"]);
    if (!keys) return step_.done(malformed_step());
    const uint64_t index = arrival() != nullptr ? arrival()->ended_index : 0;
    step_.core->publisher->when_listed(std::move(*keys), [self = shared_from_this(),
                                                          index](bool is_listed) {
      if (!is_listed) SP_PROBE(system_arrival_not_listed);
      if (!is_listed && !SP_PLANTED_BUG(departure_ends_unlisted)) return self->reply(false);
      ask_state_copies(*self->step_.core, index, [self](bool is_kept) { self->reply(is_kept); });
    });
  }

  void reply(bool is_settled) const {
    const map::Map& map = step_.map();
    map::Arrival row = arrival() != nullptr ? *arrival() : map::Arrival();
    for (VolumeId& id : row.snapshots) {
      if (!map.volumes.contains(id)) id = 0;
    }
    std::vector<uint32_t> generations;
    for (const VolumeId copy : row.copies) {
      const auto first = map.attachments.lower_bound({copy, 0});
      const bool is_attached = first != map.attachments.end() && first->second.volume == copy;
      generations.push_back(is_attached ? first->second.generation : 0);
    }
    Json json;
    json.begin_object().put("arrival", packed(row)).put("generations", packed(generations));
    step_.done(json.put_boolean("settled", is_settled).end_object().take());
  }

  const PeerStep step_;
  const map::MoveId id_;
  const std::vector<map::Command> commands_;
  size_t done_ = 0;
};

}  // namespace

void answer_check(const PeerStep& step) {
  const auto manifest = unpacked<map::Manifest>(step.json["manifest"]);
  if (!manifest) return step.done(malformed_step());
  // The source learns in its next step that the move has ended here.
  const auto known = step.map().arrivals.find(unpacked<map::MoveId>(step.json["move"]).value_or(0));
  if (known != step.map().arrivals.end() && known->second.phase != map::ArrivalPhase::expected)
    return step.done(std::string("{}"));
  if (const Status status = check_arrival(step, *manifest); !status.ok())
    return step.done(status.error());
  const auto reply = [step, attachments = manifest->attachments] {
    Json json;
    json.begin_object().put_boolean("guards", true).key("up").begin_array();
    for (const map::MovedAttachment& moved : attachments) {
      const ClientId number = map::number_of(step.map(), moved.client);
      json.boolean(number != 0 && is_up(step.map(), number));
    }
    step.done(json.end_array().end_object().take());
  };
  if (!step.json["bytes"].is_null()) return reserve_space(step, reply);
  const Status status = check_disks_serve(step.map(), *manifest);
  status.ok() ? reply() : step.done(status.error());
}

void answer_move(const PeerStep& step) {
  const auto id = unpacked<map::MoveId>(step.json["move"]);
  if (id.value_or(0) == 0) return step.done(malformed_step());
  std::vector<map::Command> commands;
  for (const Value& text : step.json["commands"].elements()) {
    const auto bytes = unpacked_bytes(text);
    auto command = bytes ? map::decode(*bytes) : std::nullopt;
    if (!command || command->author() != nullptr || move_of_command(*command, step.from) != id)
      return step.done(malformed_step());
    commands.push_back(std::move(*command));
  }
  std::make_shared<MoveStep>(step, id.value_or(0), std::move(commands))->next();
}

}  // namespace sp::api
