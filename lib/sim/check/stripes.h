// The checker `stripes`, of a cluster at rest whose copies are equal:
//  - Each stripe that a note names is whole on all of its columns, and is what the note says.
//  - Parity and heads, computed anew from the data, are what lies there.
//  - Nothing else lies in a column, and no disk knows a column that it is not.
//  - A group that codes nothing has neither notes nor columns.
//  - Where bands are whole, what is worth it is coded, and at most a third of that is waste.
// It shares no arithmetic and no reader with the servers. Thread rule: the world's.
#pragma once
#include <string>

#include "sim/cluster/cluster.h"

namespace sp::sim {

// By what Cluster::compare_copies has just seen. What is wrong, or not done yet; or nothing.
std::string check_stripes(Cluster& cluster);

}  // namespace sp::sim
