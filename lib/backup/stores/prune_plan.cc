#include "backup/stores/prune_plan.h"

#include <algorithm>

#include "backup/stores/local_points.h"
#include "backup/volumecare/times.h"
#include "platform/base/planted.h"

namespace sp::stores {

namespace {

care::Config rules_for(care::Config config, bool full_copies) {
  for (auto& [name, policy] : config.policies) {
    care::Rules& rules = policy.remote_keep;
    if (full_copies) rules.last = 0;
    for (size_t period = 0; period < rules.periods.size(); ++period)
      if ((period >= static_cast<size_t>(care::Period::month)) != full_copies)
        rules.periods[period] = 0;
  }
  return config;
}

struct Judgement {
  std::set<std::string> kept_keys;
  std::set<std::string> outlived_keys;  // nothing of their series stays
};

void judge_stored(const PruneInput& input, bool full_copies, Judgement& judgement) {
  care::Estate estate =
      input.catalogue.estate(rules_for(input.here.config, full_copies), full_copies);
  estate.delays_s[stored_site] = input.min_delete_delay_s;
  estate.living = input.here.living;
  for (auto& [id, series] : estate.points) {
    const bool is_gone = care::is_gone(estate, series);
    // The full copy of a machine that was undeleted still has the note of its deletion.
    if (full_copies &&
        !judgement.outlived_keys.contains(input.catalogue.stored(series[0]).name.key))
      for (care::Row& row : series[0].snapshots) row.tags.erase(care::tag::gone);
    const std::vector<care::Why> whys = care::judge(estate, series, input.now);
    for (size_t i = 0; i < series.size(); ++i) {
      for (const care::Row& row : series[i].snapshots) {
        const std::string& key = input.catalogue.points()[row.serial - 1].name.key;
        if (whys[i] != care::Why::none) judgement.kept_keys.insert(key);
        if (!full_copies && is_gone && whys[0] == care::Why::none)
          judgement.outlived_keys.insert(key);
      }
    }
  }
}

bool has_reduced_rules(const care::Config& config, const StoredPoint& point) {
  const care::Policy* const policy = config.find(point.tag(care::tag::policy));
  return policy == nullptr ||
         !std::ranges::equal(point.file.rules, remote_rules(*policy), std::less_equal());
}

void sort_for_deletion(const Catalogue& catalogue, std::vector<const StoredPoint*>& points) {
  std::map<std::string, uint64_t> first_serials;  // of each chain
  for (const StoredPoint& point : catalogue.points())
    first_serials.try_emplace(point.full_id(), point.name.serial);
  std::ranges::stable_sort(points, {}, [&](const StoredPoint* point) {
    return std::pair(first_serials.at(point->full_id()),
                     SP_PLANTED_BUG(stores_deletes_base_first) ? 0 : ~point->file.chain.size());
  });
}

}  // namespace

PrunePlan plan_prune(const PruneInput& input) {
  Judgement judgement{input.pinned_keys, {}};
  judge_stored(input, false, judgement);
  judge_stored(input, true, judgement);
  std::set<std::string> needed;  // ids
  for (const StoredPoint& point : input.catalogue.points()) {
    if (!judgement.kept_keys.contains(point.name.key)) continue;
    needed.insert(point.name.id);
    if (!SP_PLANTED_BUG(stores_prunes_bases))
      needed.insert(point.file.chain.begin(), point.file.chain.end());
  }
  // A point without a readable file may build on any earlier one of its machine.
  std::map<std::string, uint64_t> doubted_serials;
  for (const auto& one : input.catalogue.unreadable())
    doubted_serials[one.name.entity] = std::max(doubted_serials[one.name.entity], one.name.serial);
  PrunePlan plan;
  for (const StoredPoint& point : input.catalogue.points()) {
    if (needed.contains(point.name.id) || point.name.serial <= doubted_serials[point.name.entity])
      continue;
    plan.deletions.push_back(&point);
    if (judgement.outlived_keys.contains(point.name.key) ||
        has_reduced_rules(input.here.config, point))
      ++plan.unusual;
  }
  sort_for_deletion(input.catalogue, plan.deletions);
  return plan;
}

std::vector<const StoredPoint*> unclaimed_points(const PruneInput& input) {
  const care::Estate& here = input.here;
  const auto is_known_here = [&here](const care::Point& point) {
    return here.living.overlaps(volumes_of(point)) ||
           std::ranges::any_of(point.snapshots, [&here](const care::Row& row) {
             return !here.series_with(care::mark_of_snapshot(row)).empty();
           });
  };
  std::vector<const StoredPoint*> unclaimed;
  const care::Estate stored = input.catalogue.estate(here.config);
  for (const auto& [id, series] : stored.points) {
    const care::Point& newest = series[0];
    const care::Policy* const policy = here.config.find(newest.policy);
    if (policy != nullptr && policy->remote_after_delete_s && !newest.has_tag(care::tag::ended) &&
        newest.arrived_s + *policy->remote_after_delete_s <= input.now.host_s &&
        std::ranges::none_of(series, is_known_here))
      unclaimed.push_back(&input.catalogue.stored(newest));
  }
  return unclaimed;
}

PrunePlan plan_deletion(const Catalogue& catalogue, const std::vector<const StoredPoint*>& chosen) {
  std::set<std::string> keys, ids;
  for (const StoredPoint* const point : chosen) keys.insert(point->name.key);
  for (const StoredPoint& point : catalogue.points())
    if (keys.contains(point.name.key)) ids.insert(point.name.id);
  const auto goes = [&ids](const std::string& id) { return ids.contains(id); };
  PrunePlan plan;
  for (const StoredPoint& point : catalogue.points())
    if (goes(point.name.id) || std::ranges::any_of(point.file.chain, goes))
      plan.deletions.push_back(&point);
  sort_for_deletion(catalogue, plan.deletions);
  return plan;
}

}  // namespace sp::stores
