// Calls that export volumes, end that, and give exports to other services.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/calls/targets.h"
#include "api/findings.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/planning/export_spread.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/settings.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

// A host that has just logged out is still in the newest report.
constexpr auto sessions_end_within = std::chrono::seconds(2);
// A service tells the cluster of a portal that it has failed to open for two seconds.
constexpr auto troubles_judged_within = std::chrono::seconds(5);

// Yields the keys of the exports, and spells the hosts as the map does. Each occurs once.
Result<std::vector<VolumeId>> resolve_exports(Context& context, ExportAccess& wish) {
  std::vector<VolumeId> keys;
  for (const std::string& name : wish.volumes) {
    SP_TRY(const VolumeId key, export_key_named(context, name));
    if (!holds_export(context.map(), context.caller(), key))
      return Error(Code::refused, fmt::format("'{}' is an image: create a volume from it", name));
    if (std::ranges::count(keys, key) == 0) keys.push_back(key);
  }
  for (const std::string& name : std::exchange(wish.hosts, {})) {
    const map::TargetHost* const host = find_host(context.map(), name);
    if (host == nullptr || !sees_target_host(context.map(), context.caller(), *host))
      return Error(Code::not_found,
                   fmt::format("host '{}' is not known; 'sp-target add-host' makes it known",
                               name.substr(0, map::target_name_bytes_max)));
    if (std::ranges::count(wish.hosts, host->name) == 0) wish.hosts.push_back(host->name);
  }
  return keys;
}

std::string quoted_volume(const map::Map& map, VolumeId volume) {
  return fmt::format("'{}'", exported_name(map, volume));
}

Result<std::string> only_group(const map::Map& map, const std::vector<std::string>& hosts) {
  std::vector<std::string> fitting;
  for (const auto& [name, group] : map.target_groups)
    if (hosts.empty() || map::protocol_of_host(hosts.front()) == group.protocol)
      fitting.push_back(name);
  if (fitting.size() == 1) return fitting.front();
  if (fitting.empty())
    return Error(Code::not_found,
                 fmt::format("there is no target group{}; 'sp-target add-group' makes one",
                             hosts.empty() ? "" : " that speaks the protocol of this host"));
  return Error(Code::invalid, "name the group that is to serve it: " + some_of(fitting));
}

Decision decide_export(const map::Map& map, const SpTargetExport& wish, VolumeId volume) {
  map::PutExport put{volume, wish.group, wish.hosts};
  if (wish.all_hosts) put.open = true;
  put.read_only = wish.read_only;
  put.physical_block_bytes = wish.physical_block_bytes;
  put.force = wish.force;
  const auto found = map.exports.find(volume);
  const map::Export* const row = found == map.exports.end() ? nullptr : &found->second;
  if (!put.group && (row == nullptr || row->group.empty())) {
    SP_TRY(put.group, only_group(map, wish.hosts));
  }
  if (wish.read_only == false && map::exports_snapshot(map, volume))
    return Error(Code::invalid, quoted_volume(map, volume) +
                                    " is a snapshot, which never changes; make a volume of it");
  const bool in_use = row != nullptr && (row->open || !row->hosts.empty());
  if (in_use && wish.read_only.value_or(row->read_only) != row->read_only && !wish.force)
    return Error(
        Code::refused,
        fmt::format("{} is exported {}, and that holds for all of its hosts; use force to "
                    "change it for them too",
                    quoted_volume(map, volume), row->read_only ? "read-only" : "for writing"));
  if (in_use && !wish.force &&
      wish.physical_block_bytes.value_or(row->physical_block_bytes) != row->physical_block_bytes)
    return Error(Code::refused,
                 fmt::format("{} is exported with physical blocks of {} bytes, and its hosts may "
                             "have laid out their data by that; use force to change it for them",
                             quoted_volume(map, volume), row->physical_block_bytes));
  return decided(put);
}

Status check_is_export(const map::Map& map, VolumeId volume) {
  if (map.exports.contains(volume)) return {};
  if (!map.shares.contains(volume) && map.export_marks.contains(volume))
    return Error(Code::refused,
                 fmt::format("{} is {}; run the command there", quoted_volume(map, volume),
                             exported_text(map, volume)));
  if (!map.shares.contains(volume))
    return Error(Code::not_found, quoted_volume(map, volume) + " is not exported");
  return Error(Code::refused, fmt::format("{} is {}; 'sp-share delete' ends that",
                                          quoted_volume(map, volume), exported_text(map, volume)));
}

Decision decide_unexport(const map::Map& map, const ExportAccess& wish, VolumeId volume) {
  SP_CHECK(check_is_export(map, volume));
  if (wish.hosts.empty() && !wish.all_hosts) return decided(map::DeleteExport{volume});
  map::PutExport put{.volume = volume, .remove_hosts = wish.hosts};
  if (wish.all_hosts) put.open = false;
  return decided(put);
}

// Whether the host of this session has the export now, and would not have it afterwards. An NVMe
// controller has all exports of its group that its host may use, once it has a queue for I/O.
bool session_would_lose(const map::Map& map, const ExportAccess& wish, const map::Export& row,
                        const wire::TargetSession& session) {
  const auto portal = map.portals.find(session.portal);
  const bool reaches = protocol_of_export(map, row) == map::Protocol::nvmf
                           ? portal != map.portals.end() && portal->second.group == row.group &&
                                 session.connections > 1
                           : session.volume == row.volume;
  if (!reaches) return false;
  const map::TargetHost* const host = find_host(map, session.host);
  const bool named = host != nullptr && std::ranges::binary_search(row.hosts, host->number);
  if (wish.hosts.empty() && !wish.all_hosts) return named || row.open;
  const bool stays =
      (row.open && !wish.all_hosts) || (named && std::ranges::count(wish.hosts, host->name) == 0);
  return (named || row.open) && !stays;
}

// Empty: nobody would, as far as the reports tell.
std::string who_would_lose(const map::Map& map, const ExportAccess& wish,
                           const std::vector<VolumeId>& volumes, const TargetReports& reports) {
  for (const VolumeId volume : volumes) {
    const auto row = map.exports.find(volume);
    if (row == map.exports.end()) continue;
    for (const auto& [service, report] : reports.all())
      for (const wire::TargetSession& session : report->news.target.sessions)
        if (session_would_lose(map, wish, row->second, session))
          return fmt::format(
              "{} is a disk of host '{}', which is connected from {}: disconnect it "
              "there, or use force when nothing there uses this disk",
              quoted_volume(map, volume), session.host, session.peer);
  }
  return "";
}

// What keeps hosts from using these exports, beside what their rows say.
void put_troubles(Json& json, const map::Map& map, const std::vector<VolumeId>& volumes,
                  const TargetReports& reports) {
  std::set<std::string> groups;
  for (const VolumeId volume : volumes)
    if (const auto row = map.exports.find(volume); row != map.exports.end())
      groups.insert(row->second.group);
  std::set<ClientId> services;
  for (const auto& [address, portal] : map.portals)
    if (groups.contains(portal.group)) services.insert(portal.holder);
  json.key("troubles").begin_array();
  for (const auto& [service, report] : reports.all())
    for (const wire::TargetTrouble& trouble : report->news.target.troubles)
      if (services.contains(service)) json.text(map::target_text(service) + ": " + trouble.text);
  json.end_array();
}

// `moves`: JSON, or empty.
std::string changed_exports_json(Context& context, std::vector<VolumeId> volumes,
                                 const Reports& all, const std::string& moves = "") {
  const map::Map& map = context.map();
  const TargetReports reports(map, all);
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  put_exports(json.key("exports"), map, volumes, reports);
  if (context.caller().is_confined()) volumes.clear();  // troubles may name any volume
  put_troubles(json, map, volumes, reports);
  if (!moves.empty()) json.key("moves").raw(moves);
  return json.end_object().take();
}

Reply apply_and_show_exports(Context& context, TargetChange change, std::string moves = "") {
  SP_AWAIT(const Reports all, apply_target_change(context, change));
  co_return changed_exports_json(context, change.volumes, all, moves);
}

// Without an instance: the owner if it is on that node, else the best one there.
Decision decide_move(const map::Map& map, VolumeId volume, NodeId node, uint8_t instance) {
  const auto row = map.exports.find(volume);
  const auto protocol = map.shares.contains(volume) ? std::optional(map::Protocol::nfs)
                        : row == map.exports.end()  ? std::nullopt
                                                    : protocol_of_export(map, row->second);
  if (node == 0 || !protocol) return decided(map::MoveExport{volume, 0});
  if (instance > map::targets_per_node_max(*protocol))
    return Error(Code::invalid, "a node has one service for NFS: name the node alone");
  if (instance != 0)
    return decided(map::MoveExport{volume, map::target_client(*protocol, node, instance)});
  if (service_of_client(map::owner_of(map, volume)).node == node) return is_so_already();
  for (const ClientId client : map::possible_owners(map, volume))
    if (service_of_client(client).node == node) return decided(map::MoveExport{volume, client});
  return decided(map::MoveExport{volume, map::target_client(*protocol, node)});
}

std::string export_moves_json(const map::Map& map, const std::vector<map::ExportMove>& moves) {
  Json json;
  json.begin_array();
  for (const map::ExportMove& move : moves) {
    json.begin_object().put("volume", exported_name(map, move.volume));
    json.put("protocol", map::name_of(*protocol_at(move.to)));
    json.put("from", service_words(move.from)).put("to", service_words(move.to)).end_object();
  }
  return json.end_array().take();
}

Decision decide_pins_bucket(const map::Map& map, VolumeId volume) {
  if (!map.exports.contains(volume) || map.buckets.contains(pins_bucket)) return is_so_already();
  return decided(map::CreateBucket{pins_bucket});
}

Decision decide_pins(const map::Map& map, Pairs changes) {
  const Pairs& pins = pairs_of(map, pins_bucket);
  if (std::ranges::includes(pins, changes)) return is_so_already();
  return decided(map::SetBucket{pins_bucket, std::nullopt, std::move(changes)});
}

Reply target_export(Context& context, SpTargetExport request) {
  TargetChange change;
  SP_CO_TRY(change.volumes, resolve_exports(context, request));
  for (const VolumeId key : change.volumes)
    change.steps.push_back(
        {[&request, key](Context& turn) { return decide_export(turn.map(), request, key); }});
  SP_AWAIT_RETURN(apply_and_show_exports(context, std::move(change)));
}

Reply target_unexport(Context& context, SpTargetUnexport request) {
  TargetChange change;
  SP_CO_TRY(change.volumes, resolve_exports(context, request));
  for (const VolumeId key : change.volumes) {
    SP_CO_CHECK(check_is_export(context.map(), key));
    change.steps.push_back(
        {[&request, key](Context& turn) { return decide_unexport(turn.map(), request, key); }});
  }
  SP_CO_CHECK(context.check_may_wait());
  std::string user;
  SP_AWAIT_CHECK(watch_targets(context, sessions_end_within, [&](const TargetReports& reports) {
    if (!request.force) user = who_would_lose(context.map(), request, change.volumes, reports);
    return user.empty();
  }));
  if (!user.empty()) co_return Error(Code::refused, user);
  SP_AWAIT_RETURN(apply_and_show_exports(context, std::move(change)));
}

// A service can try a portal only while it holds it, and an export brings the portals home. So the
// cluster may learn only after a move that hosts cannot follow, and then moves the export on.
// Yields the last trouble of the service, if it has lost the export by it.
Task<Result<std::optional<std::string>>> why_not_kept(Context& context, VolumeId key,
                                                      ClientId service, Reports& reports) {
  std::string trouble;
  const auto is_decided = [&](const TargetReports& now) {
    const auto report = now.all().find(service);
    if (report == now.all().end() || report->second->news.target.troubles.empty()) return true;
    trouble = report->second->news.target.troubles.front().text;
    return map::owner_of(context.map(), key) != service;
  };
  if (!is_decided(TargetReports(context.map(), reports))) {
    SP_AWAIT(reports, watch_targets(context, troubles_judged_within, is_decided));
  }
  if (trouble.empty() || map::owner_of(context.map(), key) == service)
    co_return std::optional<std::string>();
  co_return std::optional(trouble);
}

Reply target_move(Context& context, SpTargetMove request) {
  SP_CO_TRY(const VolumeId key, export_key_named(context, request.volume));
  ClientId chosen = 0;
  Pairs pin_before;
  const TargetStep step{[key, to = request.to](Context& turn) {
    return decide_move(turn.map(), key, to.node, to.instance);
  }};
  const TargetStep bucket{[&chosen, key](Context& turn) {
    chosen = map::owner_of(turn.map(), key);
    return decide_pins_bucket(turn.map(), key);
  }};
  const TargetStep pin{[&pin_before, key](Context& turn) {
    const Pairs wanted = pin_to_owner(turn.map(), key);
    const Pairs& pins = pairs_of(turn.map(), pins_bucket);
    for (const auto& [name, text] : wanted)
      pin_before[name] = pins.contains(name) ? pins.at(name) : "";
    return decide_pins(turn.map(), wanted);
  }};
  const TargetChange change{{step, bucket, pin}, {key}};
  SP_AWAIT(Reports reports, apply_target_change(context, change));
  SP_AWAIT(const std::optional<std::string> why, why_not_kept(context, key, chosen, reports));
  if (!why) co_return changed_exports_json(context, change.volumes, reports);
  const TargetStep unpin{
      [&pin_before](Context& turn) { return decide_pins(turn.map(), pin_before); }};
  const TargetChange undo{{unpin}, {key}};
  SP_AWAIT_CHECK(apply_target_change(context, undo));
  co_return Error(Code::refused,
                  fmt::format("'{}' cannot move to {}: {}; 'sp-target exports' shows where it is",
                              request.volume, map::target_text(chosen), *why));
}

Reply target_balance_plan(Context& context) {
  return export_moves_json(context.map(), map::balance_exports(context.map()));
}

// What has gone elsewhere since the plan was made stays there.
Reply target_balance(Context& context) {
  SP_CHECK(check_no_members(context));
  const std::vector<map::ExportMove> moves = map::balance_exports(context.map());
  TargetChange change;
  change.steps.push_back(
      {[](Context& turn) { return decide_pins(turn.map(), pins_to_delete(turn.map(), true)); }});
  for (const map::ExportMove& move : moves) {
    change.volumes.push_back(move.volume);
    change.steps.push_back({[move](Context& turn) {
      return map::owner_of(turn.map(), move.volume) == move.from
                 ? decided(map::MoveExport{move.volume, move.to})
                 : is_so_already();
    }});
  }
  return apply_and_show_exports(context, std::move(change),
                                export_moves_json(context.map(), moves));
}

}  // namespace

CallRows target_export_calls() {
  return {{{"GET", "SpTargetBalance",
            "List the moves that would spread the exports and shares evenly over the services.",
            needs(Role::viewer)},
           target_balance_plan},
          {{"POST", "SpTargetBalance", "Carry out the moves that GET SpTargetBalance lists.",
            needs(Role::operator_)},
           target_balance},
          target_export,
          target_unexport,
          target_move};
}

}  // namespace sp::mgmt
