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
Task<Result<Names>> recorded_losses(sites::Home& home, std::string store);
Task<Status> accept_losses(sites::Home& home, std::string store);

// Brings the record in line with the index. `found` says of some points, by id, whether they are
// damaged, because the store may have refused their notes.
Task<Status> record_damage(sites::Home& home, std::string store, Index& index,
                           std::map<std::string, bool> found);

}  // namespace sp::stores
