// The virtual machines of a map, as backup/volumecare/identity.h defines them. Pure.
#pragma once
#include <string>
#include <vector>

#include "backup/volumecare/identity.h"
#include "backup/volumecare/policy.h"
#include "cluster/map/map.h"

namespace sp::api {

class Context;

std::string care_text_of(const map::Map& map);                 // empty: there are no policies
Result<care::Config> care_config_of(const std::string& text);  // the defaults for an empty text

struct MachineOfVolume {
  care::Membership membership;
  std::vector<VolumeId> others;  // its other volumes here, in ascending order
  bool shares_label = false;     // with another machine here
};
// `volume` takes the place of the row with its serial, if there is one.
MachineOfVolume machine_of(const map::Map& map, const care::Config& config,
                           const care::Row& volume);

// Before a row of the map is undeleted or gets another tenant. Code::refused if it would join a
// machine, and their recovery points show that they were two. If these show nothing, the answer to
// the request gets a note.
Status check_joins_no_stranger(Context& context, VolumeId volume, const std::string& tenant);
// For an administrator who has created this volume without the tenant that others suggest.
void note_missing_tenant(Context& context, const map::Volume& volume, VolumeId snapshot);

}  // namespace sp::api
