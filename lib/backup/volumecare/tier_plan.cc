#include "backup/volumecare/tier_plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/site_config.h"
#include "backup/volumecare/standing.h"
#include "cluster/map/lock.h"
#include "cluster/map/snapshot_tags.h"

namespace sp::care {

namespace {

constexpr int64_t tier_late_after_s = 86400;

// Null: the points of this series stay where they are. Another site may send the volumes of a
// retired series back as a difference, and they would arrive on the template of its base.
const Policy* tier_policy_of(const Estate& estate, const Series& series) {
  if (!series[0].site.empty() || series[0].has_tag(tag::retired)) return nullptr;
  const Policy* const policy = policy_of_series(estate, series);
  return policy != nullptr && !policy->tier.empty() ? policy : nullptr;
}

// A copy would hide that the point may lack data.
bool can_be_copied(const Point& point, const std::string& tier) {
  const auto& rows = point.snapshots;
  return point.whole() && !point.may_lack_data() &&
         std::ranges::none_of(rows, [](const Row& row) { return row.delete_at_s != 0; }) &&
         std::ranges::any_of(rows, [&](const Row& row) { return needs_copy(row, tier); });
}

bool is_in_use(const Estate& estate, const Point& point) {
  return std::ranges::any_of(point.snapshots, [&](const Row& row) {
    return must_stay(row) || estate.attached.contains(row.global_id) ||
           estate.needed_by_moves.contains(row.global_id);
  });
}

// The newest point of a machine is what most reverts and all transfers begin with.
const Point* point_that_stays(const Estate& estate, const Series& series) {
  if (is_gone(estate, series)) return nullptr;
  const auto at = std::ranges::find_if(series, [](const Point& point) {
    return point.whole() && point.snapshots[0].delete_at_s == 0;
  });
  return at == series.end() ? nullptr : &*at;
}

std::vector<TierPlan::Step> steps_of(const Estate& estate, const Series& series,
                                     const Policy& policy, const Now& now) {
  const Point* const staying = point_that_stays(estate, series);
  const auto is_old = [&](const Point& point) {
    return &point != staying && now.host_s - point.time_s >= policy.tier_after_s;
  };
  const auto is_due = [&](const Point& one) {
    return is_old(one) && can_be_copied(one, policy.tier);
  };
  std::vector<TierPlan::Step> steps;
  if (std::ranges::none_of(series, is_due)) return steps;
  const std::vector<Why> whys = judge(estate, series, now);
  const Point* next = nullptr;
  for (size_t i = series.size(); i-- > 0;) {
    const Point& point = series[i];
    if (whys[i] == Why::none || !can_be_copied(point, policy.tier)) continue;
    if (is_old(point) && !is_in_use(estate, point)) {
      steps.push_back({&point, true});
      next = nullptr;
    } else if (is_old(point) && has_copy(estate, point)) {
      // Such as one that a killed process still has attached. The others need it as their base.
      steps.push_back({&point, false});
      next = nullptr;
    } else if (next == nullptr && !steps.empty()) {
      next = &point;
    }
  }
  if (std::ranges::none_of(steps, &TierPlan::Step::leaves)) return {};
  if (next != nullptr && steps.back().leaves) steps.push_back({next, false});
  return steps;
}

// By tag::copy: the template on which a copy of each snapshot is of use. Empty: none. "*": any.
using WantedCopies = std::map<std::string, std::string>;

void add_wanted(const Estate& estate, const Series& series, WantedCopies& wanted) {
  const Policy* const policy = tier_policy_of(estate, series);
  const auto entity = estate.entities.find(series[0].entity);
  const bool is_undecided = entity != estate.entities.end() && !entity->second.problem.empty();
  for (const Point& point : series) {
    if (!has_copy(estate, point)) continue;
    const bool is_useful = policy != nullptr && can_be_copied(point, policy->tier);
    for (const Row& snapshot : point.snapshots)
      wanted[copy_tag_of(snapshot)] = is_useful ? policy->tier : is_undecided ? "*" : "";
  }
}

void plan_strays(const Estate& estate, const WantedCopies& wanted, TierPlan& plan) {
  std::set<std::string> served;
  const auto is_useful = [&](const std::string& original, const Row& row) {
    const auto at = wanted.find(original);
    return at != wanted.end() && (at->second == "*" || at->second == row.template_name) &&
           !row.older_than_loss && !row.stands_on_loss && served.insert(original).second;
  };
  for (const auto& [original, copy] : estate.copies) {
    // With the tags of a point and without an original, it may be all that is left of a volume.
    const bool is_spare = wanted.contains(original) || !copy.tags.contains(tag::slot);
    if (!is_useful(original, copy) && is_spare && !estate.attached.contains(copy.global_id))
      plan.stray_copies.push_back(&copy);
  }
  for (const auto& [original, landing] : estate.landings)
    if (!is_useful(original, landing)) plan.stray_landings.push_back(&landing);
}

void plan_tidying(const Estate& estate, const Series& series, bool has_chain, TierPlan& plan) {
  for (const Point& point : series) {
    for (const Row& row : point.snapshots) {
      if (!has_chain && row.tags.contains(tag::tier_fault)) plan.stale_faults.push_back(&row);
      if (!row.tags.contains(tag::copy) || !row.name.ends_with(copy_ending)) continue;
      const std::string name = row.name.substr(0, row.name.size() - copy_ending.size());
      if (!estate.point_names.contains(name) && !estate.other_names.contains(name))
        plan.misnamed.push_back(&row);
    }
  }
}

// `latest_s`: the time of the newest point of the cluster. Empty: nothing is wrong.
std::string tier_problem_of(const Estate& estate, const Series& series, const Policy& policy,
                            int64_t latest_s) {
  for (const Point& point : series)
    for (const Row& row : point.snapshots)
      if (const std::string_view why = row.tag(tag::tier_fault); !why.empty())
        return fmt::format(
            "its older points do not move to template '{}'; the last attempt found: {}",
            policy.tier, reason_from_tag(why));
  const int64_t late_s = latest_s - tier_late_after_s;
  if (estate.copied_s > late_s || steps_of(estate, series, policy, {.host_s = late_s}).empty())
    return "";
  return fmt::format(
      "its older points wait for template '{}': 'sp-vcctl tier' moves them, and "
      "sp-vcctl-tier.service runs that command",
      policy.tier);
}

}  // namespace

std::string copy_tag_of(const Row& original) {
  return fmt::format("{}.{}", original.global_id, original.created_s);
}

bool has_copy(const Estate& estate, const Point& point) {
  if (estate.copies.empty() && estate.landings.empty()) return false;
  return std::ranges::any_of(point.snapshots, [&](const Row& row) {
    const std::string key = copy_tag_of(row);
    return estate.copies.contains(key) || estate.landings.contains(key);
  });
}

bool needs_copy(const Row& snapshot, const std::string& tier) {
  return snapshot.template_name != tier && !snapshot.tags.contains(tag::copy);
}

bool must_stay(const Row& snapshot) {
  return snapshot.delete_at_s != 0 || snapshot.locked_s > 0 || !bases_of(snapshot).empty() ||
         !sites_in_tags(snapshot, tag::to).empty() ||
         !sites_in_tags(snapshot, api::site_tag::exported).empty();
}

Tags tags_of_copy(const Row& original, uint64_t copy_serial) {
  Tags tags = original.tags;
  tags.erase(tag::tier_fault);
  tags.erase(map::lock_tag);
  tags[tag::copy] = copy_tag_of(original);
  tags[tag::order] = fmt::format("{}:{}", original.serial, copy_serial);
  const auto home = tags.try_emplace(map::template_tag, original.template_name).first;
  tags[tag::home] = home->second;
  return tags;
}

bool TierPlan::empty() const {
  return chains.empty() && stray_copies.empty() && stray_landings.empty() && misnamed.empty() &&
         stale_faults.empty();
}

TierPlan plan_tiers(const Estate& estate, const Now& now) {
  TierPlan plan;
  WantedCopies wanted;
  for (const auto& [id, series] : estate.points) {
    const Policy* const policy = tier_policy_of(estate, series);
    std::vector<TierPlan::Step> steps;
    if (policy != nullptr) steps = steps_of(estate, series, *policy, now);
    add_wanted(estate, series, wanted);
    plan_tidying(estate, series, !steps.empty(), plan);
    if (!steps.empty()) plan.chains.push_back({&series, policy->tier, std::move(steps)});
  }
  plan_strays(estate, wanted, plan);
  return plan;
}

std::vector<Problem> tier_problems_of(const Estate& estate) {
  int64_t latest_s = 0;
  for (const auto& [id, series] : estate.points)
    if (id.site.empty()) latest_s = std::max(latest_s, series[0].time_s);
  std::vector<Problem> problems;
  for (const auto& [id, series] : estate.points) {
    const Policy* const policy = tier_policy_of(estate, series);
    if (policy == nullptr) continue;
    if (std::string text = tier_problem_of(estate, series, *policy, latest_s); !text.empty())
      problems.push_back({id.entity, std::move(text)});
  }
  return problems;
}

}  // namespace sp::care
