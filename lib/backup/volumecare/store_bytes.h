// StoreBytes: how many bytes the points of this cluster take in a store, for bills. sp-backup
// writes one under the name of each store, and sp-stat reads them. Pure; plain values.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "api/schema.h"

namespace sp::care {

// It grows with the tenants, so it is apart from the states of the stores, which change often.
constexpr char store_bytes_bucket[] = "sp-store-bytes";

struct StoreBytes {
  uint64_t serial = 0;  // of the newest point that was counted
  uint64_t digest = 0;  // of the ids of all points that were counted
  // By map::owner_text(), which is empty for no tenant, and by template.
  std::map<std::string, std::map<std::string, uint64_t>> bytes{};
  void fields(api::Schema& v) {
    v("serial", serial);
    v("digest", digest);
    v("bytes", bytes);
  }
};

// None: the store has not been counted.
inline std::optional<StoreBytes> parse_store_bytes(std::string_view text) {
  const auto json = api::parse_json(text);
  auto counted = json.ok() ? api::decode<StoreBytes>(*json, "the bytes") : json.error();
  return counted.ok() ? std::optional(std::move(counted).value()) : std::nullopt;
}

}  // namespace sp::care
