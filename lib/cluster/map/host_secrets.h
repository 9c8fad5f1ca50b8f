// The secrets of hosts (map::HostSecret). A secret is in clear, sealed (map/sealing.h) or lost.
// Clients that are no target service get none, and the journals on disks get none in clear. Pure.
#pragma once
#include <string_view>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::map {

// As encode(), without any row of host_secrets.
std::vector<std::byte> encode_without_secrets(const Map& map, bool with_buckets);

// A host whose secret is not known after a rebuild gets this, followed by random digits that nobody
// is told. So every version of a target service refuses the host. It begins as secrets of NVMe
// must, so that other settings of such a host can be changed.
constexpr std::string_view lost_secret_prefix = "DHHC-1:lost:";
inline bool is_lost(const HostSecret& row) { return row.secret.starts_with(lost_secret_prefix); }

// Then follow SecretKey::id, a colon and hex digits. No secret in clear has a control character.
constexpr std::string_view sealed_prefix = "\tsealed:";
inline bool is_sealed(std::string_view secret) { return secret.starts_with(sealed_prefix); }
std::string sealing_key_of(std::string_view secret);  // empty if it is not sealed
bool is_in_clear(const HostSecret& row);              // one of its secrets is

const Sealing* sealing_of(const Map& map);  // null: sealed secrets are not required

struct SealingProgress {
  bool is_required = false;
  size_t hosts_in_clear = 0;
  std::vector<NodeId> nodes_to_wipe;  // their beacons' files may still hold secrets in clear
  bool is_done() const { return is_required && hosts_in_clear == 0 && nodes_to_wipe.empty(); }
};
SealingProgress sealing_progress(const Map& map);

// Whether these secrets in clear suit the host. Code::invalid.
Status check_secrets(const TargetHost& host, const HostSecret& secrets);
// For check_secrets: each sealed secret is replaced by a text that passes.
HostSecret with_stand_ins(HostSecret row);

}  // namespace sp::map
