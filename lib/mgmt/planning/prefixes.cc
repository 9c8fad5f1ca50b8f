#include "mgmt/planning/prefixes.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "mgmt/planning/forms.h"
#include "platform/base/reason.h"

namespace sp::mgmt {

Prefixes::Prefixes(std::string_view& path, bool is_of_member) {
  const auto take = [&path](std::string_view prefix) {
    const bool there = path.starts_with(prefix);
    if (there) path.remove_prefix(prefix.size());
    return there;
  };
  if (take("RemoteCommand/")) {
    cluster = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(cluster->size() + 1, path.size()));
  }
  multi_cluster = take("MultiCluster/");
  at_owner = is_of_member && !multi_cluster && take("AtOwner/");
  all_clusters = take("AllClusters/");
  dry_run = take("DryRun/");
  exist_ok = take("ExistOk/");
}

std::string Prefixes::passed_on(std::string_view call) const {
  return fmt::format("{}{}{}", dry_run ? "DryRun/" : "", exist_ok ? "ExistOk/" : "", call);
}

Status Prefixes::check_cluster(const map::Map& map) const {
  const std::string own = "~" + location_id(map.cluster.id);
  if (!cluster || *cluster == own) return {};
  const bool is_in_system = !map::peers_of(map.system_members, map.cluster.id).empty();
  // A name in the system goes before the name in sp.toml, which several members may have.
  const auto* const member = is_in_system ? find_member(map.system_members, *cluster) : nullptr;
  if (member != nullptr ? member->id == map.cluster.id : *cluster == map.cluster.name) return {};
  if (is_in_system)
    return Error(Code::not_found,
                 fmt::format("RemoteCommand: the system has no member '{}': see 'sp-system list'",
                             cluster->substr(0, 64)))
        .because(Reason::unknown_cluster);
  return Error(Code::not_found,
               fmt::format("RemoteCommand: this is cluster '{}', {}, and it passes no calls on to "
                           "'{}': ask a management service there",
                           map.cluster.name, own, cluster->substr(0, 64)))
      .because(Reason::unknown_cluster);
}

const map::SystemMember* Prefixes::other_member(const map::Map& map) const {
  const auto* const member = cluster ? find_member(map.system_members, *cluster) : nullptr;
  return member != nullptr && member->id != map.cluster.id && member->stays() ? member : nullptr;
}

bool Prefixes::means_several(const map::Map& map) const {
  return all_clusters && !map::peers_of(map.system_members, map.cluster.id).empty();
}

std::string as_one_of_all(const map::Map& map, std::string_view answer) {
  Json json;
  json.begin_object().put_number("generation", map.index).key("data").begin_object();
  json.key("clusters").begin_array().begin_object();
  json.put("clusterId", location_id(map.cluster.id)).put("clusterName", map.cluster.name);
  json.key("response").raw(answer).end_object().end_array();
  return json.end_object().end_object().take();
}

}  // namespace sp::mgmt
