// A run: uploads the points that are due. sites::backlog_of() chooses the point of each machine,
// and the snapshots that must stay as bases. Full copies go one at a time, and so do increments
// beside them. While a full copy takes long, the run keeps looking for new points.
//
// It may be ended at any moment. With nothing to upload it sends no request to the store.
// Thread rule: one reactor. The Home and the store outlive the task.
#pragma once
#include "backup/sites/run.h"
#include "backup/stores/upload.h"

namespace sp::stores {

struct RunOptions {
  std::string entity{};  // as sites::is_called() takes it; empty: all
  bool now = false;      // also points that are not due by `every`
  bool full = false, dry_run = false;
  PartOptions parts{};
  Progress progress = [](const std::string&, uint64_t, uint64_t) {};
};

struct RunReport : sites::Report {
  size_t not_due = 0;  // machines that have a newer point than the store
};

Task<RunReport> upload_due_points(sites::Home& home, ObjectStore& objects, care::StoreConfig store,
                                  RunOptions options);

}  // namespace sp::stores
