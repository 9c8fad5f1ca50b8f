#include "cluster/map/limit_rules.h"

#include "platform/base/checksum.h"

namespace sp::map {

const Template* class_of(const Map& map, const std::map<std::string, std::string>& tags) {
  const auto tag = tags.find(class_tag);
  const auto row = tag == tags.end() ? map.templates.end() : map.templates.find(tag->second);
  return row == map.templates.end() ? nullptr : &row->second;
}

Rates rates_in_force(const Volume& volume) {
  if (volume.temporary.length_s != 0) return volume.temporary.rates;
  return volume.limits.for_size(volume.size_bytes);
}

const Tenant* limited_tenant_of(const Map& map, const Volume& volume) {
  const auto row = map.tenants.find(volume.tenant);
  return row == map.tenants.end() || row->second.rates.empty() ? nullptr : &row->second;
}

const Service* accountant_of(const Map& map, const std::string& tenant) {
  const uint64_t seed = crc64(as_bytes(std::string_view(tenant)));
  const auto rank = [seed](const Service& server) { return mix64(seed ^ server.id.packed()); };
  const Service* best = nullptr;
  for (const auto& [id, service] : map.services) {
    if (id.kind != ServiceKind::server || !service.up) continue;
    if (best == nullptr || rank(service) > rank(*best)) best = &service;
  }
  return best;
}

}  // namespace sp::map
