#include "backup/stores/local_points.h"

#include "backup/sites/backlog.h"
#include "backup/stores/format.h"

namespace sp::stores {

std::map<uint64_t, LocalPoint> local_points(const map::Map& map, const std::string& store) {
  std::map<uint64_t, LocalPoint> all;
  for (auto& [id, series] : sites::own_points(map)) {
    for (care::Point& point : series) {
      if (!point.whole()) continue;
      LocalPoint& local = all[point.serial];
      for (const care::Row& row : point.snapshots)
        local.identities.push_back(
            api::identity_of(map, map.volumes.at(static_cast<VolumeId>(row.serial))));
      local.key = point_key(local.identities);
      local.sent = point.snapshots.front().tag(api::site_tag::sent + store);
      local.point = std::move(point);
    }
  }
  return all;
}

Task<Status> tag_as_sent(sites::Home& home, care::Point point, std::string store,
                         std::string value) {
  sites::Pairs tags{{api::site_tag::sent + store, value}};
  // Retention leaves a point alone while it is uploaded, and its lag counts until it is stored.
  if (value == sent::begun) tags[api::site_tag::base + store] = "1";
  if (value.empty()) tags[api::site_tag::base + store] = "";
  for (auto row = point.snapshots.rbegin(); row != point.snapshots.rend(); ++row)
    SP_AWAIT_CHECK(home.tag_snapshot(static_cast<VolumeId>(row->serial), tags));
  co_return {};
}

std::vector<uint32_t> remote_rules(const care::Policy& policy) {
  std::vector<uint32_t> rules{policy.remote_keep.last};
  for (const uint32_t count : policy.remote_keep.periods) rules.push_back(count);
  return rules;
}

}  // namespace sp::stores
