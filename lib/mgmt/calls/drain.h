// How full a disk is, for the calls that drain and balance disks.
#pragma once
#include <vector>

#include "cluster/map/balance.h"
#include "mgmt/calls.h"

namespace sp::api {

// As the servers have reported it; zeros: not known.
map::DiskFill fill_of(const std::vector<member::ServiceReport>& reports, DiskId disk);

}  // namespace sp::api
