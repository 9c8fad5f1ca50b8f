// ObjectList: the objects of one disk set in ascending order of their ids, at about twelve bytes
// for each. It owns none of them. A change ends all iterators. Pure memory.
#pragma once
#include <cstddef>
#include <vector>

#include "storage/store/index.h"

namespace sp::store {

class ObjectList {
 public:
  static constexpr size_t bytes_per_object = 12;

  class Iterator {
   public:
    Object& operator*() const { return *list_->leaves_[leaf_].objects[place_]; }
    Object* operator->() const { return &**this; }
    Iterator& operator++();
    bool operator==(const Iterator&) const = default;

   private:
    friend class ObjectList;
    Iterator(const ObjectList* list, size_t leaf, size_t place)
        : list_(list), leaf_(leaf), place_(place) {}
    const ObjectList* list_;
    size_t leaf_, place_;
  };

  bool empty() const { return leaves_.empty(); }
  Iterator begin() const { return {this, 0, 0}; }
  Iterator end() const { return {this, leaves_.size(), 0}; }
  Iterator first_from(ObjectId id) const;
  Iterator first_after(ObjectId id) const;
  void insert(Object& object);  // which is not in it
  void erase(ObjectId id);      // which is in it

 private:
  static constexpr size_t leaf_objects_max = 128;
  struct Leaf {
    ObjectId last;
    std::vector<Object*> objects;  // never empty
  };

  std::vector<Leaf> leaves_;
};

}  // namespace sp::store
