#include "mgmt/policy.h"

#include <fmt/format.h>

#include "cluster/map/tenant_rules.h"
#include "mgmt/views.h"

namespace sp::api {

Policy::Policy(Fields& fields, const map::Tenant* of_tenant) : tenant(of_tenant) {
  template_name = fields.name("template", NameKind::template_);
  place_all = fields.name("placeAll", NameKind::placement_group);
  place_tail = fields.name("placeTail", NameKind::placement_group);
  place_head = fields.name("placeHead", NameKind::placement_group);
  copies = fields.number("replication", 1, limits::copies_max);
  if (fields.boolean("reuseServer").value_or(false))
    fields.fault("reuseServer: copies are never put on one server on purpose; leave it out");
}

bool Policy::agrees(const map::Template& row) const {
  return (!place_all || *place_all == row.place_all) &&
         (!place_tail || *place_tail == policy_group(row.place_tail, row)) &&
         (!place_head || *place_head == policy_group(row.place_head, row)) &&
         (!copies || *copies == row.copies);
}

bool Policy::allows(const std::string& name) const {
  return tenant == nullptr || map::may_use_template(*tenant, name);
}

bool Policy::empty() const {
  return !template_name && !place_all && !place_tail && !place_head && !copies;
}

const map::Template* choose_template(Fields& fields, const map::Map& map, const Policy& policy) {
  if (policy.template_name) {
    const auto at = map.templates.find(*policy.template_name);
    if (at == map.templates.end() || !policy.allows(at->first))
      fields.missing(fmt::format("template '{}' does not exist", *policy.template_name));
    else if (!policy.agrees(at->second))
      fields.fault(fmt::format(
          "placement and replication differ from those of template '{}': leave them out",
          at->first));
    else
      return &at->second;
    return nullptr;
  }
  if (policy.empty()) {
    fields.fault("template is missing");
    return nullptr;
  }
  for (const auto& [name, row] : map.templates) {
    if (policy.agrees(row) && policy.allows(name)) return &row;
  }
  fields.fault(
      "no template has this placement and replication: create one, or name one in 'template'");
  return nullptr;
}

const map::Template* wanted_template(Fields& fields, const map::Map& map, const Policy& policy,
                                     const std::string& present) {
  if (policy.empty()) return nullptr;
  const auto now = map.templates.find(present);
  if (!policy.template_name && now != map.templates.end() && policy.agrees(now->second))
    return &now->second;
  return choose_template(fields, map, policy);
}

std::string template_of_clones(const map::Volume& snapshot) {
  const auto tag = snapshot.tags.find(std::string(template_tag));
  return tag == snapshot.tags.end() ? snapshot.template_name : tag->second;
}

LimitsWish::LimitsWish(Fields& fields) {
  if (const auto limit = fields.limit("iops")) {
    iops_in_thousandths = limit->thousandths != 0;
    iops = iops_in_thousandths ? limit->whole * 1000 + limit->thousandths : limit->whole;
  }
  if (const auto limit = fields.limit("bw"))
    bandwidth = limit->whole + (limit->thousandths != 0 ? 1 : 0);
  guaranteed = fields.number("guaranteedIops", 0, map::guaranteed_iops_max);
  if (iops && *iops > UINT32_MAX)
    fields.fault("iops: at most 4294967295, with a fraction 4294967; or \"-\" for unlimited");
  if (bandwidth && *bandwidth > map::bytes_per_second_max)
    fields.fault("bw: at most 1 EiB a second, or \"-\" for unlimited");
  const auto type = fields.text("limitType");
  if (!type) return;
  if (*type != "total" && *type != "perGiB") fields.fault("limitType: \"total\" or \"perGiB\"");
  per_gib = *type == "perGiB";
}

map::Limits LimitsWish::on(const map::Limits& before) const {
  const bool type = per_gib.value_or(before.per_gib);
  const map::Limits base = type == before.per_gib ? before : map::Limits{};
  return {iops.value_or(base.iops), bandwidth.value_or(base.bytes_per_second), type,
          static_cast<uint32_t>(guaranteed.value_or(before.guaranteed_iops)),
          iops ? iops_in_thousandths : base.iops_in_thousandths};
}

}  // namespace sp::api
