#include "api/volume_names.h"

#include <algorithm>

#include "cluster/map/field_codec.h"

namespace sp::api {

bool VolumeNames::has_many_old(const map::Map& map) const {
  return std::max(known_.size(), moved_.size()) > 2 * map.volumes.size() + 1000;
}

const map::Volume* VolumeNames::look(const map::Map& map, const std::string& name) const {
  const auto known = known_.find(name);
  if (known == known_.end()) return nullptr;
  const auto row = map.volumes.find(known->second);
  return row != map.volumes.end() && row->second.name == name ? &row->second : nullptr;
}

void VolumeNames::learn_all(const map::Map& map) {
  known_.clear();
  moved_.clear();
  for (const auto& [id, volume] : map.volumes) {
    known_.emplace(volume.name, id);
    learn_id(map, volume);
  }
}

void VolumeNames::learn_id(const map::Map& map, const map::Volume& row) {
  if (row.moves == 0) return;
  const map::GlobalId id{row.born_in, row.born_as};
  for (auto at = moved_.lower_bound(id); at != moved_.end() && at->first == id;) {
    const bool is_old = at->second == row.id || !map.volumes.contains(at->second);
    at = is_old ? moved_.erase(at) : std::next(at);
  }
  moved_.emplace(id, row.id);
}

// A volume that comes back has two rows for a moment. The one that has moved more often counts.
const map::Volume* VolumeNames::find(const map::Map& map, const map::GlobalId& id) {
  if (!is_followed_) learn_all(map);
  const map::Volume* found = nullptr;
  for (auto at = moved_.lower_bound(id); at != moved_.end() && at->first == id; ++at) {
    const auto row = map.volumes.find(at->second);
    if (row == map.volumes.end() || map::born_of(map, row->first) != id) continue;
    if (found == nullptr || row->second.moves > found->moves) found = &row->second;
  }
  return found;
}

void VolumeNames::follow(const map::Map& map, const std::vector<map::Change>& changes) {
  if (!std::exchange(is_followed_, true) || changes.empty() || has_many_old(map))
    return learn_all(map);
  for (const map::Change& change : changes) {
    if (change.table != map::Table::volume) continue;
    const auto row = map.volumes.find(map::decode_value<VolumeId>(change.key).value_or(0));
    if (row == map.volumes.end()) continue;
    known_[row->second.name] = row->first;
    learn_id(map, row->second);
  }
}

const map::Volume* VolumeNames::find(const map::Map& map, std::string_view wanted) {
  const std::string name(wanted);
  if (name.empty()) return nullptr;
  if (is_followed_) return look(map, name);
  if (has_many_old(map)) known_.clear(), seen_to_ = 0;
  if (const map::Volume* const row = look(map, name)) return row;
  for (auto at = map.volumes.upper_bound(seen_to_); at != map.volumes.end(); ++at) {
    known_[at->second.name] = at->first;
    seen_to_ = at->first;
  }
  if (const map::Volume* const row = look(map, name)) return row;
  for (const auto& [id, volume] : map.volumes) {  // renamed, or of another map
    if (volume.name != name) continue;
    known_[name] = id;
    return &volume;
  }
  return nullptr;
}

}  // namespace sp::api
