#include "backup/stores/part_cache.h"

namespace sp::stores {

void MemoryCache::put(uint64_t key, std::string_view content) {
  if (!entries_.emplace(key, content).second) return;
  keys_.push_back(key);
  bytes_ += content.size();
  for (; bytes_ > bytes_max_; keys_.pop_front()) {
    bytes_ -= entries_.at(keys_.front()).size();
    entries_.erase(keys_.front());
  }
}

std::optional<std::string> MemoryCache::get(uint64_t key) {
  const auto entry = entries_.find(key);
  return entry == entries_.end() ? std::nullopt : std::optional(entry->second);
}

}  // namespace sp::stores
