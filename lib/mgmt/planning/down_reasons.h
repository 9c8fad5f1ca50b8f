// Why a disk does not serve, as far as the map and the servers' reports tell: the cause that is to
// be mended, not the next link of the chain.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

enum class DownCause {
  retired,  // it has failed
  node,     // its node is down
  server,   // its node is up, its server is not
  device,   // its server runs, and has not got it
  refused,  // its server has it, and does not take it for what it says
  state,    // likewise, as the beacons' state is of an older day
};
struct DownReason {
  DownCause cause = DownCause::device;
  std::string text;  // "/dev/nvme1n1: No such file or directory"
};
// Of a disk that is in the map and does not serve.
DownReason why_down(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                    DiskId disk);

}  // namespace sp::mgmt
