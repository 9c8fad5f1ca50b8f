#include "mgmt/planning/policy.h"

#include <fmt/format.h>

#include "cluster/map/snapshot_tags.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

bool agrees_with(const TemplateChoice& choice, const map::Template& row) {
  return (choice.place_all.empty() || choice.place_all == row.place_all) &&
         (choice.place_tail.empty() || choice.place_tail == policy_group(row.place_tail, row)) &&
         (choice.place_head.empty() || choice.place_head == policy_group(row.place_head, row)) &&
         (choice.copies == 0 || choice.copies == row.copies);
}

}  // namespace

bool is_template_allowed(const map::Tenant* tenant, const std::string& name) {
  return tenant == nullptr || map::may_use_template(*tenant, name);
}

const map::Template* choose_template(Fields& faults, const map::Map& map,
                                     const TemplateChoice& choice, const map::Tenant* tenant) {
  if (!choice.template_name.empty()) {
    const auto at = map.templates.find(choice.template_name);
    if (at == map.templates.end() || !is_template_allowed(tenant, at->first))
      faults.missing(fmt::format("template '{}' does not exist", choice.template_name));
    else if (!agrees_with(choice, at->second))
      faults.fault(fmt::format(
          "placement and replication differ from those of template '{}': leave them out",
          at->first));
    else
      return &at->second;
    return nullptr;
  }
  if (choice.empty()) {
    faults.fault("template is missing");
    return nullptr;
  }
  for (const auto& [name, row] : map.templates) {
    if (agrees_with(choice, row) && is_template_allowed(tenant, name)) return &row;
  }
  faults.fault(
      "no template has this placement and replication: create one, or name one in 'template'");
  return nullptr;
}

std::string wanted_template(Fields& faults, const map::Map& map, const TemplateChoice& choice,
                            const map::Tenant* tenant, const std::string& present) {
  if (choice.empty()) return present;
  const auto now = map.templates.find(present);
  if (choice.template_name.empty() && now != map.templates.end() &&
      agrees_with(choice, now->second))
    return present;
  const map::Template* const chosen = choose_template(faults, map, choice, tenant);
  return chosen == nullptr ? present : chosen->name;
}

std::string template_of_clones(const map::Volume& snapshot) {
  const auto tag = snapshot.tags.find(map::template_tag);
  return tag == snapshot.tags.end() ? snapshot.template_name : tag->second;
}

// A limit for each GiB grows with the volume, so it contradicts no guarantee.
void check_guarantee(Fields& faults, const LimitsWish& wish, const map::Limits& after) {
  if ((!wish.iops && !wish.guaranteed_iops) || after.per_gib || after.iops == 0) return;
  const uint64_t most = after.iops_in_thousandths ? after.iops / 1000 : after.iops;
  if (after.guaranteed_iops <= most) return;
  faults.fault(fmt::format(
      "a limit of at most {} operations a second contradicts the guarantee of at least {}: lower "
      "the guarantee, or raise the limit",
      most, after.guaranteed_iops));
}

}  // namespace sp::mgmt
