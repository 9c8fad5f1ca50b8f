#include "storage/serve/copy_list.h"

namespace sp::serve {

Copy* CopyList::add(DiskId disk, bool counted) {
  const auto place = static_cast<uint32_t>(std::countr_one(used_));
  if (place == places_max) return nullptr;
  if (place == places_.size()) places_.emplace_back();
  Copy& copy = places_[place];
  const uint32_t round = copy.round + 1;
  copy = Copy();
  copy.disk = disk;
  copy.place = static_cast<uint8_t>(place);
  copy.counted = counted;
  copy.round = round;
  used_ |= copy.bit();
  return &copy;
}

void CopyList::remove(Copy& copy) {
  used_ &= ~copy.bit();
  const uint32_t round = copy.round + 1;
  const uint8_t place = copy.place;
  copy = Copy();
  copy.place = place;
  copy.round = round;
}

Copy* CopyList::find(DiskId disk) {
  for (Copy& copy : *this) {
    if (copy.disk == disk) return &copy;
  }
  return nullptr;
}

uint32_t CopyList::counted() const {
  uint32_t mask = 0;
  for (const Copy& copy : *this) {
    if (copy.counted) mask |= copy.bit();
  }
  return mask;
}

}  // namespace sp::serve
