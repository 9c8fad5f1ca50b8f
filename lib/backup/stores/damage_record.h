// The damaged and the lost points of a store, in the agreed state, where the alarms find them.
// A damaged point leaves the record when it is deleted or found intact. A lost one stays until the
// administrator accepts the loss. Thread rule: one reactor.
#pragma once
#include "backup/stores/catalogue.h"
#include "backup/stores/local_points.h"

namespace sp::stores {

// This cluster has uploaded it as its last point, and the store does not list it.
bool is_lost(const LocalPoint& local, const sites::Home& home, const std::string& store,
             const Catalogue& catalogue);
// Also lets the next run upload the point again.
Task<Status> record_loss(sites::Home& home, std::string store, LocalPoint local);
// The cluster remembers how many points the store had up to a serial. Fewer than that are a loss,
// which this records. `leaving`: how many of the points the caller may delete from here on.
Task<Status> count_points(sites::Home& home, std::string store, Index& index, size_t leaving);
// The same by a listing of its own, and then count_bytes(). No prune may run meanwhile.
Task<Status> count_listed_points(sites::Home& home, std::string store, ObjectStore& objects);
Task<Result<Names>> recorded_losses(sites::Home& home, std::string store);
Task<Status> accept_losses(sites::Home& home, std::string store);

// For both, the catalogue has only the points of this cluster, and has compared their data.
// Marks the points that lack an object as damaged, as `verify` does, and yields what it has found.
// The index has the marks even if the store refuses them.
Task<Result<Names>> mark_missing_data(Index& index, Catalogue& catalogue, int64_t now_s,
                                      bool dry_run);
// For the alarm, and so that a full copy follows a damaged point.
Task<Status> record_known_damage(sites::Home& home, std::string store, Catalogue& catalogue,
                                 std::map<uint64_t, LocalPoint> locals);

// Brings the record in line with the index. `found` says of some points, by id, whether they are
// damaged, because the store may have refused their notes.
Task<Status> record_damage(sites::Home& home, std::string store, Index& index,
                           std::map<std::string, bool> found);

}  // namespace sp::stores
