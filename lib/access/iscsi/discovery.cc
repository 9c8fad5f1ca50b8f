#include "access/iscsi/discovery.h"

#include <algorithm>

#include "cluster/map/target_rules.h"
#include "platform/base/text.h"

namespace sp::iscsi {
namespace {

// Without any, an initiator goes on with the address that it has asked.
std::string addresses_of(const target::Group& group) {
  const bool has_own = std::ranges::any_of(group.portals, &target::Portal::of_group);
  std::string text;
  for (const target::Portal& portal : group.portals) {
    const auto ip = map::Network::parse(portal.address.host);
    if (portal.of_group != has_own || !ip || !ip->can_be_a_host()) continue;
    add_key(text, "TargetAddress", portal.address.text() + ',' + std::to_string(portal.network));
  }
  return text;
}

}  // namespace

std::string send_targets(const target::View& view, const Terms& terms, std::string_view value) {
  std::string text;
  const bool all = value == "All", normal = !terms.target.empty();
  if (all && normal) {
    add_key(text, "SendTargets", "Reject");
    return text;
  }
  const std::string wanted = value.empty() ? terms.target : lower_case(value);
  if (normal && wanted != terms.target) return text;
  for (const auto& [name, group] : view.groups) {
    if (group.portals.empty()) continue;
    const std::string addresses = addresses_of(group);
    for (const auto& [number, exported] : group.exports) {
      if (!all && exported.name != wanted) continue;
      if (!view.admits(exported, terms.host, terms.peer)) continue;
      add_key(text, "TargetName", exported.name);
      text += addresses;
    }
  }
  return text;
}

}  // namespace sp::iscsi
