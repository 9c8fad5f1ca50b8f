// What keeps a node from being stopped, for people: each reason with what to do about it.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/map/stop_check.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

struct StopTexts {
  std::vector<std::string> reasons;  // empty: it may be stopped
  std::vector<std::string> notes;    // what else happens with it
};
StopTexts stop_texts(const map::Map& map, const map::StopCheck& check);
std::string stopped_text(const map::StopCheck& check);  // "node 3", or "room east"

// Empty unless the beacon of the node says that its services would not start again.
std::string start_problem_text(const std::vector<member::ServiceReport>& reports,
                               const map::Node& node);

// Names of volumes and snapshots that have objects on these sets, which are of one group.
std::vector<std::string> volumes_on(const map::Map& map, const std::vector<SetId>& sets);

}  // namespace sp::mgmt
