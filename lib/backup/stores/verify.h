// Reads stored points back, and names each object that is missing, cut or changed.
// Thread rule: one reactor. What is passed by reference outlives the tasks.
#pragma once
#include "backup/sites/home.h"
#include "backup/stores/catalogue.h"
#include "backup/stores/replay.h"

namespace sp::stores {

struct Verdict {
  // `degraded`: one of the two copies of its file is bad. `repaired`: it was written again.
  // `unreadable`: the store withholds one of its objects, so nothing is known about it.
  enum class State { intact, repaired, degraded, damaged, unreadable };
  std::string cluster, entity, slot;
  uint64_t bytes = 0;
  State state = State::intact;
  Names faults{};
  bool is_newest = false;  // of its entity; set only if it is unreadable
};
using Verdicts = std::vector<Verdict>;

// Begins with the newest chain. Changes nothing, and needs no cluster.
Task<Result<Verdicts>> verify_points(io::Reactor& reactor, ObjectStore& objects,
                                     Catalogue::Filter filter, Progress progress);

// Also finds points that have vanished. For the points of this cluster it repairs bad copies of
// files, and records damage: for the alarm, and so that the next point is a full copy.
// No prune may run meanwhile.
Task<Result<Verdicts>> verify_and_record(sites::Home& home, ObjectStore& objects, std::string store,
                                         Catalogue::Filter filter, Progress progress);

}  // namespace sp::stores
