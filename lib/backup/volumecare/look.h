// Look: all that VolumeCare decides by, read from a cluster. The client outlives the task.
#pragma once
#include <optional>
#include <string>

#include "api/async_client.h"
#include "backup/volumecare/plan.h"
#include "backup/volumecare/site_config.h"
#include "platform/io/clock.h"

namespace sp::keeper {

struct View {
  care::Estate estate;
  care::Now now;
  bool configured = false;  // else the estate has the defaults, which take nothing
  std::string location;     // of this cluster: what its global ids begin with
  api::Sites sites;
  std::map<std::string, uint64_t> versions;  // of the policies and the sites
};

// `config`: instead of the stored one. Code::invalid: the stored policies have faults.
// `called`: a text for care::find_entity(). The estate then may lack what does not concern that
// entity, so it is not for a run, and does not tell which names are free.
Task<Result<View>> look(api::AsyncClient& client, io::Clock& clock,
                        std::optional<care::Config> config, std::string called = {});

}  // namespace sp::keeper
