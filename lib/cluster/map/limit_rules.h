// Which I/O limits hold for a volume, and which server counts the I/O of a tenant. Pure.
#pragma once
#include <map>
#include <string>

#include "cluster/map/map.h"

namespace sp::map {

// Its value names the template whose limits a volume gets, wherever the volume is stored.
inline constexpr char class_tag[] = "qc";
// Null: the tag is absent, or names no template.
const Template* class_of(const Map& map, const std::map<std::string, std::string>& tags);

Rates rates_in_force(const Volume& volume);
// Null: the volume has no tenant, or the tenant has no limit.
const Tenant* limited_tenant_of(const Map& map, const Volume& volume);
// One of the servers that are up, by rendezvous hashing (Thaler and Ravishankar, 1998). So the loss
// of another server changes nothing. Null: none is up.
const Service* accountant_of(const Map& map, const std::string& tenant);

}  // namespace sp::map
