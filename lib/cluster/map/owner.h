// Owner: who a volume belongs to, in all members of a system and at all sites. Pure; plain values.
//
// Each cluster has its own tenants (map/tenant.h), and a name can be given out again. So two
// tenants are the same customer if they have the same name and the same *generation*. Within one
// cluster the name is enough, because a tenant leaves nothing behind when it is deleted.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::map {

constexpr uint32_t tenant_generation_max = 1'000'000'000;
// Of the snapshots of a recovery point: owner_to_tag(). A volume has this tag while it is in a
// cluster that cannot give it to its owner.
constexpr char owner_tag[] = "vc-owner";

struct Owner {
  std::string name;  // empty: no tenant
  uint32_t generation = 0;

  bool is_none() const { return name.empty(); }
  auto operator<=>(const Owner&) const = default;
};

// `tenant`: a name of this cluster, or empty.
Owner owner_named(const Map& map, const std::string& tenant);
// Of the next customer that gets this name here.
uint32_t next_generation(const Map& map, const std::string& name);

// "acme", or "acme/1" for a generation above 0. No tenant has such a name, so a member that knows
// no generations takes it for a stranger.
std::string owner_text(const Owner& owner);
Owner owner_from_text(std::string_view text);
// In the characters of a tag: "0:acme". Anything else is read as no tenant.
std::string owner_to_tag(const Owner& owner);
Owner owner_from_tag(std::string_view text);

// `here`: the tenant of that name in some cluster, or none. Code::refused, with the remedy, unless
// it is `owner`.
Status check_same_owner(const Owner& owner, const Owner& here);
Status check_has_owner(const Map& map, const Owner& owner);

}  // namespace sp::map
