// The buckets of the key-value store in which the product keeps its own settings and locks. Pure.
#pragma once
#include <cstdint>
#include <string_view>

namespace sp::map {

// They may take this much beyond limits::kv_bytes_max, so that a store which users have filled
// stops neither a fail-over nor the recovery points.
constexpr uint64_t system_buckets_reserve_bytes = 1u << 20;

// Those of sites, fail-over plans, VolumeCare and the API.
inline bool is_system_bucket(std::string_view name) {
  return name.starts_with("sp-") || name.starts_with("vc-") || name.starts_with("site-") ||
         name.starts_with("dr-lock.") || name == "sites" || name == "dr" || name == "volumecare";
}

}  // namespace sp::map
