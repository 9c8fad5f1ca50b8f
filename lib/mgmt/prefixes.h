// Prefixes: what may stand in front of a call to say which clusters are meant:
// [RemoteCommand/CLUSTER/][MultiCluster/][AllClusters/]. A location has one cluster here, so all of
// them mean this one. Pure.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::api {

struct Prefixes {
  std::optional<std::string_view> cluster;  // of RemoteCommand: a name, or ~ID
  bool all_clusters = false;

  // Takes them off the front of `path`, and refers to its text.
  explicit Prefixes(std::string_view& path);
  Status check_cluster(const map::Map& map) const;  // Code::not_found: another one is meant
};

// The answer to AllClusters/, of the whole answer of this cluster.
std::string as_one_of_all(const map::Map& map, std::string_view answer);

}  // namespace sp::api
