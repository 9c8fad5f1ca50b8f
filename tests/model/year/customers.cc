#include "model/year/customers.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "backup/volumecare/freezing.h"
#include "cluster/map/volume_guards.h"
#include "mgmt/requests/moving.h"

namespace sp::year {

std::map<MachineId, std::vector<const map::Volume*>> guests_at(const ModelSite& site) {
  const map::Map& map = site.cluster.map();
  std::map<MachineId, std::vector<const map::Volume*>> guests;
  for (const auto& [id, row] : map.volumes)
    if (row.name.starts_with("guest-") && !map::is_snapshot(map, id) && api::is_shown(map, id))
      guests[machine_in(site.cluster, id)].push_back(&row);
  return guests;
}

void add_to_picture(Picture& picture, const ModelSite& site) {
  for (const auto& [machine, volumes] : guests_at(site))
    for (const map::Volume* const row : volumes) {
      auto tags = row->tags;
      map::erase_gates(tags);         // any talk of the sites sets them
      tags.erase(care::tag::frozen);  // and any run of the policies this one
      picture[machine][{site.name, row->name}] = {site.cluster.content_of(row->id), row->tenant,
                                                  tags};
    }
}

std::string check_unchanged(Picture before, Picture after, const std::set<MachineId>& except) {
  for (const auto& [machine, volumes] : after) before.try_emplace(machine);
  for (const auto& [machine, volumes] : before)
    if (!except.contains(machine) && after[machine] != volumes)
      return fmt::format("the step was refused or is not about machine {}, and has changed it",
                         machine);
  return "";
}

CustomerId Customers::customer_at(const ModelSite& site, const std::string& tenant) const {
  return tenant.empty() ? 0 : tenants.at({site.name, tenant});
}

std::string Customers::check(const ModelSite& site) const {
  const map::Map& map = site.cluster.map();
  for (const auto& [machine, volumes] : guests_at(site)) {
    const Guest& guest = guests.at(machine);
    for (const map::Volume* const row : volumes) {
      const CustomerId owner = customer_at(site, row->tenant);
      if (owner != guest.customer && (owner != 0 || !guest.may_lack_tenant))
        return fmt::format("{} of customer {} belongs to customer {} at {}", row->name,
                           guest.customer, owner, site.name);
      // After a revert to a lower tier, a volume has the copies of that tier until it is back.
      const std::string& home =
          row->template_name == "cold" ? mgmt::destination_of(map, *row) : row->template_name;
      if (map.groups.at(map.templates.at(home).group).copies < guest.copies)
        return fmt::format("{} has lost a copy at {}", row->name, site.name);
    }
  }
  std::map<std::pair<MachineId, std::string>, int> missing;  // snapshots, of each own point
  for (const auto& [id, row] : map.volumes) {
    if (!row.name.starts_with("guest-") || !row.tags.contains("vc-of") || !api::is_shown(map, id) ||
        map.lineages.at(id).delete_at_s != 0)
      continue;
    --missing
          .try_emplace({machine_in(site.cluster, id), row.tags.at("vc-slot")},
                       std::stoi(row.tags.at("vc-of")))
          .first->second;
  }
  for (const auto& [point, count] : missing)
    if (count > 0)
      return fmt::format("the point {} of machine {} at {} counts volumes of another", point.second,
                         point.first, site.name);
  return "";
}

}  // namespace sp::year
