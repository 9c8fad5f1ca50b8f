// Customers: what tenants and clouds were promised, known without the product's idea of identity.
// Their machines are called *guests* here, and their volumes "guest-...". Each customer has a
// number that is never given out twice. Each check returns what is wrong.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/year/oracle.h"

namespace sp::year {

using CustomerId = uint32_t;  // 0: no tenant

struct Guest {
  std::string tenant, cloud;
  CustomerId customer = 0;
  bool is_in_plan = false;
  bool may_lack_tenant = false;  // it was restored where its customer is no tenant
  uint32_t copies = 0;           // that no move may reduce
};

std::map<MachineId, std::vector<const map::Volume*>> guests_at(const ModelSite& site);

// The volumes of each guest, by their site and name.
struct GuestVolume {
  Content content;
  std::string tenant;
  std::map<std::string, std::string> tags;
  bool operator==(const GuestVolume&) const = default;
};
using GuestVolumes = std::map<std::pair<std::string, std::string>, GuestVolume>;
using Picture = std::map<MachineId, GuestVolumes>;
void add_to_picture(Picture& picture, const ModelSite& site);
std::string check_unchanged(Picture before, Picture after, const std::set<MachineId>& except);

struct Customers {
  struct Newest {
    CustomerId customer = 0;
    uint32_t generation = 0;  // that the product has chosen for it
  };

  CustomerId customer_at(const ModelSite& site, const std::string& tenant) const;
  // Owners, copies, and that no recovery point has two machines.
  std::string check(const ModelSite& site) const;

  std::map<MachineId, Guest> guests;
  std::map<std::pair<std::string, std::string>, CustomerId> tenants;  // by site and name
  std::map<std::string, Newest> newest;                               // by name
  CustomerId last = 0;
};

}  // namespace sp::year
