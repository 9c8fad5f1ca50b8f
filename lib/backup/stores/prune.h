// Deletes from a store, and only in the folder of this cluster. A point goes before those that it
// builds on, and its files go before its data. So each point that is still listed can be restored,
// wherever the work ends. Thread rule: one reactor. The Home and the store outlive the tasks.
#pragma once
#include "backup/sites/run.h"
#include "backup/stores/object_store.h"
#include "backup/volumecare/store_config.h"

namespace sp::stores {

struct PruneOptions {
  std::string entity{};  // empty: all, and the data of uploads that were given up
  std::string point{};   // instead of those that the policies let go; no run may be at work
  bool dry_run = false, past_brake = false;
};

// Code::refused if the brake holds, or if the listing lacks what this cluster has stored.
// Code::damaged, after all its work, if it has found that a point lacks an object.
Task<sites::Report> prune_store(sites::Home& home, ObjectStore& objects, care::StoreConfig store,
                                PruneOptions options);

}  // namespace sp::stores
