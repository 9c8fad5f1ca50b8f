// Prefixes: what may stand in front of a call to say which clusters are meant:
// [RemoteCommand/CLUSTER/][MultiCluster/][AllClusters/]. In a cluster that is in no system, all of
// them mean this one. Between members, AtOwner/ takes the place of MultiCluster/.
// [DryRun/][ExistOk/] follow them. These are prefixes because an older service refuses a path that
// it does not know, while it would ignore a header and make the change. Pure.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "cluster/map/map.h"
#include "mgmt/planning/api_names.h"
#include "platform/base/result.h"

namespace sp::mgmt {

// Token::rules: the driver rules, with MultiCluster/ implied. Some drivers cannot send it.
inline constexpr char multi_cluster_rules[] = "multi-cluster";

struct Prefixes {
  std::optional<std::string_view> cluster;  // of RemoteCommand: a name, or ~ID
  bool multi_cluster = false, at_owner = false, all_clusters = false;
  bool dry_run = false, exist_ok = false;

  // Takes them off the front of `path`, and refers to its text.
  explicit Prefixes(std::string_view& path, bool is_of_member = true);
  std::string passed_on(std::string_view call) const;  // with DryRun/ and ExistOk/ as given
  Status check_cluster(const map::Map& map) const;     // Code::not_found: another one is meant
  // The member of the system that RemoteCommand names, unless that is this cluster; or null.
  const map::SystemMember* other_member(const map::Map& map) const;
  bool means_several(const map::Map& map) const;  // AllClusters, in a system
};

// The answer to AllClusters/, of the whole answer of this cluster.
std::string as_one_of_all(const map::Map& map, std::string_view answer);

}  // namespace sp::mgmt
