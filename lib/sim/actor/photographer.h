// Photographer: takes snapshots of the volumes that others work on, while things fail, of one or of
// several volumes at one moment; looks at them, at once and later again; makes a clone of one, and
// works on that: writes, discards, reads, a snapshot of the clone, back to it; deletes snapshots
// that clones stand on; keeps some in rotation; and deletes everything again.
//
// What a snapshot holds is judged by Linearizability::judge_cut. Whatever is looked at later has to
// be as it was, and a clone exactly what was made of it. A process of its own, which no fault ends;
// its commands and its requests go through the cluster as everybody's. Thread rule: the world's.
#pragma once
#include <cstdint>
#include <memory>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

struct PhotographerOptions {
  io::Duration pause_mean = std::chrono::seconds(1);
  uint32_t kept = 0;  // snapshots in rotation; mostly the oldest goes
  uint64_t seed = 0;
};
// Each one in a cluster has its own `number`, from 0. After clear() it finishes its round, and
// deletes all that it has created.
std::unique_ptr<Actor> make_photographer(Cluster& cluster, const PhotographerOptions& options,
                                         uint32_t number);

}  // namespace sp::sim
