#include "cluster/map/owner.h"

#include <fmt/format.h>

#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::map {

Owner owner_named(const Map& map, const std::string& tenant) {
  const auto row = map.tenants.find(tenant);
  if (row != map.tenants.end()) return {tenant, row->second.generation};
  // A request can outlive its tenant.
  const auto former = map.former_tenants.find(tenant);
  return {tenant, former == map.former_tenants.end() ? 0 : former->second.generation};
}

uint32_t next_generation(const Map& map, const std::string& name) {
  const auto former = map.former_tenants.find(name);
  if (former == map.former_tenants.end() || SP_PLANTED_BUG(owner_known_by_name)) return 0;
  return former->second.generation + 1;
}

std::string owner_text(const Owner& owner) {
  return owner.generation == 0 ? owner.name : fmt::format("{}/{}", owner.name, owner.generation);
}

Owner owner_from_text(std::string_view text) {
  const size_t slash = text.find('/');
  if (slash != 0 && slash != std::string_view::npos) {
    if (const auto number = parse_number(text.substr(slash + 1), UINT32_MAX); number.ok())
      return {std::string(text.substr(0, slash)), static_cast<uint32_t>(*number)};
  }
  return {std::string(text)};
}

// A '#' in front of the name is no character of a tag.
std::string owner_to_tag(const Owner& owner) {
  if (owner.is_none()) return "";
  if (owner.name[0] == '#') return fmt::format("{}.{}", owner.generation, owner.name.substr(1));
  return fmt::format("{}:{}", owner.generation, owner.name);
}

Owner owner_from_tag(std::string_view text) {
  const size_t end = text.find_first_of(".:");
  if (end == std::string_view::npos || end + 1 == text.size()) return {};
  const auto number = parse_number(text.substr(0, end), UINT32_MAX);
  if (!number.ok()) return {};
  return {fmt::format("{}{}", text[end] == '.' ? "#" : "", text.substr(end + 1)),
          static_cast<uint32_t>(*number)};
}

Status check_same_owner(const Owner& owner, const Owner& here) {
  if (owner == here) return {};
  if (here.is_none())
    return Error(
        Code::refused,
        fmt::format(
            "there is no tenant '{}'; create it first{}", owner.name,
            owner.generation == 0 ? "" : fmt::format(", with --generation {}", owner.generation)));
  return Error(Code::refused,
               fmt::format("tenant '{0}' is another customer, of generation {1} and not {2}; if "
                           "it is the same one, run 'sp-tenant update {0} --generation {2}'",
                           owner.name, here.generation, owner.generation));
}

Status check_has_owner(const Map& map, const Owner& owner) {
  return check_same_owner(
      owner, map.tenants.contains(owner.name) ? owner_named(map, owner.name) : Owner());
}

}  // namespace sp::map
