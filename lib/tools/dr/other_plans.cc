#include "tools/dr/other_plans.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/dr/readiness.h"

namespace sp::dr {

namespace {

std::vector<Ledger> other_ledgers(const care::Tags& pairs, const Ledger& ledger) {
  std::vector<Ledger> others;
  for (const std::string& name : sites::plans_in(pairs))
    if (auto other = sites::ledger_of(pairs, name); other.ok() && name != ledger.plan.name)
      others.push_back(std::move(other).value());
  return others;
}

// The other plan finds its volumes by their names without this plan's prefix.
bool would_select(const Ledger& other, const Member& member) {
  const auto selectors = selectors_of(other.plan, member.entity, member.point->snapshots);
  return std::ranges::any_of(selectors,
                             [](const std::string& one) { return !one.starts_with("volume:"); });
}

}  // namespace

std::vector<std::string> shared_members(const care::Tags& pairs, const Ledger& ledger,
                                        const Members& members, bool only_brought) {
  std::vector<std::string> found;
  for (const Ledger& other : other_ledgers(pairs, ledger)) {
    if (!runs_here(other)) continue;
    const auto was_brought = [&](const care::Row& volume) { return is_of_term(volume, other); };
    for (const Member& member : members)
      if (group_of(other.plan, member.entity, member.alive->volumes) &&
          (!only_brought || std::ranges::any_of(member.alive->volumes, was_brought)))
        found.push_back(fmt::format("{} is in plan {} as well", member.entity, other.plan.name));
  }
  return found;
}

std::vector<std::string> clashes_to_come(const care::Estate& estate, const care::Tags& pairs,
                                         const Ledger& ledger, const Members& members) {
  std::vector<std::string> found;
  for (const Ledger& other : other_ledgers(pairs, ledger)) {
    std::set<std::string> machines, names;
    if (!runs_here(other)) {
      for (const Member& member : choose(estate, other).members) {
        machines.insert(care::full_name(care::identity_of(*member.point)));
        for (const care::Row& snapshot : member.point->disks())
          names.insert(name_here(other, snapshot));
      }
    }
    for (const Member& member : members) {
      if (machines.contains(care::full_name(care::identity_of(*member.point))))
        found.push_back(fmt::format(
            "plan {} has a machine {} too, and only one can come up here: change the tags of one",
            other.plan.name, member.entity));
      else if (would_select(other, member))
        found.push_back(fmt::format("plan {} would select {} here too: use other tags in one plan",
                                    other.plan.name, care::shown_entity(estate, member.entity)));
      for (const care::Row& snapshot : member.point->disks())
        if (const std::string name = name_here(ledger, snapshot);
            !name.empty() && names.contains(name))
          found.push_back(fmt::format("plan {} needs the name {} too: give one plan a 'prefix'",
                                      other.plan.name, name));
    }
  }
  return found;
}

}  // namespace sp::dr
