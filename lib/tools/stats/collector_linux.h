// Collector: what sp-stat knows. It asks the services of its node at each scrape, and keeps nothing
// of their numbers. What takes the control API is read beside the scrapes, while this node's
// management service is the active one. A scrape shows it only while that service says so, and
// only while it is fresh: so one node speaks for the cluster, and never of the past.
//
// Thread rule: scrape() on any thread. The Remote outlives it, and is its alone.
#pragma once
#include <chrono>
#include <memory>
#include <string>

#include "tools/cli/remote.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

// Less than a second, after which a scraper gives up.
constexpr std::chrono::milliseconds service_patience{600};

class Collector {
 public:
  virtual ~Collector() = default;  // waits for the calls that are under way
  static Result<std::unique_ptr<Collector>> make(cli::Remote& remote);

  // Either threads that read from now on, space and care each `refresh`; or one reading, here.
  virtual void keep_reading(std::chrono::milliseconds refresh) = 0;
  virtual Status read_once(Parts parts) = 0;
  // Blocks for `service_patience` at the most.
  virtual std::string scrape(Parts parts, Dialect dialect) = 0;
};

}  // namespace sp::stats
