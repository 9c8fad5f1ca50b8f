// Look: all that VolumeCare decides by, read from a cluster. The Line outlives the callback.
#pragma once
#include <functional>
#include <optional>
#include <string>

#include "backup/volumecare/line.h"
#include "backup/volumecare/plan.h"
#include "backup/volumecare/site_config.h"

namespace sp::keeper {

struct View {
  care::Estate estate;
  care::Now now;
  bool configured = false;  // else the estate has the defaults, which take nothing
  std::string location;     // of this cluster: what its global ids begin with
  api::Sites sites;
  BucketVersions versions;  // of the policies and the sites
};

// `config`: instead of the stored one. Code::invalid: the stored policies have faults.
void look(Line& line, std::optional<care::Config> config, std::function<void(Result<View>)> done);

}  // namespace sp::keeper
