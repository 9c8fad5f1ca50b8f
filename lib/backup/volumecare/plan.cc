#include "backup/volumecare/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "backup/volumecare/definition.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/tier_plan.h"
#include "backup/volumecare/times.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::care {

namespace {

bool is_dated(const Point& point) {
  return std::any_of(point.snapshots.begin(), point.snapshots.end(),
                     [](const Row& row) { return row.delete_at_s != 0; });
}

// Dated and fetched points come and go by themselves: no period may rely on one.
bool counts(const Point& point) { return !is_dated(point) && !point.has_tag(tag::fetched); }

bool is_regular(const Point& point) { return point.whole() && counts(point); }

bool has_passed(const Now& now, int64_t since_s, int64_t length_s) {
  const int64_t sure_s = SP_PLANTED_BUG(care_ages_by_own_clock) ? now.host_s : now.due_s;
  return length_s == 0 || since_s + length_s <= sure_s;
}

// What keeps a point whatever the rules say.
Why pin_of(const Estate& estate, const Point& point, const Now& now) {
  for (const Row& snapshot : point.snapshots) {
    if (!bases_of(snapshot).empty() && !SP_PLANTED_BUG(care_forgets_bases)) return Why::base;
    if (estate.attached.contains(snapshot.global_id)) return Why::attached;
    if (estate.needed_by_moves.contains(snapshot.global_id)) return Why::moving;
  }
  if (point.locked_s() > 0) return Why::locked;
  if (is_dated(point)) return Why::dated;
  if (point.has_tag(tag::fetched) && !has_passed(now, point.arrived_s, fetched_kept_s))
    return Why::fetched;
  if (point.site.empty()) return Why::none;
  const auto delay = estate.delays_s.find(point.site);
  if (delay == estate.delays_s.end()) return Why::no_policy;
  return has_passed(now, point.arrived_s, delay->second) ? Why::none : Why::delay;
}

// A move between members gives new serials to old points of this cluster.
bool is_newer_point(const Point& point, const Point& other) {
  return point.serial > other.serial && (!point.site.empty() || point.time_s >= other.time_s);
}

// Where all volumes of a series have joined another entity: the series of that one; else null. Its
// newer points count as if they were of this series, so the old ones age by the policy.
const Series* successor_of(const Estate& estate, const Series& series) {
  const Point& last = series[0];
  if (!counts(last) ||
      (last.site.empty() && !last.earlier && estate.entities.contains(last.entity)))
    return nullptr;
  // A sender that has not said so would send the last point again and again.
  if (!last.site.empty() && !last.has_tag(tag::ended)) return nullptr;
  const VolumeSet volumes = volumes_of(last);
  const Series* found = nullptr;
  for (const Series* const other : estate.series_with(mark_of_snapshot(last.snapshots[0]))) {
    const Point& newest = other->front();
    if (newest.site == last.site && newest.entity != last.entity &&
        (last.site.empty() || newest.time_s > last.time_s) &&
        is_newer_point(newest, found == nullptr ? last : found->front()) &&
        volumes_of(newest).covers(volumes))
      found = other;
  }
  return found;
}

// The one under which it was taken. Null: none.
const Policy* own_policy_of(const Estate& estate, const Point& point) {
  const Policy* const policy = estate.config.find(point.policy);
  return policy != nullptr && policy->every_s != 0 ? policy : nullptr;
}

// Of a point taken here: today's policy of its entity. A received one stays under the policy that
// it came with, so that a sender cannot thin out the past by naming a smaller one. Null: none.
const Policy* policy_for(const Estate& estate, const Series& series, const Point& point) {
  const auto entity = estate.entities.find(series[0].entity);
  if (point.site.empty() && !series[0].earlier && entity != estate.entities.end())
    return estate.policy_of(entity->second);
  return own_policy_of(estate, point.site.empty() ? series[0] : point);
}

const Row& marked_snapshot(const Series& series) { return series[0].snapshots[0]; }

std::optional<int64_t> gone_since_s(const Series& series) {
  const auto since_s = parse_number(marked_snapshot(series).tag(tag::gone), INT64_MAX / 2);
  if (!since_s.ok()) return std::nullopt;
  return static_cast<int64_t>(*since_s);
}

bool is_past_after_delete(const Series& series, const Policy& policy, const Now& now) {
  const std::optional<int64_t> since_s = gone_since_s(series);
  const auto span_s = series[0].site.empty() ? policy.after_delete_s : policy.remote_after_delete_s;
  return since_s && span_s && has_passed(now, *since_s, *span_s);
}

bool has_outlived(const Estate& estate, const Series& series, const Now& now) {
  const Policy* const policy = policy_for(estate, series, series[0]);
  return policy != nullptr && is_past_after_delete(series, *policy, now) && is_gone(estate, series);
}

// Without it, the next point would go to the lower tier as a full copy.
bool is_base_of_tier(const Estate& estate, const Series& series, const Point& point) {
  if (!has_copy(estate, point)) return false;
  const Policy* const policy = policy_for(estate, series, point);
  return policy != nullptr && !policy->tier.empty() && !is_gone(estate, series);
}

// The parts of a machine can come together from two clusters, each with points of its own. Such
// points follow each other in a series, and have no volume in common. Returns their volumes.
std::vector<VolumeSet> separate_parts(const std::vector<const Point*>& points) {
  std::vector<VolumeSet> parts;
  const auto add = [&parts](const VolumeSet& volumes) {
    const auto is_same_set = [&volumes](const VolumeSet& part) {
      return volumes.covers(part) && part.covers(volumes);
    };
    if (std::ranges::none_of(parts, is_same_set)) parts.push_back(volumes);
  };
  std::optional<VolumeSet> before;
  for (const Point* const point : points) {
    if (!point->whole()) continue;
    VolumeSet volumes = volumes_of(*point);
    // Two points that were taken in the same second look like one.
    if (point->snapshots.size() > point->of) {
      add(volumes);
      continue;
    }
    if (before && !before->overlaps(volumes)) {
      add(*before);
      add(volumes);
    }
    before = std::move(volumes);
  }
  return parts;
}

// The rules hold for the series, and for each separate part of it. One candidate for each point.
std::vector<Why> retain_each_part(const std::vector<const Point*>& points,
                                  const std::vector<Candidate>& candidates, const Rules& rules) {
  std::vector<Why> whys = retain(candidates, rules);
  for (const VolumeSet& part : separate_parts(points)) {
    std::vector<size_t> places;
    for (size_t i = 0; i < points.size(); ++i)
      if (volumes_of(*points[i]).overlaps(part)) places.push_back(i);
    // A move gives new serials to old points.
    std::stable_sort(places.begin(), places.end(), [&](size_t a, size_t b) {
      return candidates[a].time_s > candidates[b].time_s;
    });
    std::vector<Candidate> own;
    own.reserve(places.size());
    for (const size_t i : places) own.push_back(candidates[i]);
    const std::vector<Why> kept = retain(own, rules);
    for (size_t i = 0; i < places.size(); ++i)
      if (whys[places[i]] == Why::none) whys[places[i]] = kept[i];
  }
  return whys;
}

// Whoever may tag or move a volume chooses its policy, but may not delete its points. So a point
// also stays while the policy under which it was taken keeps it. It ages as if that policy had gone
// on until the newest point, however many points others take or keep. One candidate for each point.
std::vector<Why> retain_by_own_policies(const Estate& estate,
                                        const std::vector<const Point*>& points,
                                        const std::vector<Candidate>& candidates) {
  std::vector<Why> whys(points.size(), Why::none);
  std::set<std::string_view> done;
  for (size_t first = 0; first < points.size(); ++first) {
    const Point& newest = *points[first];
    const Policy* const policy = own_policy_of(estate, newest);
    if (policy == nullptr || !done.insert(newest.policy).second) continue;
    const Rules& rules = newest.site.empty() ? policy->keep : policy->remote_keep;
    std::vector<Candidate> line;
    for (const int64_t time_s :
         times_kept(rules, policy->every_s, candidates[first].time_s + policy->every_s,
                    candidates[0].time_s))
      line.push_back({time_s, true, true});
    if (line.empty() && first != 0) line.push_back(candidates[0]);
    const size_t assumed = line.size();
    std::vector<size_t> places;
    for (size_t i = first; i < points.size(); ++i) {
      if (points[i]->policy != newest.policy) continue;
      places.push_back(i);
      line.push_back(candidates[i]);
    }
    const std::vector<Why> kept = retain(line, rules);
    for (size_t n = 0; n < places.size(); ++n) whys[places[n]] = kept[assumed + n];
  }
  return whys;
}

// What the rules say, as if the newest `skipped` points had not been taken.
std::vector<Why> by_rules(const Estate& estate, const Series& series, size_t skipped) {
  const bool received = !series[0].site.empty();
  const bool by_arrival = received && !SP_PLANTED_BUG(care_trusts_senders_time);
  const Series* const successor = successor_of(estate, series);
  std::vector<const Point*> line;
  if (successor != nullptr) {
    const VolumeSet volumes = volumes_of(series[0]);
    for (const Point& point : *successor)
      if (is_newer_point(point, series[0]) && volumes_of(point).covers(volumes))
        line.push_back(&point);
  }
  const size_t newer = line.size();
  for (const Point& point : series) line.push_back(&point);
  std::vector<Candidate> candidates;
  std::vector<const Point*> counted;
  std::vector<size_t> places;
  for (size_t i = skipped; i < line.size(); ++i) {
    if (!counts(*line[i])) continue;
    candidates.push_back({by_arrival ? line[i]->arrived_s : line[i]->time_s, line[i]->whole(),
                          line[i]->is_untouched_by_loss()});
    counted.push_back(line[i]);
    places.push_back(i);
  }
  std::vector<Why> whys(series.size(), Why::none), kept;
  const Policy* applied = nullptr;
  for (size_t n = 0; n < places.size(); ++n) {
    if (places[n] < newer) continue;
    const Policy* const policy =
        policy_for(estate, successor != nullptr ? *successor : series, *line[places[n]]);
    if (policy != nullptr && policy != applied) {
      kept = retain_each_part(counted, candidates, received ? policy->remote_keep : policy->keep);
      applied = policy;
    }
    whys[places[n] - newer] = policy == nullptr ? Why::no_policy : kept[n];
  }
  const auto is_of_applied = [&](const Point* one) {
    return own_policy_of(estate, *one) == applied;
  };
  if (std::ranges::all_of(counted, is_of_applied)) return whys;
  kept = retain_by_own_policies(estate, counted, candidates);
  for (size_t n = 0; n < places.size(); ++n)
    if (places[n] >= newer && whys[places[n] - newer] == Why::none)
      whys[places[n] - newer] = kept[n];
  return whys;
}

// With each point that travels, a base is let go at one end and a delay ends at the other.
bool was_just_let_go(const Estate& estate, const Series& series, size_t index, const Now& now) {
  if (index == 0) return false;
  if (series[index - 1].locked_s() > 0) return true;
  if (!series[0].site.empty()) return pin_of(estate, series[index - 1], now) == Why::delay;
  const Policy* const policy = policy_for(estate, series, series[0]);
  return policy != nullptr && index <= policy->remotes.size();
}

void plan_places(const Estate& estate, const Series& series, Pruning& pruning) {
  for (const Point& point : series) {
    for (const Row& snapshot : point.snapshots) {
      const auto place = estate.places.find(snapshot.global_id);
      if (place != estate.places.end() && place->second != snapshot.tag(tag::volume_at))
        pruning.marks.push_back({&snapshot, tag::volume_at, place->second});
    }
  }
}

void plan_marks(const Estate& estate, const Series& series, const Now& now, Pruning& pruning) {
  if (!series[0].site.empty()) return;  // their sender says when they are gone
  if (is_gone(estate, series)) {
    const int64_t time_s = now.cluster_s > 0 ? now.cluster_s : std::max(now.host_s, now.due_s);
    if (!marked_snapshot(series).tags.contains(tag::gone))
      pruning.marks.push_back({&marked_snapshot(series), tag::gone, std::to_string(time_s)});
    return;
  }
  for (const Point& point : series)
    if (point.snapshots[0].tags.contains(tag::gone))
      pruning.marks.push_back({&point.snapshots[0], tag::gone, ""});
}

// The newest points of a series go after after-delete, and when its volumes have newer points under
// another name. An older point that stays must not pass for the last one of its machine, and it
// takes over the date of the deletion.
void plan_leftovers(const Estate& estate, const Series& series, const std::vector<Why>& whys,
                    bool outlived, Pruning& pruning) {
  // A sender can take back that volumes are gone only for a point that it still has.
  const bool is_sure = outlived || (series[0].site.empty() && is_gone(estate, series));
  const std::optional<int64_t> since_s = is_sure ? gone_since_s(series) : std::nullopt;
  bool is_behind = false;
  for (size_t i = 0; i < series.size(); ++i) {
    if (whys[i] == Why::none) {
      is_behind = is_behind || is_regular(series[i]);
      continue;
    }
    const Row& snapshot = series[i].snapshots[0];
    if (is_behind && series[i].site.empty() && !snapshot.tags.contains(tag::leftover))
      pruning.marks.push_back({&snapshot, tag::leftover, "1", &series});
    if (whys[0] == Why::none && since_s)
      pruning.marks.push_back({&snapshot, tag::gone, std::to_string(*since_s), &series});
    if (is_regular(series[i])) return;
  }
}

void plan_series(const Estate& estate, const Series& series, const Now& now, Pruning& pruning) {
  pruning.points += series.size();
  plan_places(estate, series, pruning);
  plan_marks(estate, series, now, pruning);
  const std::vector<Why> whys = judge(estate, series, now);
  if (std::find(whys.begin(), whys.end(), Why::none) == whys.end()) return;
  const bool outlived = has_outlived(estate, series, now);
  plan_leftovers(estate, series, whys, outlived, pruning);
  const std::vector<Why> before = by_rules(estate, series, 1);
  // With each point that travels, a base is let go at one end and a delay ends at the other.
  const Policy* const policy = policy_for(estate, series, series[0]);
  size_t let_go = !series[0].site.empty() ? 1 : policy == nullptr ? 0 : policy->remotes.size();
  if (series[0].site.empty() && policy != nullptr && !policy->tier.empty()) ++let_go;
  if (policy != nullptr && policy->locked_s != 0) ++let_go;
  VolumeSet staying;
  for (size_t i = 0; i < series.size(); ++i)
    if (whys[i] != Why::none && series[i].whole()) staying.add(volumes_of(series[i]));
  const bool is_renewed = !outlived && successor_of(estate, series) == nullptr;
  const size_t first_deletion = pruning.deletions.size(), unusual_before = pruning.unusual;
  size_t first_staying = 0;
  while (first_staying < series.size() &&
         (whys[first_staying] == Why::none || !is_regular(series[first_staying])))
    ++first_staying;
  for (size_t i = series.size(); i-- > 0;) {
    if (whys[i] != Why::none) continue;
    bool usual = !outlived && before[i] != Why::none;
    // The last backup of a deleted volume is in doubt, too.
    const bool for_good = is_renewed && (usual || was_just_let_go(estate, series, i, now)) &&
                          series[i].whole() && staying.covers(volumes_of(series[i]));
    if (!outlived && !usual && let_go > 0) usual = true, --let_go;
    pruning.deletions.push_back({&series[i], usual, usual && for_good, &series, i < first_staying});
    pruning.unusual += usual ? 0 : 1;
  }
  if (SP_PLANTED_BUG(care_purges_after_policy_change)) return;
  // Under other rules than a point was taken with, its deletion only looks like rotation.
  for (Pruning::Deletion& deletion : std::span(pruning.deletions).subspan(first_deletion)) {
    const Point& point = *deletion.point;
    if (pruning.unusual != unusual_before ||
        estate.config.find(point.policy) != policy_for(estate, series, point))
      deletion.for_good = false;
  }
}

}  // namespace

std::vector<const Entity*> due_entities(const Estate& estate, int64_t host_s) {
  std::vector<std::pair<int64_t, const Entity*>> due;  // since when
  for (const auto& [name, entity] : estate.entities) {
    const Policy* const policy = estate.policy_of(entity);
    if (policy == nullptr) continue;
    int64_t since_s = INT64_MIN;
    if (const Series* const series = estate.series(name)) {
      const auto newest = std::find_if(series->begin(), series->end(), is_regular);
      if (newest != series->end())
        since_s = slot_start(name, policy->every_s, newest->time_s) + policy->every_s;
    }
    // Another slot, not a later one: a clock that went back must not end protection.
    const int64_t next_s = slot_start(name, policy->every_s, host_s) + policy->every_s;
    if (SP_PLANTED_BUG(care_waits_for_later_slot) ? since_s < next_s : since_s != next_s)
      due.emplace_back(since_s, &entity);
  }
  std::stable_sort(due.begin(), due.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<const Entity*> entities;
  entities.reserve(due.size());
  for (const auto& [since_s, entity] : due) entities.push_back(entity);
  return entities;
}

Take scheduled_take(const Estate& estate, const Entity& entity, int64_t host_s) {
  const int64_t start_s = slot_start(entity.name, estate.policy_of(entity)->every_s, host_s);
  return take_of(estate, entity, minute_label(start_s), host_s);
}

void assume_taken(Estate& estate, int64_t host_s) {
  std::vector<Row> rows;
  for (const Entity* const entity : due_entities(estate, host_s))
    for (Take::Item& item : scheduled_take(estate, *entity, host_s).items)
      rows.push_back({.name = std::move(item.name), .tags = std::move(item.tags)});
  estate.rows += rows.size();
  for (auto& [id, taken] : points_of(std::move(rows))) {
    Series& series = estate.points[id];
    series.insert(series.begin(), std::move(taken.front()));
  }
}

bool is_gone(const Estate& estate, const Series& series) {
  const bool is_own = series[0].site.empty();
  if (SP_PLANTED_BUG(care_gone_by_label))
    return is_own && !estate.entities.contains(series[0].entity);
  const auto lives = [&](const Point& point) { return estate.living.overlaps(volumes_of(point)); };
  return (is_own || series[0].has_tag(tag::gone)) &&
         std::none_of(series.begin(), series.end(), lives);
}

const Policy* policy_of_series(const Estate& estate, const Series& series) {
  return policy_for(estate, series, series[0]);
}

std::vector<Why> judge(const Estate& estate, const Series& series, const Now& now) {
  std::vector<Why> whys = by_rules(estate, series, 0);
  const bool outlived = has_outlived(estate, series, now);
  for (size_t i = 0; i < series.size(); ++i) {
    const Policy* const own = own_policy_of(estate, series[i]);
    if (outlived && (own == nullptr || is_past_after_delete(series, *own, now)))
      whys[i] = Why::none;
    if (series[i].has_tag(tag::hold)) whys[i] = Why::held;
    if (whys[i] == Why::none) whys[i] = pin_of(estate, series[i], now);
    if (whys[i] == Why::none && is_base_of_tier(estate, series, series[i])) whys[i] = Why::base;
  }
  return whys;
}

Pruning plan_pruning(const Estate& estate, const Now& now) {
  Pruning pruning;
  for (const auto& [id, series] : estate.points) plan_series(estate, series, now, pruning);
  pruning.braked = pruning.unusual > std::max(brake_points, pruning.points / brake_divisor) &&
                   !SP_PLANTED_BUG(care_has_no_brake);
  return pruning;
}

std::vector<Problem> problems_of(const Estate& estate) {
  std::vector<Problem> problems;
  for (const auto& [name, entity] : estate.entities) {
    if (!entity.problem.empty()) problems.push_back({name, entity.problem});
    if (entity.identity.cloud.empty() && name.ends_with("+pve-loc=-"))
      problems.push_back(
          {name, "several clouds have this number: give its volumes the tag pve-loc"});
  }
  for (const auto& [id, series] : estate.points) {
    const std::string& policy = series[0].policy;
    if (id.site.empty() || id.earlier != 0 || !estate.delays_s.contains(id.site) ||
        !counts(series[0]) || policy == no_policy ||
        policy_for(estate, series, series[0]) != nullptr)
      continue;
    problems.push_back({id.entity, fmt::format("its points from {} pile up: add a [policy:{}] that "
                                               "says what is kept here",
                                               id.site, policy)});
  }
  std::ranges::move(tier_problems_of(estate), std::back_inserter(problems));
  std::ranges::move(hook_problems_of(estate), std::back_inserter(problems));
  std::ranges::move(definition_problems_of(estate), std::back_inserter(problems));
  return problems;
}

}  // namespace sp::care
