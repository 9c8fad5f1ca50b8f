#include "backup/volumecare/forecast.h"

#include <algorithm>

#include "backup/volumecare/times.h"
#include "platform/base/limits.h"

namespace sp::care {

namespace {

// What the agreed state has of a volume or snapshot beside its texts: row, lineage and layer.
constexpr uint64_t row_bytes = 160, tag_bytes = 8;

uint64_t bytes_of(const std::string& name, const Tags& tags) {
  uint64_t bytes = row_bytes + name.size();
  for (const auto& [key, value] : tags) bytes += tag_bytes + key.size() + value.size();
  return bytes;
}

// All points of this time stay, whatever the rules say.
Rules with_all_of(Rules rules, const Policy& policy, int64_t span_s) {
  const int64_t points = std::min<int64_t>(span_s / policy.every_s + 1, limits::layers_max);
  rules.last = std::max(rules.last, static_cast<uint32_t>(points));
  return rules;
}

Rules own_rules(const Policy& policy) {
  return policy.locked_s == 0 ? policy.keep : with_all_of(policy.keep, policy, policy.locked_s);
}

class Tally {
 public:
  explicit Tally(const Estate& estate) : rows(estate.rows), bytes(estate.rows * row_bytes) {}

  // `series`, which may be null, grows or shrinks to so many points like `like`.
  void add(const Series* series, uint64_t points, const Take& like) {
    for (size_t i = 0; series != nullptr && i < series->size(); ++i) {
      const Point& point = (*series)[i];
      if (point.has_tag(tag::hold)) ++points;
      rows -= point.snapshots.size();
      bytes -= point.snapshots.size() * row_bytes;
    }
    rows += points * like.items.size();
    for (const Take::Item& item : like.items) bytes += points * bytes_of(item.name, item.tags);
    depth = std::max(depth, points + 1);
  }
  uint64_t most(const Policy& policy, const Rules& rules) {
    const auto key = std::tuple(policy.every_s, rules.last, rules.periods);
    const auto known = known_.find(key);
    return known != known_.end() ? known->second : known_[key] = most_kept(rules, policy.every_s);
  }

  uint64_t rows, bytes, depth = 0;

 private:
  std::map<std::tuple<int64_t, uint32_t, std::array<uint32_t, 5>>, uint64_t> known_;
};

}  // namespace

std::vector<Demand> demands_of(const Estate& estate, uint64_t store_bytes) {
  Tally tally(estate);
  // A new point is there before the old one goes, and each site may need a base.
  for (const auto& [name, entity] : estate.entities) {
    for (const Row& volume : entity.volumes)
      tally.bytes += bytes_of(volume.name, volume.tags) - row_bytes;
    const Policy* const policy = estate.policy_of(entity);
    if (policy == nullptr) continue;
    Take like = scheduled_take(estate, entity, 1'000'000'000);
    if (!policy->definition.empty() && !entity.definition) {
      like.items.push_back(like.items[0]);
      ++tally.rows;
    }
    tally.add(estate.series(name),
              tally.most(*policy, own_rules(*policy)) + 1 + policy->remotes.size(), like);
  }
  for (const auto& [id, series] : estate.points) {
    const Policy* const policy = estate.config.find(series[0].policy);
    const auto delay = estate.delays_s.find(id.site);
    if (policy == nullptr || policy->every_s == 0 || delay == estate.delays_s.end()) continue;
    const Rules rules =
        with_all_of(policy->remote_keep, *policy, std::max(delay->second, policy->locked_s));
    Take like;
    for (const Row& row : series[0].snapshots) like.items.push_back({"", row.name, row.tags});
    tally.add(&series, tally.most(*policy, rules) + 1, like);
  }
  return {
      {"layers", tally.rows, limits::layers_max, "volumes and snapshots"},
      {"depth", tally.depth, limits::layers_per_chain_max, "layers below one volume"},
      {"state", tally.bytes + store_bytes, agreed_bytes_max, "bytes that the cluster agrees on"},
      {"store", store_bytes, limits::kv_bytes_max, "bytes in the key-value store"}};
}

uint64_t snapshots_after(const Estate& estate, const std::string& entity, const Now& now,
                         int64_t days) {
  const Series* const present = estate.series(entity);
  const auto alive = estate.entities.find(entity);
  const Policy* const policy =
      alive == estate.entities.end() ? nullptr : estate.policy_of(alive->second);
  Series series;
  if (policy != nullptr) {
    const int64_t first_s = slot_start(entity, policy->every_s, now.host_s) + policy->every_s;
    Point point{.entity = entity};
    for (const Row& volume : alive->second.volumes)
      point.snapshots.push_back({.tags = {{tag::volume, volume.global_id}}});
    if (!policy->definition.empty())
      point.snapshots.push_back({.tags = {{tag::volume, std::string(definition_ending)}}});
    point.of = static_cast<uint32_t>(point.snapshots.size());
    std::vector<int64_t> times =
        times_kept(own_rules(*policy), policy->every_s, first_s, now.host_s + days * 86400);
    if (present == nullptr || (*present)[0].time_s < first_s - policy->every_s)
      times.push_back(now.host_s);
    for (const int64_t time_s : times) {
      point.time_s = time_s;
      if (policy->locked_s != 0)
        point.snapshots[0].locked_s = time_s + policy->locked_s - now.host_s;
      series.push_back(point);
    }
  }
  if (present != nullptr) series.insert(series.end(), present->begin(), present->end());
  if (series.empty()) return 0;
  const int64_t later_s = days * 86400;
  for (Point& point : series)
    for (Row& snapshot : point.snapshots) snapshot.locked_s -= later_s;
  const auto whys =
      judge(estate, series, {now.host_s + later_s, now.cluster_s + later_s, now.due_s + later_s});
  uint64_t snapshots = 0;
  for (size_t i = 0; i < series.size(); ++i)
    if (whys[i] != Why::none) snapshots += series[i].snapshots.size();
  return snapshots;
}

}  // namespace sp::care
