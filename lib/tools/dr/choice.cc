#include "tools/dr/choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/fields.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/times.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::dr {

namespace {

// 0: no plan has brought its volumes up.
uint64_t term_of(const care::Point& point, const std::string& plan) {
  uint64_t term = 0;
  for (const care::Row& row : point.snapshots)
    if (const auto number = parse_number(row.tag(care::tag::term), INT64_MAX);
        number.ok() && row.tag(care::tag::plan) == plan)
      term = std::max(term, *number);
  return term;
}

bool has_left_by_plan(const care::Series& series, const Ledger& ledger) {
  return std::ranges::any_of(series, [&](const care::Point& point) {
    return point.snapshots[0].tag(care::tag::retired) == ledger.plan.name;
  });
}

// Away from home a machine of this cluster may have the name of one of the plan. It belongs to the
// plan if the plan has brought it up here, or has moved it away from here.
bool may_come_up(const care::Point& point, bool has_left, const Ledger& ledger) {
  const bool ours =
      point.site.empty() && (ledger.is_home() || has_left || term_of(point, ledger.plan.name) != 0);
  return (ours || point.site == ledger.peer()) && point.whole() &&
         !point.has_tag(care::tag::fetched) && point.snapshots[0].delete_at_s == 0;
}

void put_in_order(Members& members) { std::ranges::stable_sort(members, {}, &Member::group); }

std::map<std::string, const care::Point*> newest_points(const care::Estate& estate,
                                                        const Ledger& ledger,
                                                        const std::string& until) {
  const auto rank = [&](const care::Point& point) {
    const bool blind = SP_PLANTED_BUG(dr_takes_last_arrival);
    return std::pair(blind ? 0 : term_of(point, ledger.plan.name), point.serial);
  };
  std::map<std::string, std::vector<const care::Point*>> usable;
  for (const auto& [id, series] : estate.points) {
    const bool has_left = has_left_by_plan(series, ledger);
    for (const care::Point& point : series)
      if (may_come_up(point, has_left, ledger) &&
          (until.empty() || care::time_text(point.time_s) <= until))
        usable[id.entity].push_back(&point);
  }
  // A machine that was made under the name of a deleted one has none of that one's terms.
  std::map<std::string, const care::Point*> newest;
  for (const auto& [entity, points] : usable) {
    const care::Point*& best = newest[entity];
    for (const care::MachinePoints& machine : care::machines_among(points)) {
      const care::Point* const own = *std::ranges::max_element(
          machine.points, {}, [&](const care::Point* point) { return rank(*point); });
      if (best == nullptr || own->time_s > best->time_s) best = own;
    }
  }
  return newest;
}

// Of a copy: the id of the cluster that has taken it.
std::string_view taken_in(const care::Point& point) {
  const std::string_view origin = point.snapshots[0].tag(care::tag::origin);
  return origin.substr(0, origin.find('.'));
}

// Each member of a system takes points of its part of a machine, in the same slots.
bool is_split(const care::Estate& estate, const care::Point& chosen) {
  const care::VolumeSet volumes = care::volumes_of(chosen);
  std::set<std::string_view> slots;
  for (const care::Point* const point : care::all_points(estate, chosen.entity))
    if (point->site == chosen.site && volumes.overlaps(care::volumes_of(*point)))
      slots.insert(point->slot);
  for (auto at = estate.points.lower_bound({chosen.entity, chosen.site});
       at != estate.points.end() && at->first.entity == chosen.entity; ++at) {
    const care::Point& last = at->second.front();
    if (last.site == chosen.site && taken_in(last) != taken_in(chosen) &&
        !volumes.overlaps(care::volumes_of(last)) && slots.contains(last.slot) &&
        !last.has_tag(care::tag::gone))
      return true;
  }
  return false;
}

// What the owner runs; nothing: it has not said.
std::optional<std::set<std::string>> running_there(const care::Estate& estate,
                                                   const Ledger& ledger) {
  Members members;
  if (ledger.owns() && ledger.is_at(Phase::running)) {
    members = live_members(estate, ledger);
  } else {
    // Between the halves of a switch, the last points say what has run.
    const int64_t begun = ledger.owns() ? ledger.work.term : ledger.heard.work_term;
    if (begun == ledger.term.number) return ledger.heard.members;
    members = points_tagged(estate, ledger, care::tag::last, ledger.term.mark);
    if (members.empty() || std::cmp_less(members.size(), ledger.term.points))
      return ledger.heard.members;
  }
  std::set<std::string> entities;
  for (const Member& member : members) entities.insert(member.entity);
  return entities;
}

}  // namespace

Members live_members(const care::Estate& estate, const Ledger& ledger) {
  Members members;
  for (const auto& [name, entity] : estate.entities)
    if (const auto group = group_of(ledger.plan, name, entity.volumes))
      members.push_back({name, *group, &entity});
  put_in_order(members);
  return members;
}

std::set<std::string> unmet_selectors(const care::Estate& estate, const Ledger& ledger) {
  std::set<std::string> unmet;
  for (const auto& [selector, group] : ledger.plan.selectors)
    if (!selector.starts_with("tag:")) unmet.insert(selector);
  for (const auto& [name, entity] : estate.entities)
    for (const std::string& met : selectors_of(ledger.plan, name, entity.volumes)) unmet.erase(met);
  return unmet;
}

bool is_of_term(const care::Row& volume, const Ledger& ledger) {
  return volume.tag(care::tag::plan) == ledger.plan.name &&
         volume.tag(care::tag::term) == std::to_string(ledger.term.number);
}

Choice choose(const care::Estate& estate, const Ledger& ledger, const std::string& until,
              bool with_gone) {
  const auto running = running_there(estate, ledger);
  std::set<std::string> missing = running.value_or(std::set<std::string>());
  for (const auto& [selector, group] : ledger.plan.selectors)
    if (!selector.starts_with("tag:")) missing.insert(selector);
  Choice choice;
  for (const auto& [entity, point] : newest_points(estate, ledger, until)) {
    const auto group = group_of(ledger.plan, entity, point->snapshots);
    if (!group) continue;
    if (running && !running->contains(entity) && !with_gone &&
        !ledger.plan.selectors.contains(entity)) {
      choice.gone.push_back(entity);
      continue;
    }
    // What runs under its name is another machine, of which nothing has arrived yet.
    if (running && running->contains(entity) && !with_gone && !point->site.empty() &&
        point->has_tag(care::tag::gone))
      continue;
    missing.erase(entity);
    for (const std::string& selector : selectors_of(ledger.plan, entity, point->snapshots))
      missing.erase(selector);
    if (is_split(estate, *point)) choice.split.push_back(entity);
    choice.members.push_back({entity, *group, nullptr, point});
  }
  choice.missing.assign(missing.begin(), missing.end());
  put_in_order(choice.members);
  return choice;
}

std::string split_text(const std::string& entity) {
  return entity + " has its volumes in several members, and its point has only those of one";
}

Members points_tagged(const care::Estate& estate, const Ledger& ledger, const std::string& key,
                      const std::string& value) {
  const auto has_it = [&](const care::Row& row) { return !value.empty() && row.tag(key) == value; };
  Members members;
  for (const auto& [id, series] : estate.points)
    for (const care::Point& point : series)
      if ((id.site.empty() || id.site == ledger.peer()) &&
          std::ranges::any_of(point.snapshots, has_it))
        members.push_back({id.entity, group_of(ledger.plan, id.entity, point.snapshots).value_or(0),
                           nullptr, &point});
  put_in_order(members);
  return members;
}

std::string name_here(const Ledger& ledger, const care::Row& snapshot) {
  std::string name = care::volume_name_of(snapshot);
  const std::string& prefix = ledger.plan.prefix;
  if (name.empty() || !snapshot.tags.contains(care::tag::from)) return name;
  if (!ledger.is_home()) return prefix + name;
  return name.starts_with(prefix) && name != prefix ? name.substr(prefix.size()) : name;
}

std::vector<std::string> obstacles(const care::Estate& estate, const Ledger& ledger,
                                   const Members& members) {
  std::set<std::string> names;
  for (const auto& [name, entity] : estate.entities)
    for (const care::Row& volume : entity.volumes) names.insert(volume.name);
  std::vector<std::string> found;
  for (const Member& member : members) {
    if (const auto alive = estate.entities.find(member.entity); alive != estate.entities.end()) {
      found.push_back(fmt::format("{} has a volume here already, {}: delete it, or change its tags",
                                  member.entity, care::shown_volume(alive->second.volumes[0])));
      continue;
    }
    for (const care::Row& snapshot : member.point->snapshots) {
      const std::string name = name_here(ledger, snapshot);
      if (name.empty()) continue;
      if (std::string wrong = api::check_name(api::NameKind::volume, name); !wrong.empty())
        found.push_back(std::move(wrong));
      else if (!names.insert(name).second || estate.other_names.contains(name))
        found.push_back(fmt::format(
            "the name {} is taken: rename that volume or snapshot, or give the plan a 'prefix'",
            name));
    }
  }
  return found;
}

}  // namespace sp::dr
