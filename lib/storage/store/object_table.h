// ObjectTable: owns all objects of a store, and finds one by its id in one step. It is many small
// hash tables, so that growing never holds up the store for long. Never iterated. Pure memory.
#pragma once
#include <array>
#include <memory>

#include "platform/base/flat_map.h"
#include "storage/store/index.h"

namespace sp::store {

class ObjectTable {
 public:
  ObjectTable() {
    for (Part& part : parts_) {
      part.max_load_factor(0.8F);
      part.min_load_factor(0.1F);
    }
  }

  Object* find(ObjectId id) const {
    const size_t hash = Hash()(id);
    const Part& part = parts_[part_of(hash)];
    const auto found = part.find(id, hash);
    return found == part.end() ? nullptr : found->get();
  }
  Object& add(std::unique_ptr<Object> object) {
    size_++;
    Part& part = parts_[part_of(Hash()(object))];
    return **part.insert(std::move(object)).first;
  }
  void erase(ObjectId id) { size_ -= parts_[part_of(Hash()(id))].erase(id); }
  size_t size() const { return size_; }
  uint64_t memory_bytes() const {
    uint64_t bytes = size_ * sizeof(Object);
    for (const Part& part : parts_) bytes += part.bucket_count() * bucket_bytes;
    return bytes;
  }

 private:
  static constexpr unsigned part_bits = 6;
  static constexpr size_t bucket_bytes = 16;
  static ObjectId id_of(ObjectId id) { return id; }
  static ObjectId id_of(const std::unique_ptr<Object>& object) { return object->id; }
  struct Hash {
    size_t operator()(const auto& key) const { return mix64(id_of(key).packed()); }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const auto& one, const auto& other) const { return id_of(one) == id_of(other); }
  };
  using Part = FlatSet<std::unique_ptr<Object>, Hash, Equal>;

  static size_t part_of(size_t hash) { return hash >> (64 - part_bits); }

  std::array<Part, size_t{1} << part_bits> parts_;
  size_t size_ = 0;
};

}  // namespace sp::store
