// Lru: shared values by a key, up to a sum of their sizes. What was not used for the longest time
// goes first, and the newest value always stays. Pure.
#pragma once
#include <cstdint>
#include <list>
#include <map>
#include <memory>

namespace sp::stores {

template <class T>
class Lru {
 public:
  explicit Lru(size_t bytes_max) : bytes_max_(bytes_max) {}

  std::shared_ptr<const T> find(uint64_t key) {  // null: none
    const auto place = places_.find(key);
    if (place == places_.end()) return nullptr;
    entries_.splice(entries_.begin(), entries_, place->second);
    return place->second->value;
  }
  void put(uint64_t key, std::shared_ptr<const T> value, size_t size_bytes) {
    erase(key);
    while (!entries_.empty() && bytes_ + size_bytes > bytes_max_) erase(entries_.back().key);
    places_[key] = entries_.insert(entries_.begin(), {key, std::move(value), size_bytes});
    bytes_ += size_bytes;
  }
  void erase(uint64_t key) {
    const auto place = places_.find(key);
    if (place == places_.end()) return;
    bytes_ -= place->second->size_bytes;
    entries_.erase(place->second);
    places_.erase(place);
  }

 private:
  struct Entry {
    uint64_t key;
    std::shared_ptr<const T> value;
    size_t size_bytes;
  };
  size_t bytes_max_, bytes_ = 0;
  std::list<Entry> entries_;  // the newest first
  std::map<uint64_t, typename std::list<Entry>::iterator> places_;
};

}  // namespace sp::stores
