// Backups: the verbs of sp-backup on a MemoryStore, and the check that the store gives back what
// the snapshots held. Thread rule: one simulated world.
#pragma once
#include "backup/stores/prune.h"
#include "backup/stores/run.h"
#include "backup/stores/verify.h"
#include "model/year/memory_store.h"
#include "model/year/model_site.h"

namespace sp::year {

constexpr char store_name[] = "vault";

struct ListedPoint {
  std::string cluster, entity, slot, id, policy;
  bool is_full = false;
  bool is_marked = false;         // as damaged or unreadable
  std::vector<Content> contents;  // as they were taken
};

class Backups {
 public:
  // `settings`: further lines of the section of the store.
  Backups(Calendar& calendar, const std::string& settings);
  Status set_store(ModelSite& site);

  // Each is killed after `steps_left` steps of the store, and then has Code::interrupted.
  sites::Report run(ModelSite& site, stores::RunOptions options = {});
  sites::Report prune(ModelSite& site, stores::PruneOptions options = {});
  Result<stores::Verdicts> verify(ModelSite& site);
  Result<std::vector<Content>> fetch(ModelSite& site, const std::string& id, bool full);

  std::vector<ListedPoint> listed();  // the oldest first
  // Code::damaged if a listed point cannot be restored, and Code::failed if one differs.
  Status check_restores();
  std::map<std::string, Status> restores();  // of the listed points, by their ids
  // Reads each block as an opened backup does. Yields how many are lost; Code::failed: one differs.
  Result<size_t> read_in_place(const std::string& id);
  // The restore begins as sp-backup begins it, and a prune runs while it reads.
  Status restore_during_prune(ModelSite& site, const std::string& id, sites::Report& pruned);

  MemoryStore store;
  care::StoreConfig config;
  uint64_t steps_left = UINT32_MAX;  // for the next verb only

 private:
  bool finishes(AnyTask& task);
  Task<Status> check_point(const stores::StoredPoint* point);
  Result<const stores::StoredPoint*> find(stores::Catalogue& catalogue, const std::string& id);

  Calendar& calendar_;
  std::map<std::string, Content> taken_;  // by identity
};

}  // namespace sp::year
