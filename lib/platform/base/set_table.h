// SetTable: what belongs to a disk set, found in one step. Ids are dense (sets of a group are
// numbered from 0, groups are few and small numbers), so it is an array for each group. Does not
// own what it names. Thread rule: plain data.
#pragma once
#include <vector>

#include "platform/base/ids.h"

namespace sp {

template <class T>
class SetTable {
 public:
  T* find(SetId id) const {  // nullptr: nothing was put there
    if (id.group >= groups_.size()) return nullptr;
    const std::vector<T*>& group = groups_[id.group];
    return id.index < group.size() ? group[id.index] : nullptr;
  }
  void put(SetId id, T* item) {
    if (id.group >= groups_.size()) groups_.resize(size_t{id.group} + 1);
    std::vector<T*>& group = groups_[id.group];
    if (id.index >= group.size()) group.resize(size_t{id.index} + 1);
    group[id.index] = item;
  }
  void erase(SetId id) {
    if (find(id) != nullptr) put(id, nullptr);
  }

 private:
  std::vector<std::vector<T*>> groups_;
};

}  // namespace sp
