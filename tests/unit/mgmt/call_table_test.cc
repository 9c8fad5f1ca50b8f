// What must hold for the declarations of all calls, steps and jobs.
#include <doctest/doctest.h>

#include <sstream>

#include "mgmt/service/dispatch.h"
#include "mgmt/service/registry.h"
#include "source_tree.h"

namespace sp::mgmt::test::call_table {
namespace {

bool has_any(std::string_view text, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [text](auto part) { return text.find(part) != text.npos; });
}

bool may_name_volume(std::string_view call, const MemberInfo& member) {
  if (!member.type.ends_with("text") && !member.type.ends_with("value")) return false;
  if (member.key == "name" || member.key == "rename")
    return has_any(call, {"Volume", "Snapshot"}) && !has_any(call, {"Template"});
  return !member.key.starts_with("max") &&
         has_any(member.key, {"volume", "Volume", "snapshot", "Snapshot", "parent", "baseOn",
                              "image", "globalId", "remoteId"});
}

std::vector<MemberInfo> with_nested(const std::vector<MemberInfo>& members) {
  std::vector<MemberInfo> all = members;
  for (const MemberInfo& member : members)
    for (const MemberInfo& nested : with_nested(member.members)) all.push_back(nested);
  return all;
}

TEST_CASE("each member that may name a volume or snapshot says how it routes its call") {
  for (const Call& call : calls())
    for (const MemberInfo& member : with_nested(call.members))
      if (may_name_volume(call.name(), member))
        CHECK_MESSAGE(member.rule.has(as::subject | as::source | as::new_name | as::local),
                      call.path, ": ", member.key, " needs a routing mark of api/schema.h");
}

TEST_CASE("each call has a rule and a summary, and declares the arguments of its path") {
  for (const Call& call : calls()) {
    CAPTURE(call.path);
    CHECK(call.rule.least_role.has_value());
    CHECK(call.summary.ends_with('.'));
    // A plain row declares nothing.
    if (!call.members.empty())
      CHECK(std::ranges::count(call.members, std::string_view(), &MemberInfo::key) ==
            std::ranges::count(call.path, '{'));
  }
}

TEST_CASE("each member of each call is in a sample request") {
  std::ifstream file(sp::test::source_tree() / "tests/unit/mgmt/answers.samples");
  std::map<const Call*, std::string> bodies;
  for (std::string line; std::getline(file, line);) {
    std::string verb, method, path;
    std::istringstream(line) >> verb >> method >> path;
    bodies[call_of({method, std::string(path_prefix) + path})] += line;
  }
  for (const Call& call : calls())
    for (const MemberInfo& member : with_nested(call.members))
      if (!member.key.empty() && !has_any(bodies[&call], {'"' + std::string(member.key) + "\":"}))
        FAIL_CHECK("answers.samples lacks ", member.key, " of ", call.path);
}

TEST_CASE("no two calls, steps or jobs have the same name") {
  for (const Call& call : calls()) {
    const Request request{std::string(call.method), std::string(path_prefix).append(call.path)};
    CHECK_MESSAGE(call_of(request) == &call, call.path);
  }
  std::set<std::string_view> steps, jobs;
  for (const StepRows& rows : registered_steps())
    for (const auto& step : rows) CHECK_MESSAGE(steps.insert(step.name).second, step.name);
  for (const JobSpec& job : registered_jobs())
    CHECK_MESSAGE(jobs.insert(job.name).second, job.name);
  CHECK_FALSE(steps.empty());
  CHECK_FALSE(jobs.empty());
}

TEST_CASE("a request for a volume named Waiter is not taken for a wait") {
  const auto waits = [](const std::string& method, const std::string& path) {
    const Call* const call = call_of({method, std::string(path_prefix) + path});
    REQUIRE(call != nullptr);
    return call->has(waits_for_clients);
  };
  CHECK_FALSE(waits("POST", "VolumeDelete/Waiter"));
  CHECK_FALSE(waits("GET", "Volume/VolumesReassignWait"));
  CHECK_FALSE(waits("POST", "RemoteCommand/Waiter/VolumesReassign"));
  CHECK(waits("POST", "VolumesReassignWait"));
  CHECK(waits("POST", "MultiCluster/VolumesReassignWait"));
  CHECK(waits("GET", "RemoteCommand/b/ClientConfigWait/2"));
}

}  // namespace
}  // namespace sp::mgmt::test::call_table
