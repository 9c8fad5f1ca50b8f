#include "mgmt/prefixes.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"

namespace sp::api {

Prefixes::Prefixes(std::string_view& path) {
  const auto take = [&path](std::string_view prefix) {
    const bool there = path.starts_with(prefix);
    if (there) path.remove_prefix(prefix.size());
    return there;
  };
  if (take("RemoteCommand/")) {
    cluster = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(cluster->size() + 1, path.size()));
  }
  take("MultiCluster/");
  all_clusters = take("AllClusters/");
}

Status Prefixes::check_cluster(const map::Map& map) const {
  const std::string own = "~" + location_id(map.cluster.id);
  if (!cluster || *cluster == own || *cluster == map.cluster.name) return {};
  return Error(Code::not_found,
               fmt::format("RemoteCommand: this is cluster '{}', {}, and it passes no calls on to "
                           "'{}': ask a management service there",
                           map.cluster.name, own, cluster->substr(0, 64)));
}

std::string as_one_of_all(const map::Map& map, std::string_view answer) {
  Json json;
  json.begin_object().put_number("generation", map.index).key("data").begin_object();
  json.key("clusters").begin_array().begin_object();
  json.put("clusterId", location_id(map.cluster.id)).put("clusterName", map.cluster.name);
  json.key("response").raw(answer).end_object().end_array();
  return json.end_object().end_object().take();
}

}  // namespace sp::api
