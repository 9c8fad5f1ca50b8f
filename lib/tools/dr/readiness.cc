#include "tools/dr/readiness.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/times.h"

namespace sp::dr {

namespace {

std::vector<Cover> covers_sent(const care::Estate& estate, const Ledger& ledger) {
  std::vector<Cover> covers;
  for (const Member& member : live_members(estate, ledger)) {
    Cover& cover = covers.emplace_back(Cover{care::shown_entity(estate, member.entity)});
    for (const care::Point* const point : care::all_points(estate, member.entity))
      if (!cover.time_s && !point->earlier && point->is_at(ledger.peer()))
        cover.time_s = point->time_s;
  }
  for (const std::string& selector : unmet_selectors(estate, ledger)) covers.push_back({selector});
  return covers;
}

}  // namespace

bool runs_here(const Ledger& ledger) {
  return ledger.owns() && ledger.work.term == ledger.term.number;
}

std::vector<Cover> covers_of(const care::Estate& estate, const Ledger& ledger) {
  std::vector<Cover> covers;
  if (runs_here(ledger)) {
    covers = covers_sent(estate, ledger);
  } else {
    const Choice choice = choose(estate, ledger);
    for (const Member& member : choice.members)
      covers.push_back({member.entity, member.point->time_s, member.point->may_lack_data()});
    for (const std::string& what : choice.missing) covers.push_back({what});
  }
  if (covers.empty()) covers.push_back({ledger.plan.selectors.begin()->first});
  return covers;
}

std::vector<std::string> point_problems(const care::Estate& estate, const Ledger& ledger,
                                        int64_t now_s) {
  std::vector<std::string> problems;
  const std::string& standby = runs_here(ledger) ? ledger.peer() : ledger.work.here;
  for (const Cover& cover : covers_of(estate, ledger)) {
    if (!cover.time_s)
      problems.push_back(fmt::format("{} has no complete point at {}", cover.entity, standby));
    else if (cover.may_lack_data)
      problems.push_back(fmt::format(
          "the newest point of {} at {} may lack blocks, because its template has lost data",
          cover.entity, standby));
    else if (now_s - *cover.time_s > ledger.plan.objective_s)
      problems.push_back(fmt::format("the newest point of {} at {} is {} old", cover.entity,
                                     standby, care::age_text(now_s - *cover.time_s)));
  }
  if (!runs_here(ledger))
    for (const std::string& entity : choose(estate, ledger).split)
      problems.push_back(split_text(entity));
  return problems;
}

std::vector<std::string> policy_problems(const care::Estate& estate, const Ledger& ledger,
                                         const Members& members) {
  std::set<std::string> problems;
  for (const Member& member : members) {
    const std::string& name = member.alive != nullptr ? member.alive->policy : member.point->policy;
    const care::Policy* const policy = estate.config.find(name);
    if (member.alive != nullptr && !member.alive->problem.empty())
      problems.insert(member.entity + ": " + member.alive->problem);
    else if (policy == nullptr || std::ranges::count(policy->remotes, ledger.peer()) == 0)
      problems.insert(
          fmt::format("no policy '{}' sends points from here to {}: 'sp-vcctl config edit'", name,
                      ledger.peer()));
  }
  return {problems.begin(), problems.end()};
}

std::vector<std::string> risks_of(const care::Estate& estate, const Ledger& ledger, int64_t now_s) {
  const bool stands_by = !ledger.owns() && ledger.work.phase == Phase::standby;
  if (!stands_by && !(ledger.owns() && ledger.is_at(Phase::running))) return {};
  std::vector<std::string> risks = point_problems(estate, ledger, now_s);
  const Members members = stands_by ? choose(estate, ledger).members : live_members(estate, ledger);
  for (std::string& unclear : ambiguities(ledger, members)) risks.push_back(std::move(unclear));
  if (stands_by)
    for (std::string& obstacle : obstacles(estate, ledger, members))
      risks.push_back("a fail-over would be refused: " + std::move(obstacle));
  return risks;
}

}  // namespace sp::dr
