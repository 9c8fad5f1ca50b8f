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

// `points` are linked by their volumes, and the best comes first. They are of one machine under
// several names, or of machines that version 0.2.0 took for one.
void add_last_points(const std::vector<const care::Point*>& points,
                     std::vector<const care::Point*>& last) {
  care::VolumeSet seen;
  std::set<std::string_view> names;
  for (const care::Point* const point : points) {
    const care::VolumeSet volumes = care::volumes_of(*point);
    if (names.insert(point->entity).second && !seen.overlaps(volumes)) last.push_back(point);
    seen.add(volumes);
  }
}

// By the volumes or snapshots of a machine: what the other site calls it. Empty: not known.
std::string name_at_peer(const Ledger& ledger, const std::string& entity,
                         const std::vector<care::Row>& rows) {
  for (const care::Row& row : rows) {
    const auto known = ledger.heard.volumes.find(
        row.tags.contains(care::tag::slot) ? row.tag(care::tag::volume) : care::key_of(row));
    if (known != ledger.heard.volumes.end() &&
        care::identity_of(known->second, row).label == care::identity_of(entity, row).label)
      return known->second;
  }
  return "";
}

// For each of these machines, by its name here: its name in `running`, if it is among them. The
// volumes say which one it is. An equal name counts only if no volumes say otherwise.
using RowsByName = std::map<std::string, const std::vector<care::Row>*>;
std::map<std::string, std::string> running_names(const Ledger& ledger,
                                                 std::set<std::string> running,
                                                 const RowsByName& machines) {
  std::map<std::string, std::string> names;
  for (const auto& [entity, rows] : machines)
    if (const std::string name = name_at_peer(ledger, entity, *rows); running.erase(name) != 0)
      names[entity] = name;
  for (const auto& [entity, rows] : machines)
    if (running.contains(entity)) names.try_emplace(entity, entity);
  return names;
}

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
        usable[care::identity_of(point).label].push_back(&point);
  }
  // A machine that was made under the name of a deleted one has none of that one's terms.
  std::map<std::string, const care::Point*> newest;
  for (const auto& [label, points] : usable) {
    std::vector<const care::Point*> last;
    for (care::MachinePoints& machine : care::machines_among(points)) {
      std::ranges::stable_sort(machine.points, std::greater(),
                               [&](const care::Point* point) { return rank(*point); });
      add_last_points(machine.points, last);
    }
    std::ranges::stable_sort(last, std::greater(), &care::Point::time_s);
    const auto is_selected = [&](const care::Point* point) {
      return group_of(ledger.plan, point->entity, point->snapshots).has_value();
    };
    std::set<std::string> identities;
    for (const care::Point* const point : last) {
      if (!identities.insert(care::full_name(care::identity_of(*point))).second) continue;
      const care::Point*& best = newest[point->entity];
      if (best == nullptr || (!is_selected(best) && is_selected(point) &&
                              !care::is_same(care::identity_of(*best), care::identity_of(*point))))
        best = point;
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
        !last.has_tag(care::tag::gone) &&
        care::is_same(care::identity_of(last), care::identity_of(chosen)))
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
  const auto newest = newest_points(estate, ledger, until);
  RowsByName machines;
  for (const auto& [entity, point] : newest) machines[entity] = &point->snapshots;
  auto names = running_names(ledger, running.value_or(std::set<std::string>()), machines);
  for (const auto& [entity, point] : newest) {
    const std::string& name = running ? names[entity] : entity;
    const auto group = group_of(ledger.plan, entity, point->snapshots);
    // The plan was narrowed after the owner had last spoken.
    if (!group && ledger.heard.sum != ledger.plan.sum) missing.erase(name);
    if (!group) continue;
    if (name.empty() && !with_gone && !ledger.plan.selectors.contains(entity)) {
      choice.gone.push_back(entity);
      continue;
    }
    // What runs under its name is another machine, of which nothing has arrived yet.
    if (running && !name.empty() && !with_gone && !point->site.empty() &&
        point->has_tag(care::tag::gone))
      continue;
    missing.erase(name);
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

std::vector<std::string> obstacles(const care::Estate& estate, const Ledger& ledger,
                                   const Members& members) {
  std::vector<const care::Point*> points;
  points.reserve(members.size());
  for (const Member& member : members) points.push_back(member.point);
  return sites::obstacles_to(estate, ledger, points);
}

std::vector<std::string> ambiguities(const Ledger& ledger, const Members& members) {
  std::map<std::string, std::set<std::string>> selected;
  std::vector<std::string> found;
  for (const Member& member : members) {
    const auto& rows = member.point != nullptr ? member.point->snapshots : member.alive->volumes;
    for (const std::string& selector : selectors_of(ledger.plan, member.entity, rows))
      if (!selector.starts_with("tag:") && !selector.starts_with("volume:"))
        selected[selector].insert(member.entity);
    if (member.point != nullptr && care::has_several_machines(*member.point))
      found.push_back(
          fmt::format("the point of {} has volumes that differ in their tenant or in {}: restore "
                      "one machine with 'sp-vcctl revert'",
                      member.entity, care::tag::cloud));
  }
  for (const auto& [selector, machines] : selected)
    if (machines.size() > 1)
      found.push_back(fmt::format(
          "{} of the plan selects several machines: write the right ones of {} into the plan",
          selector, fmt::join(machines, ", ")));
  return found;
}

std::set<std::string> running_at_peer(const Ledger& ledger, const Members& members) {
  RowsByName machines;
  for (const Member& member : members) machines[member.entity] = &member.alive->volumes;
  std::set<std::string> found, told;
  for (const auto& [key, name] : ledger.heard.volumes) told.insert(name);
  for (const auto& [here, there] :
       running_names(ledger, ledger.heard.members.value_or(std::set<std::string>()), machines)) {
    // This site may have given the number to a new machine since the failover.
    if (!told.contains(there) || name_at_peer(ledger, here, *machines.at(here)) == there)
      found.insert(here);
  }
  return found;
}

}  // namespace sp::dr
