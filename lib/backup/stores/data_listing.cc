#include "backup/stores/data_listing.h"

#include <algorithm>

#include "platform/base/checksum.h"

namespace sp::stores {

namespace {

uint64_t hash_of_object(const std::string& path, uint64_t size_bytes) {
  return crc64(struct_bytes(size_bytes), crc64(as_bytes(path)));
}

}  // namespace

Task<Status> DataListing::add_folder(ObjectStore& store, std::string folder) {
  SP_AWAIT(const Objects parts, store.list(folder, ObjectStore::Depth::all_files));
  const auto known = static_cast<ptrdiff_t>(hashes_.size());
  for (const Object& part : parts)
    hashes_.push_back(hash_of_object(folder + part.name, part.size_bytes));
  std::sort(hashes_.begin() + known, hashes_.end());
  std::inplace_merge(hashes_.begin(), hashes_.begin() + known, hashes_.end());
  co_return {};
}

// One listing of all is far quicker, but it can be too long.
Task<Status> DataListing::add_cluster(ObjectStore& store, std::string cluster) {
  SP_AWAIT_VALUE(const Status all, add_folder(store, data_folder(cluster)));
  if (all.ok() || all.error().reason() != Reason::too_large) co_return all;
  SP_AWAIT(const Objects folders, store.list(data_folder(cluster), ObjectStore::Depth::one_level));
  for (const Object& folder : folders)
    if (folder.name.ends_with('/'))
      SP_AWAIT_CHECK(add_folder(store, data_folder(cluster) + folder.name));
  co_return {};
}

std::string DataListing::first_missing(const std::string& cluster, const PointFile& file) const {
  for (const StoredSnapshot& snapshot : file.snapshots) {
    for (const PartName& part : snapshot.parts) {
      std::string path = data_folder(cluster, snapshot.identity) + part.to_text();
      if (!std::ranges::binary_search(hashes_, hash_of_object(path, part.size_bytes))) return path;
    }
  }
  return "";
}

}  // namespace sp::stores
