#include "mgmt/planning/volume_index.h"

#include <algorithm>

#include "backup/volumecare/definition.h"
#include "backup/volumecare/estate.h"
#include "backup/volumecare/site_config.h"
#include "platform/base/checksum.h"

namespace sp::mgmt {

namespace {

using IndexKeys = std::vector<VolumeIndex::Key>;

void add_snapshot_keys(const map::Volume& row, const map::Lineage& lineage, IndexKeys& keys) {
  using By = VolumeIndex::By;
  keys.push_back(VolumeIndex::key(By::source, std::to_string(lineage.source)));
  keys.push_back(VolumeIndex::key(By::layer, std::to_string(lineage.layer)));
  if (row.tags.contains(care::tag::home))
    keys.push_back(VolumeIndex::key(By::on_tier, row.template_name));
  const std::string entity = care::entity_from_tag(api::tag_of(row, care::tag::entity));
  if (entity.empty()) return;
  keys.push_back(VolumeIndex::key(By::label, label_stem(entity)));
  if (!row.tags.contains(care::tag::from) && !row.tags.contains(care::tag::origin) &&
      !row.tags.contains(care::tag::copy))
    keys.push_back(VolumeIndex::key(By::own_point));
}

}  // namespace

std::string_view bare_word(std::string_view name) {
  return name.substr(name.find_first_of("~#.") == 0 ? 1 : 0);
}

std::vector<std::string> volume_words(const map::Map& map, const map::Volume& row) {
  std::vector<std::string> words;
  const auto add = [&words](std::string_view word) {
    if (!word.empty()) words.emplace_back(bare_word(word));
  };
  if (!map::is_snapshot(map, row.id)) {
    add(row.name);
    add(map::global_id_text(map, row.id));
    add(api::tag_of(row, care::tag::id));
    add(api::tag_of(row, care::tag::defines));
    return words;
  }
  for (const char* const tag : {care::tag::volume, care::tag::had_id, care::tag::name})
    add(api::tag_of(row, tag));
  // A new point of that volume must not get this name.
  if (const size_t end = row.name.find(care::point_name_middle); end != std::string::npos)
    add(std::string_view(row.name).substr(0, end));
  return words;
}

std::string_view label_stem(std::string_view entity) { return entity.substr(0, entity.find('+')); }

VolumeIndex::Key VolumeIndex::key(By by, std::string_view first, std::string_view second) {
  const uint64_t hash = crc64(as_bytes(first), mix64(static_cast<uint64_t>(by) + 1));
  return crc64(as_bytes(second), mix64(hash));
}

VolumeIndex::VolumeIndex(const map::Map& map) : tenants_(map) {
  for (const auto& [id, row] : map.volumes) update(map, id);
}

void VolumeIndex::follow(const map::Map& map, const std::vector<map::Change>& changes) {
  tenants_.follow(map, changes);
  for (const map::Change& change : changes)
    if (const VolumeId id = map::volume_changed_by(change); id != 0) update(map, id);
}

VolumeIndex::Entry VolumeIndex::entry_of(const map::Map& map, const map::Volume& row) {
  const auto lineage = map.lineages.find(row.id);
  Entry entry{.group = row.group,
              .objects = row.end() / limits::object_bytes + 1,
              .size_bytes = row.size_bytes,
              .is_snapshot = lineage != map.lineages.end() && lineage->second.frozen,
              .is_hidden = row.transit != 0 || map::is_in_trash(map, row.id)};
  IndexKeys keys{key(entry.is_snapshot ? By::snapshot : By::volume), key(By::tenant, row.tenant),
                 key(By::template_, row.template_name)};
  for (const auto& [name, value] : row.tags)
    keys.push_back(key(entry.is_snapshot ? By::snapshot_tag : By::volume_tag, name, value));
  for (const std::string& word : volume_words(map, row)) keys.push_back(key(By::word, word));
  if (row.tags.contains(care::tag::copy)) keys.push_back(key(By::tier_copy));
  if (entry.is_snapshot) add_snapshot_keys(row, lineage->second, keys);
  std::ranges::sort(keys);
  entry.keys.assign(keys.begin(), std::unique(keys.begin(), keys.end()));
  return entry;
}

void VolumeIndex::add_to_sums(const Entry& entry, bool is_added) {
  const auto change = [is_added](uint64_t& sum, uint64_t amount) {
    return sum = is_added ? sum + amount : sum - amount;
  };
  const auto change_objects = [&](std::map<GroupId, uint64_t>& by_group) {
    if (change(by_group[entry.group], entry.objects) == 0) by_group.erase(entry.group);
  };
  change_objects(sums_.objects);
  if (!entry.is_snapshot) change_objects(sums_.volume_objects);
  if (entry.is_hidden) return;
  entry.is_snapshot ? change(sums_.snapshots, 1) : change(sums_.volume_bytes, entry.size_bytes);
}

void VolumeIndex::update(const map::Map& map, VolumeId id) {
  IndexKeys before, now;
  if (auto old = entries_.extract(id)) {
    add_to_sums(old.mapped(), false);
    before = std::move(old.mapped().keys);
  }
  if (const auto row = map.volumes.find(id); row != map.volumes.end()) {
    const Entry& entry = entries_[id] = entry_of(map, row->second);
    add_to_sums(entry, true);
    now = entry.keys;
  }
  for (const Key gone : before) {
    if (std::ranges::binary_search(now, gone)) continue;
    std::vector<VolumeId>& list = ids_.at(gone);
    list.erase(std::ranges::lower_bound(list, id));
    if (list.empty()) ids_.erase(gone);
  }
  for (const Key added : now) {
    if (std::ranges::binary_search(before, added)) continue;
    std::vector<VolumeId>& list = ids_[added];
    list.insert(std::ranges::lower_bound(list, id), id);
  }
}

std::span<const VolumeId> VolumeIndex::ids(Key key) const {
  const auto found = ids_.find(key);
  return found == ids_.end() ? std::span<const VolumeId>() : found->second;
}

std::vector<const map::Volume*> VolumeIndex::rows(const map::Map& map, Key key) const {
  std::vector<const map::Volume*> found;
  for (const VolumeId id : ids(key))
    if (const auto row = map.volumes.find(id); row != map.volumes.end())
      found.push_back(&row->second);
  return found;
}

bool VolumeIndex::operator==(const VolumeIndex& other) const {
  return ids_ == other.ids_ && sums_ == other.sums_;
}

}  // namespace sp::mgmt
