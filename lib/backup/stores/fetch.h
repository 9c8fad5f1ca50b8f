// Brings a stored point into this cluster, as a fetched point like those of another site. Each
// volume arrives in a volume of its own, whose tag says how far it has come. The snapshots get
// their names together, when all are complete. Thread rule: one reactor.
#pragma once
#include "backup/sites/home.h"
#include "backup/stores/catalogue.h"
#include "backup/stores/replay.h"

namespace sp::stores {

struct FetchOptions {
  std::string store{};          // its name
  std::string template_name{};  // empty: the one that the volume had
  bool full = false;            // use no snapshot of this cluster
  Progress progress{};
};

// The snapshots of the point in this cluster, in its order. Empty if it has to be fetched.
std::vector<VolumeId> present_snapshots(sites::Home& home, const StoredPoint& point,
                                        const FetchOptions& options);
Task<Status> fetch_point(sites::Home& home, Catalogue& catalogue, const StoredPoint* point,
                         FetchOptions options);

}  // namespace sp::stores
