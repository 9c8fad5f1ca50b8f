#include "storage/store/object_list.h"

#include <algorithm>

#include "platform/base/assert.h"

namespace sp::store {

ObjectList::Iterator& ObjectList::Iterator::operator++() {
  if (++place_ == list_->leaves_[leaf_].objects.size()) {
    leaf_++;
    place_ = 0;
  }
  return *this;
}

ObjectList::Iterator ObjectList::first_from(ObjectId id) const {
  const auto leaf = std::ranges::lower_bound(leaves_, id, {}, &Leaf::last);
  if (leaf == leaves_.end()) return end();
  const auto place = std::ranges::lower_bound(leaf->objects, id, {}, &Object::id);
  return {this, static_cast<size_t>(leaf - leaves_.begin()),
          static_cast<size_t>(place - leaf->objects.begin())};
}

ObjectList::Iterator ObjectList::first_after(ObjectId id) const {
  Iterator at = first_from(id);
  if (at != end() && at->id == id) ++at;
  return at;
}

void ObjectList::insert(Object& object) {
  Iterator at = first_from(object.id);
  if (at == end()) {
    // A volume that is written from front to back leaves full leaves.
    if (empty() || leaves_.back().objects.size() == leaf_objects_max) leaves_.emplace_back();
    leaves_.back().last = object.id;
    return leaves_.back().objects.push_back(&object);
  }
  if (leaves_[at.leaf_].objects.size() == leaf_objects_max) {
    std::vector<Object*>& full = leaves_[at.leaf_].objects;
    const auto middle = full.begin() + leaf_objects_max / 2;
    Leaf lower{(*(middle - 1))->id, {full.begin(), middle}};
    full = std::vector(middle, full.end());
    leaves_.insert(leaves_.begin() + static_cast<ptrdiff_t>(at.leaf_), std::move(lower));
    at = first_from(object.id);
  }
  std::vector<Object*>& objects = leaves_[at.leaf_].objects;
  objects.insert(objects.begin() + static_cast<ptrdiff_t>(at.place_), &object);
}

void ObjectList::erase(ObjectId id) {
  const Iterator at = first_from(id);
  SP_ASSERT(at != end() && at->id == id);
  Leaf& leaf = leaves_[at.leaf_];
  leaf.objects.erase(leaf.objects.begin() + static_cast<ptrdiff_t>(at.place_));
  if (leaf.objects.empty()) {
    leaves_.erase(leaves_.begin() + static_cast<ptrdiff_t>(at.leaf_));
    return;
  }
  leaf.last = leaf.objects.back()->id;
  if (leaf.objects.size() < leaf.objects.capacity() / 4) leaf.objects.shrink_to_fit();
}

}  // namespace sp::store
