#include "cluster/member/rebuilt_state.h"

#include <algorithm>
#include <utility>

#include "cluster/map/field_codec.h"
#include "cluster/map/rebuilds.h"
#include "cluster/map/rows.h"
#include "platform/base/client_id.h"

namespace sp::member {

namespace {

// Servers copy the state to their disks within about a second.
constexpr auto state_settles_within = std::chrono::seconds(5);

bool was_rebuilt_shortly_before(const map::Map& own, const map::Map& rebuilt) {
  const auto first = map::era_after(rebuilt, own.cluster.incarnation);
  if (first == rebuilt.eras.begin() || first == rebuilt.eras.end()) return false;
  const map::Era& last = std::prev(first)->second;
  const uint64_t found = first->second.index;
  return own.eras.contains(last.number) && map::was_lost_lately(first->second, own.index) &&
         map::kinship(own, {last.incarnation, last.number, last.id, found}) == map::Kinship::past;
}

// One change can raise these by any amount, when a volume arrives from another member.
bool has_passed_all_numbers(const map::Cluster& own, const map::Cluster& rebuilt) {
  return rebuilt.generation_last >= own.generation_last && rebuilt.volume_last >= own.volume_last;
}

// Otherwise acknowledged writes may be missing, and an application must not go on as if they were
// there. An attachment that the rebuilt state lacks ends in the usual way.
bool keeps_place_of_writes(const map::Map& own, const map::Map& rebuilt,
                           const map::AttachmentKey& key, VolumeId unwritten_from) {
  const auto kept = rebuilt.attachments.find(key);
  if (kept == rebuilt.attachments.end() ||
      kept->second.generation != own.attachments.at(key).generation)
    return true;
  const auto was = own.volumes.find(key.first), is = rebuilt.volumes.find(key.first);
  const VolumeId layer = map::layer_of(own, key.first);
  const bool is_unwritten = unwritten_from != 0 && layer >= unwritten_from;
  return was != own.volumes.end() && is != rebuilt.volumes.end() &&
         was->second.size_bytes == is->second.size_bytes && was->second.group == is->second.group &&
         was->second.root == is->second.root &&
         (is_unwritten || layer == map::layer_of(rebuilt, key.first));
}

}  // namespace

void WritePlaces::note(const map::Map& map, const ServiceId& self) {
  const auto before = std::exchange(places_, {});
  for (const auto& [key, row] : map.attachments) {
    if (map.service_of(row.client) != self) continue;
    if (const auto known = before.find(key.first); known != before.end()) places_.insert(*known);
    note_volume(map, key);
  }
}

void WritePlaces::note(const map::Map& map, const ServiceId& self,
                       const std::vector<map::Change>& changes) {
  if (self.kind != ServiceKind::client) return;
  const ClientId client = client_of(self.node, self.instance);
  for (const map::Change& change : changes) {
    if (change.table == map::Table::attachment) {
      const auto key = map::decode_value<map::AttachmentKey>(change.key);
      if (key && key->second == client) note_volume(map, *key);
    } else if (change.table == map::Table::volume || change.table == map::Table::lineage) {
      if (const auto id = map::decode_value<VolumeId>(change.key)) note_volume(map, {*id, client});
    }
  }
}

void WritePlaces::note_volume(const map::Map& map, const map::AttachmentKey& key) {
  const VolumeId id = key.first;
  const auto row = map.volumes.find(id);
  if (row == map.volumes.end() || !map.attachments.contains(key)) {
    places_.erase(id);
    return;
  }
  const Place place{
      {row->second.size_bytes, row->second.group, row->second.root, map::layer_of(map, id)},
      map.index};
  Place& known = places_.try_emplace(id, place).first->second;
  if (known.facts != place.facts) known = place;
}

bool WritePlaces::is_known_at(VolumeId volume, uint64_t index) const {
  const auto found = places_.find(volume);
  return found != places_.end() && found->second.since <= index;
}

void WritePlaces::note_lease(io::Instant now, uint64_t index) {
  if (settling_index_ != 0 && now - settling_since_ < state_settles_within) return;
  // Nothing says how old the state was when this service started.
  settled_index_ = settling_index_ == 0 ? index : settling_index_;
  settling_index_ = index;
  settling_since_ = now;
}

RebuiltState judge_rebuilt_state(const map::Map& own, const map::Map& other, const ServiceId& self,
                                 const WritePlaces& places) {
  if (self.kind == ServiceKind::server || !was_rebuilt_shortly_before(own, other) ||
      !has_passed_all_numbers(own.cluster, other.cluster))
    return RebuiltState::refuse;
  const map::Era& era = map::era_after(other, own.cluster.incarnation)->second;
  const uint64_t found = era.index;
  const VolumeId unwritten_from = found >= places.settled_index() ? era.unwritten_from : 0;
  // Only the size can have changed and come back while the service was not connected.
  const auto was_in_found_state = [&](VolumeId id) {
    const auto was = own.volumes.find(id), is = other.volumes.find(id);
    return places.is_known_at(id, found) && was != own.volumes.end() && is != other.volumes.end() &&
           is->second.size_bytes >= was->second.size_bytes;
  };
  for (const auto& [key, row] : own.attachments) {
    if (row.rights == map::Rights::read_write && own.service_of(row.client) == self &&
        !was_in_found_state(key.first) && !keeps_place_of_writes(own, other, key, unwritten_from))
      return RebuiltState::refuse;
  }
  const bool has_served =
      std::ranges::any_of(other.sets, [](const auto& set) { return set.second.activated; });
  // The management service has to say why no disk serves.
  const bool waits = self.kind == ServiceKind::client && !has_served && !other.sets.empty();
  return waits ? RebuiltState::wait : RebuiltState::follow;
}

uint64_t id_of_incarnation(const map::Map& map) {
  for (const auto& [number, era] : map.eras)
    if (era.incarnation == map.cluster.incarnation) return era.id;
  return 0;
}

}  // namespace sp::member
