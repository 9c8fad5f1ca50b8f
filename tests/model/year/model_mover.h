// Moves a virtual machine between two ModelClusters that are members of one system. The checks, the
// plan of the copies and all commands are the product's. Each step succeeds at once.
#pragma once
#include <map>

#include "model/year/model_cluster.h"

namespace sp::year {

void join_members(ModelCluster& first, ModelCluster& second);

// For each row that has moved, by its serial at the source: its serial at the destination.
using MovedSerials = std::map<VolumeId, VolumeId>;
// Code::refused or Code::exists if the product refuses the move. Other errors are faults.
Result<MovedSerials> move_to_member(ModelCluster& from, ModelCluster& to, VolumeId volume,
                                    const std::string& template_name);

}  // namespace sp::year
