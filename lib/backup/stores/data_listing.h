// DataListing: which parts a store lists with their full size. It finds lost objects without a
// download, and takes 8 bytes for each. Thread rule: one reactor. It outlives its tasks.
#pragma once
#include "backup/stores/format.h"
#include "backup/stores/object_store.h"

namespace sp::stores {

class DataListing {
 public:
  Task<Status> add_cluster(ObjectStore& store, std::string cluster);
  Task<Status> add_folder(ObjectStore& store, std::string folder);
  // The path of a part of this point that is missing or has another size. Empty: there is none.
  std::string first_missing(const std::string& cluster, const PointFile& file) const;

 private:
  std::vector<uint64_t> hashes_;  // of each path with its size; sorted
};

}  // namespace sp::stores
