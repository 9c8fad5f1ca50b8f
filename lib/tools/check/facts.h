// Facts: how recovery points, other sites and plans stand, as plain values, for whoever raises
// alarms. They come from this cluster alone: no other site is called.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::cli {
class Remote;
}
namespace sp::vcctl {
class Cluster;
}

namespace sp::check {

struct CareFacts {
  struct Late {  // its newest whole point is older than three slots
    std::string entity;
    int64_t age_s = 0;
  };
  struct Problem {
    std::string entity, text;  // `entity` is empty for a fault of the stored policies
  };
  struct Run {
    int64_t time_s = 0;
    bool braked = false;
    std::string error;
  };
  struct Site {
    std::string name;
    bool is_sent_to = false;                // a policy sends points there, or a backup waits
    int64_t heard_s = 0;                    // when it answered last; 0: never
    std::string error;                      // of the last run of sp-replicate
    std::vector<std::string> bad_copies{};  // what 'sp-replicate verify' has found, and still holds
  };
  // Of an entity that is sent: the age of the newest point that the site has confirmed. Of a site
  // that sends: of the entity that is least late, as one that it has deleted only grows older here.
  struct Lag {
    std::string site, entity;
    bool is_received = false;
    int64_t lag_s = 0, objective_s = 0;
    bool is_backup = false;  // `entity` is the name of the backup that has waited longest
  };
  struct Plan {
    std::string name;
    bool stands_by = false;                  // tests are made where it does
    int64_t tested_s = 0, test_every_s = 0;  // 0: never; no test is demanded
    bool test_passed = false;
    std::string owner;
    bool superseded = false;  // the term is the other site's, and the plan is not given up here
    uint64_t attached_unowned = 0;     // its volumes that are in use here meanwhile
    std::vector<std::string> risks{};  // why a fail-over would be refused, or lose too much
  };
  struct Stored {
    std::string store, tenant, template_name;
    uint64_t bytes = 0;
  };

  int64_t now_s = 0;
  bool configured = false;
  uint64_t entities = 0, with_policy = 0;
  uint64_t rows = 0;  // volumes and snapshots
  std::vector<Late> late;
  std::vector<Problem> problems;
  std::vector<Problem> lapses;  // entities whose protection has ended, though nobody has said so
  std::vector<std::string> unknown_sites;  // that a policy, a backup or a plan names
  std::optional<Run> last_run;
  std::vector<Site> sites;
  std::vector<Lag> lags;
  std::vector<Plan> plans;
  std::vector<Stored> stored;
  bool has_uncounted_store = false;  // `stored` lacks its bytes
};

// Blocks; it lists all volumes and snapshots.
Result<CareFacts> look_at_care(cli::Remote& remote);
Result<CareFacts> look_at_care(vcctl::Cluster& cluster);

}  // namespace sp::check
