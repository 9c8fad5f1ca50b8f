#include "backup/volumecare/volume_set.h"

#include <algorithm>

#include "platform/base/planted.h"

namespace sp::care {

bool is_same(const VolumeMark& a, const VolumeMark& b) {
  if (a.key != b.key) return false;
  if (SP_PLANTED_BUG(care_knows_volumes_by_id)) return true;
  if (a.born_s != 0 && b.born_s != 0) return a.born_s == b.born_s;
  return a.born_s <= b.seen_s && b.born_s <= a.seen_s;
}

void VolumeSet::add(const VolumeMark& mark) {
  for (auto [at, end] = marks_.equal_range(mark.key); at != end; ++at) {
    if (at->second.born_s != mark.born_s) continue;
    at->second.seen_s = std::max(at->second.seen_s, mark.seen_s);
    return;
  }
  marks_.emplace(mark.key, mark);
}

void VolumeSet::add(const VolumeSet& other) {
  for (const auto& [key, mark] : other.marks_) add(mark);
}

bool VolumeSet::has(const VolumeMark& mark) const {
  const auto [first, end] = marks_.equal_range(mark.key);
  return std::any_of(first, end, [&](const auto& pair) { return is_same(pair.second, mark); });
}

bool VolumeSet::overlaps(const VolumeSet& other) const {
  return std::any_of(other.marks_.begin(), other.marks_.end(),
                     [this](const auto& pair) { return has(pair.second); });
}

bool VolumeSet::covers(const VolumeSet& other) const {
  return std::all_of(other.marks_.begin(), other.marks_.end(),
                     [this](const auto& pair) { return has(pair.second); });
}

}  // namespace sp::care
