// Makes the moves of mgmt/planning/export_spread.h, one at a time, in groups whose services have
// been stable for a while. A service that takes over from this one begins that wait again.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/reach.h"
#include "mgmt/planning/export_spread.h"
#include "mgmt/requests/job.h"

namespace sp::mgmt {

namespace {

constexpr io::Duration spread_calm_min = std::chrono::minutes(5);
constexpr io::Duration spread_look_pause = std::chrono::seconds(5);
// Below the 8 seconds that ESXi gives a heartbeat.
constexpr io::Duration spread_serves_within = std::chrono::seconds(5);
constexpr io::Duration spread_report_pause = std::chrono::milliseconds(250);
constexpr io::Duration spread_avoids_for = std::chrono::hours(1);

// For how long the portals of each group and their services have not changed.
class GroupCalm {
 public:
  void follow(const map::Map& map, io::Instant now) {
    std::map<std::string, Seen> groups;
    for (const auto& [address, portal] : map.portals) {
      const auto home = map.services.find(service_of_client(portal.home));
      const bool is_up = portal.home != 0 && home != map.services.end() && home->second.up;
      groups[portal.group].state +=
          fmt::format("{} {} {} {};", address, portal.holder, is_up ? home->second.start_id : 0,
                      map::hosts_reach(map, portal.home, portal));
    }
    for (auto& [name, seen] : groups) {
      const auto before = groups_.find(name);
      const bool is_same = before != groups_.end() && before->second.state == seen.state;
      seen.since = is_same ? before->second.since : now;
    }
    groups_ = std::move(groups);
  }
  void begin_again(io::Instant now) {
    for (auto& [name, seen] : groups_) seen.since = now;
  }
  std::vector<std::string> calm_groups(io::Instant now) const {
    std::vector<std::string> names;
    for (const auto& [name, seen] : groups_)
      if (now - seen.since >= spread_calm_min) names.push_back(name);
    return names;
  }

 private:
  struct Seen {
    std::string state;
    io::Instant since;
  };
  std::map<std::string, Seen> groups_;
};

struct Spreading {
  GroupCalm calm;
  std::map<ClientId, io::Instant> avoided_until;
  std::optional<map::ExportMove> planned;  // at the last look
};

std::optional<map::ExportMove> due_export_move(Core& core, const Spreading& state,
                                               const Reports& all) {
  if (!core.active() || !may_spread_exports(core.map(), core.time_ms())) return std::nullopt;
  std::set<ClientId> avoided;
  for (const auto& [service, until] : state.avoided_until)
    if (core.now() < until) avoided.insert(service);
  const TargetReports reports(core.map(), all);
  for (const std::string& group : state.calm.calm_groups(core.now()))
    if (const auto move = next_export_move(core.map(), group, reports, avoided)) return move;
  return std::nullopt;
}

// Two looks must find the same move, because an administrator's move gets its pin a moment later.
Task<Result<std::optional<map::ExportMove>>> move_export_if_due(Core& core, Spreading& state) {
  SP_AWAIT(const Reports reports, core.reports());
  SP_AWAIT_VALUE(const auto turn, core.turn.acquire());
  const std::optional<map::ExportMove> move = due_export_move(core, state, reports);
  const std::optional<map::ExportMove> before = std::exchange(state.planned, move);
  if (!move || !before || before->volume != move->volume || before->from != move->from ||
      before->to != move->to)
    co_return std::optional<map::ExportMove>();
  state.planned.reset();
  const map::MoveExport command{move->volume, move->to};
  SP_AWAIT_CHECK(core.propose(command));
  core.host.log.info("an export is moved, to spread the exports",
                     {{"volume", exported_name(core.map(), move->volume)},
                      {"from", map::target_text(move->from)},
                      {"to", map::target_text(move->to)}});
  co_return move;
}

// Hosts wait until the new owner serves the export. If it does not, the old one gets it back.
Task<Status> see_move_through(Core& core, Spreading& state, map::ExportMove move) {
  const auto is_there = [&] { return map::owner_of(core.map(), move.volume) == move.to; };
  for (const io::Instant deadline = core.now() + spread_serves_within; core.now() < deadline;) {
    SP_AWAIT_DONE(core.delay(spread_report_pause));
    SP_AWAIT_VALUE(const Result<Reports> reports, core.reports());
    if (!is_there()) co_return {};
    if (reports.ok() && TargetReports(core.map(), *reports).serves(move.to, move.volume))
      co_return {};
  }
  state.avoided_until[move.to] = core.now() + spread_avoids_for;
  const std::string what = fmt::format("{} did not begin to serve '{}'", map::target_text(move.to),
                                       exported_name(core.map(), move.volume));
  SP_AWAIT_VALUE(const auto turn, core.turn.acquire());
  const map::MoveExport back{move.volume, move.from};
  if (core.active() && is_there()) SP_AWAIT_CHECK(core.propose(back));
  co_return Error(Code::timed_out, what + ", so the export was moved back; see the service's log");
}

Task<Status> look_at_exports(Core& core, Spreading& state) {
  if (!core.active() || !may_spread_exports(core.map(), core.time_ms()))
    state.calm.begin_again(core.now());
  if (!core.active()) co_return {};
  if (Pairs ended = pins_to_delete(core.map(), false); !ended.empty()) {
    const map::SetBucket command{pins_bucket, core.map().buckets.at(pins_bucket).version,
                                 std::move(ended)};
    SP_AWAIT_CHECK(core.propose(command));
  }
  if (state.calm.calm_groups(core.now()).empty()) {
    state.planned.reset();
    co_return {};
  }
  SP_AWAIT(const std::optional<map::ExportMove> move, move_export_if_due(core, state));
  if (move) SP_AWAIT_CHECK(see_move_through(core, state, *move));
  co_return {};
}

Task<Status> spread_exports(Job& job) {
  Core& core = job.core();
  Spreading state;
  const auto following = core.follow([&](const std::vector<map::Change>& changes) {
    const auto matters = [](const map::Change& change) {
      return change.table == map::Table::service || change.table == map::Table::portal;
    };
    if (changes.empty() || std::ranges::any_of(changes, matters))
      state.calm.follow(core.map(), core.now());
  });
  while (true) {
    state.calm.follow(core.map(), core.now());
    SP_AWAIT_DONE(core.delay(spread_look_pause));
    SP_AWAIT_VALUE(const Status outcome, look_at_exports(core, state));
    job.report(outcome);
  }
}

bool has_exports_or_pins(Core& core) {
  return !core.map().exports.empty() || !pairs_of(core.map(), pins_bucket).empty();
}

}  // namespace

JobSpec export_spreading_job() {
  return {.name = "export-spreading", .run = spread_exports, .has_work = has_exports_or_pins};
}

}  // namespace sp::mgmt
