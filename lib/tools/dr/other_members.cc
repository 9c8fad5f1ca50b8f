#include "tools/dr/other_members.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "tools/dr/site.h"

namespace sp::dr {

namespace {

// This one is among them. Empty: the cluster is alone, or its management service is of 0.1.0.
std::vector<std::string> active_members(vcctl::Cluster& cluster) {
  std::vector<std::string> names;
  const auto system = cluster.get("SpSystem");
  if (!system.ok()) return names;
  for (const api::Value& member : (*system)["members"].elements())
    if (member["state"].text_or_empty() == "active")
      names.push_back(member["name"].text_or_empty());
  return names;
}

std::optional<api::Value> ask_member(vcctl::Cluster& cluster, const std::string& member,
                                     const std::string& call,
                                     const std::vector<std::string>& wanted = {}) {
  auto answer =
      cluster.get(fmt::format("RemoteCommand/{}/{}", api::path_part(member), call), wanted);
  if (answer.ok()) return std::move(answer).value();
  if (answer.error().code() != Code::not_found)
    warn(fmt::format("member '{}' was not checked: {}", member, answer.error().message()));
  return std::nullopt;
}

}  // namespace

Status check_no_member_has(vcctl::Cluster& cluster, const std::string& plan,
                           const std::string& here) {
  for (const std::string& member : active_members(cluster)) {
    const auto bucket = ask_member(cluster, member, fmt::format("KV/List/{}", sites::dr_bucket));
    if (!bucket) continue;
    care::Tags pairs;
    for (const auto& [key, value] : (*bucket)["pairs"].members())
      pairs.emplace(key, value.text_or_empty());
    // That member may be the other site of the plan.
    const auto theirs = sites::ledger_of(pairs, plan);
    if (theirs.ok() && theirs->work.here == here)
      return Error(Code::refused,
                   fmt::format("member '{}' has a plan {}: choose another name", member, plan));
  }
  return {};
}

Status check_none_is_split(vcctl::Cluster& cluster, const care::Estate& estate,
                           const Members& machines) {
  std::multimap<std::string, const care::Entity*> by_label;
  for (const Member& machine : machines)
    if (care::is_machine(machine.entity))
      by_label.emplace(machine.alive->identity.label, machine.alive);
  if (by_label.empty()) return {};
  for (const std::string& member : active_members(cluster)) {
    const auto volumes = ask_member(cluster, member, "VolumesList",
                                    {"name", "globalId", "tags", "tenant", "tenantGeneration"});
    if (!volumes) continue;
    for (const api::Value& value : volumes->elements()) {
      const care::Row row = care::row_of(value);
      const care::Identity identity =
          care::identity_of(care::entity_of(row, estate.config.groups), row);
      const auto [first, end] = by_label.equal_range(identity.label);
      const auto machine = std::find_if(first, end, [&](const auto& one) {
        return care::is_same(one.second->identity, identity);
      });
      if (machine == end ||
          std::ranges::count(machine->second->volumes, row.global_id, &care::Row::global_id) != 0)
        continue;
      return Error(Code::refused,
                   fmt::format("{} of {} is in member '{}', and would stay behind: move it here, "
                               "or give --partial",
                               care::shown_volume(row), machine->second->name, member));
    }
  }
  return {};
}

}  // namespace sp::dr
