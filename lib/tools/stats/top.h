// What sp-top shows: rates between two scrapes of each node. Pure.
//
// A counter that has fallen belongs to a process that was started anew, and one that was not there
// before to a volume that was attached meanwhile: both count from 0.
#pragma once
#include <set>
#include <string>
#include <vector>

#include "tools/cli/output.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

struct Interval {  // of one node
  std::vector<Sample> before, after;
  double seconds = 1;
};

struct TopChoice {
  std::string view = "volumes";  // or disks, servers, nodes, threads
  std::string sort = "iops";     // or bytes, latency, limited
  size_t rows_max = 20;
};

// The busiest first.
cli::Table top_table(const std::vector<Interval>& nodes, const TopChoice& choice);
std::set<std::string> series_of(const TopChoice& choice);  // that top_table() reads
// "server-1 on node 2 does not answer", for each such service.
std::vector<std::string> silent_services(const std::vector<Sample>& samples);

}  // namespace sp::stats
