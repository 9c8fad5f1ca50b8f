#include "backup/stores/read_ahead.h"

#include <algorithm>

namespace sp::stores {

namespace {

constexpr size_t ahead_objects_max = 512;
constexpr uint64_t ahead_bytes_max = 16U << 20;

}  // namespace

void ReadAhead::expect(std::string path, uint64_t size_bytes) {
  if (size_bytes <= small_object_bytes_max && places_.emplace(path, expected_.size()).second)
    expected_.push_back({std::move(path), size_bytes});
}

// Each object is taken from the place that it must have. Its content under another name would
// otherwise pass for it.
Task<> ReadAhead::download(std::vector<Expected> batch) {
  std::ranges::sort(batch, comes_first_in_get, &Expected::path);
  std::string folder = batch.front().path;
  uint64_t bytes = 0;
  for (const Expected& one : batch) {
    folder.erase(std::ranges::mismatch(folder, one.path).in1, folder.end());
    bytes += one.size_bytes;
  }
  folder.erase(folder.rfind('/') + 1);
  Names names;
  names.reserve(batch.size());
  for (const Expected& one : batch) names.push_back(one.path.substr(folder.size()));
  SP_AWAIT_VALUE(const auto all, store_.get(folder, names, bytes + 1));
  // With a longer or a missing object, no place is sure.
  if (!all.ok() || all->size() != bytes) co_return;
  uint64_t offset = 0;
  for (const Expected& one : batch) {
    arrived_[one.path] = all->substr(offset, one.size_bytes);
    offset += one.size_bytes;
  }
}

Task<std::string> ReadAhead::get(std::string path) {
  const auto place = places_.find(path);
  if (place != places_.end() && place->second >= asked_to_) {
    std::vector<Expected> batch;
    uint64_t bytes = 0;
    for (asked_to_ = place->second; asked_to_ < expected_.size(); ++asked_to_) {
      bytes += expected_[asked_to_].size_bytes;
      if (batch.size() == ahead_objects_max || bytes > ahead_bytes_max) break;
      batch.push_back(expected_[asked_to_]);
    }
    arrived_.clear();
    if (batch.size() > 1) SP_AWAIT_DONE(download(std::move(batch)));
  }
  std::string content;
  if (const auto arrived = arrived_.extract(path)) content.swap(arrived.mapped());
  co_return content;
}

}  // namespace sp::stores
