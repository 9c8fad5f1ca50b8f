// What 'sp-disk-init --as-journal' makes, in a simulated cluster. Thread rule: the world's.
#pragma once
#include <string>

namespace sp::sim {

class Cluster;

// A new flash drive with a spare journal of ClusterSetup::journal_bytes. Yields its path.
std::string add_spare_journal(Cluster& cluster);

}  // namespace sp::sim
