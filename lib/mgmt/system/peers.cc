#include "mgmt/system/peers.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/errors.h"
#include "api/fields.h"
#include "mgmt/system/keeper.h"

namespace sp::mgmt {

namespace {

constexpr int64_t job_recovered_after_ms = 10'000;  // longer than a member may be silent

Result<Value> value_of_answer(const map::SystemMember& member, const MemberAnswer& answer) {
  if (answer.outcome != MemberAnswer::Outcome::answered)
    return Error(Code::unreachable, unreachable_text(member, answer.text));
  auto body = parse_json(answer.text, limits::api_answer_bytes_max);
  if (!body.ok()) return malformed_step();
  if (answer.status == 200) return body->take("data");
  const Value& error = (*body)["error"];
  const std::string name = error["name"].text_or_empty();
  const ErrorKind* const kind = error_kind(name);
  // Only a step may say that something does not exist.
  const bool is_known = kind != nullptr && name != names::no_such_call && name != names::not_member;
  return Error(is_known ? kind->code : Code::failed,
               fmt::format("in cluster '{}': {}", member.name, error["descr"].text_or_empty()));
}

Task<Result<Value>> ask_self(Core& core, std::string name, std::string json) {
  if (!core.active())
    co_return Error(Code::transient, "this management service is not the active one");
  SP_CO_TRY(const Value question, parse_json(json, limits::api_answer_bytes_max));
  SP_AWAIT(const std::string answer, run_step(core, core.map().cluster.id, name, question));
  co_return parse_json(answer, limits::api_answer_bytes_max);
}

Task<Result<Value>> ask_other(Core& core, ClusterId to, std::string name, std::string json,
                              Courier::Kind kind) {
  const map::Map& map = core.map();
  const auto found = map.system_members.find(to);
  if (!core.options.access.links || found == map.system_members.end() || !found->second.stays())
    co_return Error(Code::unreachable,
                    fmt::format("cluster '{}' is no member", member_name(map, to)));
  const map::SystemMember member = found->second;
  auto& system = core.shared<SystemKeeper>();
  Courier& courier = system.courier();
  if (courier.is_unreachable(member))
    co_return Error(Code::unreachable, unreachable_text(member, courier.trouble_of(member)));
  Request request =
      system.request_for(member, "POST", fmt::format("{}/{}", step_call, name), std::move(json));
  SP_AWAIT_VALUE(const MemberAnswer answer, courier.send(member, std::move(request), kind));
  co_return value_of_answer(member, answer);
}

}  // namespace

bool PackedCommand::from_text(const std::string& text) {
  std::vector<std::byte> bytes(text.size() / 2);
  auto decoded = from_hex(text, bytes) ? map::decode(bytes) : std::nullopt;
  if (decoded) value = std::move(*decoded);
  return decoded.has_value();
}

bool HexNumber::from_text(const std::string& text) {
  const auto number = read_hex(Value(text));
  value = number.value_or(0);
  return number.has_value();
}

Step::Reply run_step(Core& core, ClusterId from, std::string_view name, const Value& json) {
  for (const Step& step : core.shared<StepRows>())
    if (step.name == name) return step.run(core, from, json);
  return Error(Code::refused, "this member does not know that step; upgrade it");
}

Task<Result<Value>> send_step(Core& core, ClusterId to, std::string name, std::string json,
                              bool is_periodic) {
  const auto kind = is_periodic ? Courier::Kind::periodic : Courier::Kind::single;
  auto answer = to == core.map().cluster.id ? ask_self(core, name, std::move(json))
                                            : ask_other(core, to, name, std::move(json), kind);
  if (answer.is_done()) SP_AWAIT_DONE(io::next_turn(core.host.reactor));
  co_await answer;
  co_return answer.take();
}

bool is_silent(Core& core, ClusterId member) {
  const auto found = core.map().system_members.find(member);
  return found != core.map().system_members.end() &&
         core.shared<SystemKeeper>().courier().is_unreachable(found->second);
}

std::vector<ClusterId> active_peers(const map::Map& map) {
  std::vector<ClusterId> ids;
  for (const auto* const peer : map::peers_of(map.system_members, map.cluster.id))
    if (peer->state == map::MemberState::active) ids.push_back(peer->id);
  return ids;
}

std::string unreachable_text(const map::SystemMember& member, const std::string& reason) {
  if (member.state == map::MemberState::joining)
    return fmt::format(
        "cluster '{0}' has not joined yet ({1}). Run 'sp-system join' there, or withdraw its "
        "invitation with 'sp-system leave {0}'",
        member.name, reason);
  return fmt::format("cluster '{}' is unreachable ({})", member.name, reason);
}

Result<std::vector<bool>> flags_in(const Value& answer, size_t count) {
  if (answer.elements().size() != count) return malformed_step();
  std::vector<bool> flags;
  for (const Value& element : answer.elements()) {
    if (element.boolean() == nullptr) return malformed_step();
    flags.push_back(*element.boolean());
  }
  return flags;
}

Task<Status> run_for_each(Job& job, std::vector<uint64_t> (*keys)(const map::Map&),
                          Task<Status> (*work)(Job&, uint64_t key)) {
  // A host of a member that has just joined must not wait for the next interval.
  io::Wakeup members_changed(job.core().host.reactor);
  const io::AtExit following = job.core().follow([&](const std::vector<map::Change>& changes) {
    if (std::ranges::count(changes, map::Table::system_member, &map::Change::table) != 0)
      members_changed.signal();
  });
  std::map<uint64_t, Task<>> tasks;
  while (true) {
    const std::vector<uint64_t> listed = keys(job.map());
    const std::set<uint64_t> wanted(listed.begin(), listed.end());
    std::erase_if(tasks, [&](const auto& entry) { return !wanted.contains(entry.first); });
    for (const uint64_t key : wanted)
      if (!tasks[key].is_pending() && job.core().active())
        tasks[key] = report_error(job, work(job, key));
    report_if_recovered(job);
    SP_AWAIT_DONE(members_changed.wait(job.spec().interval));
  }
}

Task<> report_error(Job& job, Task<Status> task) {
  co_await task;
  if (!task.value().ok()) job.report(task.value());
}

void report_if_recovered(Job& job) {
  const Job::Failure& last = job.last_failure();
  if (last.since && std::abs(job.core().time_ms() - last.time_ms) > job_recovered_after_ms)
    job.report({});
}

bool is_in_system(Core& core) {
  return core.options.access.links && !core.map().system_members.empty();
}

Task<bool> ask_state_copies(Core& core, uint64_t index) {
  SP_AWAIT_VALUE(const Result<Reports> reports, core.reports());
  if (!reports.ok()) co_return false;
  size_t reporting = 0, newer = 0, older = 0;
  for (const member::ServiceReport& service : *reports) {
    for (const wire::DiskNews& disk : service.report.news.disks) {
      if (!core.map().disk_serves(disk.disk)) continue;
      ++reporting;
      if (disk.state_index != 0) ++(disk.state_index > index ? newer : older);
    }
  }
  co_return reporting > 0 && newer >= older;
}

}  // namespace sp::mgmt
