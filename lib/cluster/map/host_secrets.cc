#include "cluster/map/host_secrets.h"

#include <algorithm>

#include "cluster/map/target_rules.h"

namespace sp::map {

std::string sealing_key_of(std::string_view secret) {
  if (!is_sealed(secret)) return "";
  secret.remove_prefix(sealed_prefix.size());
  return std::string(secret.substr(0, secret.find(':')));
}

bool is_in_clear(const HostSecret& row) {
  const auto is_clear = [](const std::string& text) { return !text.empty() && !is_sealed(text); };
  return (is_clear(row.secret) && !is_lost(row)) || is_clear(row.target_secret);
}

const Sealing* sealing_of(const Map& map) {
  return map.sealings.empty() ? nullptr : &map.sealings.begin()->second;
}

SealingProgress sealing_progress(const Map& map) {
  SealingProgress progress;
  for (const auto& [name, row] : map.host_secrets)
    if (is_in_clear(row)) ++progress.hosts_in_clear;
  const Sealing* const sealing = sealing_of(map);
  if (sealing == nullptr) return progress;
  progress.is_required = true;
  for (const auto& [id, node] : map.nodes) {
    const auto key = map.node_keys.find(id);
    const bool is_revoked = key != map.node_keys.end() && key->second.is_revoked;
    if (!is_revoked && !std::ranges::binary_search(sealing->wiped, id))
      progress.nodes_to_wipe.push_back(id);
  }
  return progress;
}

Status check_secrets(const TargetHost& host, const HostSecret& secrets) {
  constexpr size_t secret_bytes_max = 255;
  const std::string who = "host '" + host.name + "'";
  for (const std::string* text :
       {&host.user, &host.target_user, &secrets.secret, &secrets.target_secret})
    if (text->size() > secret_bytes_max ||
        std::ranges::any_of(*text, [](unsigned char c) { return c < ' '; }))
      return Error(Code::invalid,
                   who + ": users and secrets are one line of at most 255 characters");
  if (secrets.secret.empty() && !secrets.target_secret.empty())
    return Error(Code::invalid, who + ": a secret of the target needs one of the host; give both");
  // Else whoever can ask the target gets the answer to its challenge from it (RFC 7143, 9.2.1).
  if (!secrets.secret.empty() && secrets.secret == secrets.target_secret)
    return Error(Code::invalid, who + ": host and target need different secrets");
  if (protocol_of_host(host.name) == Protocol::iscsi) {
    if ((host.user.empty() && !secrets.secret.empty()) ||
        (host.target_user.empty() && !secrets.target_secret.empty()))
      return Error(Code::invalid, who + ": CHAP needs a user with each secret");
    return {};
  }
  for (const std::string* secret : {&secrets.secret, &secrets.target_secret})
    if (!secret->empty() && !secret->starts_with("DHHC-1:"))
      return Error(Code::invalid, who + ": a secret of NVMe begins with DHHC-1:; " +
                                      "'nvme gen-dhchap-key' makes one");
  return {};
}

HostSecret with_stand_ins(HostSecret row) {
  if (is_sealed(row.secret)) row.secret = "DHHC-1:sealed:host";
  if (is_sealed(row.target_secret)) row.target_secret = "DHHC-1:sealed:target";
  return row;
}

}  // namespace sp::map
