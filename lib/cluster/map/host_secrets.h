// Where the secrets of hosts (map::HostSecret) are left out: in the map of clients that are no
// target service, and in the journals on disks (map/journal.h). Pure.
#pragma once
#include <string_view>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// As encode(), without any row of host_secrets.
std::vector<std::byte> encode_without_secrets(const Map& map, bool with_buckets);

// A host whose secret is not known after a rebuild gets this, followed by random digits that nobody
// is told. So every version of a target service refuses the host. It begins as secrets of NVMe
// must, so that other settings of such a host can be changed.
constexpr std::string_view lost_secret_prefix = "DHHC-1:lost:";
inline bool is_lost(const HostSecret& row) { return row.secret.starts_with(lost_secret_prefix); }

}  // namespace sp::map
