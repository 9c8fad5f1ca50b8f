#include "mgmt/planning/security_points.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/findings.h"
#include "cluster/map/host_secrets.h"
#include "cluster/map/node_roles.h"
#include "mgmt/planning/computer_tokens.h"

namespace sp::mgmt {

namespace {

constexpr char name_of_disks_point[] = "disks";

SecurityPoint point_if(bool is_open, SecurityPoint point) {
  return is_open ? point : SecurityPoint{point.name, "", ""};
}

SecurityPoint hypervisors_point(const map::Map& map) {
  std::vector<std::string> nodes;
  for (const auto& [id, node] : map.nodes) {
    const auto key = map.node_keys.find(id);
    if (key != map.node_keys.end() && key->second.is_revoked) continue;
    if (map::is_confined(map::roles_in_use(map, id)) && !map::is_confined(map::roles_of(map, id)))
      nodes.push_back(std::to_string(id));
  }
  return point_if(!nodes.empty(), {"hypervisors", "all volumes are open to node " + some_of(nodes),
                                   "sp-node roles NODE client"});
}

SecurityPoint plain_tokens_point(const map::Map& map, int64_t now_ms) {
  std::vector<std::string> tokens;
  for (const auto& [id, token] : map.tokens) {
    if (id != map::first_token_id && token.is_valid_at(now_ms) && token.allows_plain_http)
      tokens.push_back(token.name);
  }
  return point_if(!tokens.empty(), {"plain-tokens", "plain HTTP is allowed for " + some_of(tokens),
                                    "sp-token update NAME --plain-http no"});
}

SecurityPoint left_tokens_point(const map::Map& map) {
  std::vector<std::string> tokens;
  for (const map::Token* const token : tokens_left_behind(map)) tokens.push_back(token->name);
  return point_if(!tokens.empty(),
                  {"left-tokens", "computers that have left still have " + some_of(tokens),
                   "sp-token revoke NAME"});
}

SecurityPoint secrets_point(const map::Map& map) {
  const map::SealingProgress progress = map::sealing_progress(map);
  if (!progress.is_required)
    return {"secrets", "secrets of hosts are stored in clear text", "sp-security require secrets"};
  return point_if(!progress.is_done(),
                  {"secrets", "not all secrets of hosts are sealed yet", "sp-target secrets"});
}

SecurityPoint disks_point(const map::Map& map) {
  size_t in_clear = 0;
  for (const auto& [id, disk] : map.disks) {
    const auto row = map.disk_encryption.find(id);
    if (row == map.disk_encryption.end() || !row->second.is_encrypted()) ++in_clear;
  }
  return point_if(in_clear != 0,
                  {name_of_disks_point,
                   fmt::format("{} of {} disks are not encrypted", in_clear, map.disks.size()),
                   "man sp-encryption"});
}

}  // namespace

std::vector<SecurityPoint> security_points(const map::Map& map, int64_t now_ms) {
  const map::Cluster& cluster = map.cluster;
  return {
      point_if(!cluster.data_encrypted,
               {"data", "volume data travels in clear text", "sp-security encrypt-data yes"}),
      point_if(!cluster.node_keys_required,
               {"wire", "the cluster key admits any service", "sp-security require wire"}),
      hypervisors_point(map),
      point_if(!cluster.api_tls_required,
               {"api", "the API and the metrics accept plain HTTP", "sp-security require api"}),
      point_if(!map::is_first_token_ended(map),
               {"first-token", "the shared first token allows everything", "sp-setup --harden"}),
      plain_tokens_point(map, now_ms),
      disks_point(map),
      secrets_point(map),
      left_tokens_point(map),
  };
}

bool is_hardened(const map::Map& map, int64_t now_ms) {
  return std::ranges::all_of(security_points(map, now_ms), [](const SecurityPoint& point) {
    return point.risk.empty() || point.name == name_of_disks_point;
  });
}

Status check_keys_of_nodes(const map::Map& map) {
  for (const auto& [id, node] : map.nodes) {
    const auto row = map.node_keys.find(id);
    const bool has_key = row != map.node_keys.end() && !row->second.key.empty();
    if (!node.up || (has_key && row->second.keyless.empty())) continue;
    return Error(Code::refused,
                 fmt::format("a host needs node keys on all nodes, and {} has none; "
                             "see 'sp-node keys'",
                             has_key ? row->second.keyless : fmt::format("node {}", id)));
  }
  return {};
}

}  // namespace sp::mgmt
