// One short history of one disk set with direct writes, drawn from a seed. Servers, stores and
// clients are the real ones, on tiny disks. Only the beacons are replaced (FakeControl).
//
// A history has a few rounds. In each, the writer gets a grant, some links and disks are slowed,
// requests begin, and failures strike while these requests are open. Then everything is repaired.
// All work must end, and the copies must be equal. witness.h and users.h judge every event.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace sp::sim {

using Tally = std::map<std::string, uint64_t>;  // how often what has happened

struct HistoryOutcome {
  std::string failure;  // empty: none
  uint64_t trace_hash = 0;
};

// `verbose` prints the faults and the log of all services.
HistoryOutcome run_history(uint64_t seed, Tally& tally, bool verbose = false);

}  // namespace sp::sim
