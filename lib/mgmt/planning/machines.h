// The virtual machines of a map, as backup/volumecare/identity.h defines them. Pure.
#pragma once
#include <string>
#include <vector>

#include "backup/volumecare/identity.h"
#include "backup/volumecare/policy.h"
#include "cluster/map/map.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

class VolumeIndex;

std::string care_text_of(const map::Map& map);                 // empty: there are no policies
Result<care::Config> care_config_of(const std::string& text);  // the defaults for an empty text

// The volumes that lists show and that have this tag. Without an index, it reads all rows.
std::vector<const map::Volume*> volumes_tagged(const map::Map& map, const VolumeIndex* index,
                                               const std::string& name, std::string_view value);

struct MachineOfVolume {
  care::Membership membership;
  std::vector<VolumeId> others;  // its other volumes here, in ascending order
  bool shares_label = false;     // with another machine here
};
// `volume` takes the place of the row with its serial, if there is one.
MachineOfVolume machine_of(const map::Map& map, const care::Config& config, const care::Row& volume,
                           const VolumeIndex* index = nullptr);

// The name of a plan of disaster recovery that has this machine; empty: none.
Result<std::string> plan_that_selects(const map::Map& map, const std::string& entity,
                                      std::span<const care::Row> volumes);

}  // namespace sp::mgmt
