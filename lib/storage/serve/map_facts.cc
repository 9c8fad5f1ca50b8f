#include "storage/serve/map_facts.h"

#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/field_codec.h"
#include "cluster/map/rows.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::serve {

namespace {

VolumeFacts find_facts(const map::Map& map, const map::Volume& row) {
  VolumeFacts facts;
  facts.exists = true;
  facts.is_snapshot = map::is_snapshot(map, row.id);
  const bool is_in_doubt =
      map::is_in_doubt(map, row.id) && !SP_PLANTED_BUG(departure_serves_in_doubt);
  facts.is_held = map::in_open_cut(map, row.id) || is_in_doubt;
  facts.is_switched = map::is_switched(map, row.id) || is_in_doubt;
  facts.is_being_received = map::is_being_received(row);
  facts.gate = map::gate_of(map.cluster, row).gate;
  facts.striping = map::striping_of(map, row);
  facts.root = row.root;
  facts.guaranteed_iops = row.limits.guaranteed_iops;
  facts.end = row.end();
  for (auto at = map.attachments.lower_bound({row.id, 0});
       at != map.attachments.end() && at->first.first == row.id; ++at) {
    const VolumeFacts::Attachment attachment{
        at->second.client, at->second.rights == map::Rights::read_write, at->second.generation};
    if (facts.attachment_first.client == 0)
      facts.attachment_first = attachment;
    else
      facts.attachments_further.push_back(attachment);
  }
  facts.stand.layer = map::layer_of(map, row.id);
  facts.stand.below = map::below_with_lost(map, row.group, facts.stand.layer);
  return facts;
}

}  // namespace

bool VolumeFacts::has_writer_besides(ClientId client) const {
  const auto is_other_writer = [client](const Attachment& one) {
    return one.may_write && one.client != client;
  };
  return is_other_writer(attachment_first) ||
         std::ranges::any_of(attachments_further, is_other_writer);
}

const VolumeFacts::Attachment* VolumeFacts::attachment(ClientId client) const {
  if (client == 0) return nullptr;
  if (attachment_first.client == client) return &attachment_first;
  const auto& further = attachments_further;
  const auto found = std::lower_bound(
      further.begin(), further.end(), client,
      [](const Attachment& attachment, ClientId id) { return attachment.client < id; });
  return found == further.end() || found->client != client ? nullptr : &*found;
}

// It may have changed, and we are about to be told.
void MapFacts::follow(const map::Map& map) {
  if (index_ == map.index) return;
  volumes_.clear();
  starts_.clear();
  index_ = map.index;
}

uint64_t MapFacts::start_of(const map::Map& map, ClientId client) {
  follow(map);
  if (const auto known = starts_.find(client); known != starts_.end()) return known->second;
  const auto row = map.services.find(map.service_of(client));
  return starts_.emplace(client, row == map.services.end() ? 0 : row->second.start_id)
      .first->second;
}

const VolumeFacts& MapFacts::volume(const map::Map& map, VolumeId id) {
  follow(map);
  if (const auto known = volumes_.find(id); known != volumes_.end()) return *known->second;
  static const VolumeFacts nothing;
  const auto row = map.volumes.find(id);
  if (row == map.volumes.end()) return nothing;
  auto facts = std::make_unique<VolumeFacts>(find_facts(map, row->second));
  return *volumes_.emplace(id, std::move(facts)).first->second;
}

uint64_t MapFacts::ghosts_hash(const map::Map& map) {
  find_ghosts(map);
  return ghosts_hash_;
}

const std::vector<map::Merge>& MapFacts::merges(const map::Map& map) {
  find_ghosts(map);
  return merges_;
}

bool MapFacts::has_trash(const map::Map& map, DiskId disk) {
  if (map.trash.empty()) return false;
  if (std::exchange(trash_index_, map.index) != map.index) {
    std::set<GroupId> groups;
    for (const auto& [id, row] : map.trash) groups.insert(map.volumes.at(id).group);
    with_trash_.clear();
    for (const auto& [id, set] : map.sets)
      if (groups.contains(id.group)) with_trash_.insert(set.acting.begin(), set.acting.end());
  }
  return with_trash_.contains(disk);
}

void MapFacts::map_changed(const map::Map& map, const std::vector<map::Change>& changes) {
  index_ = map.index;
  if (std::exchange(outages_, map.cluster.outages) != map.cluster.outages) volumes_.clear();
  if (changes.empty()) {
    volumes_.clear();
    starts_.clear();
    layers_.build(map);
    ghosts_known_ = false;
  }
  for (const map::Change& change : changes) {
    layers_.follow(map, change);
    switch (change.table) {
      case map::Table::volume:
        if (const auto id = map::decode_value<VolumeId>(change.key)) volumes_.erase(*id);
        break;
      case map::Table::attachment:
        if (const auto key = map::decode_value<map::AttachmentKey>(change.key))
          volumes_.erase(key->first);
        break;
      case map::Table::departure:
      case map::Table::group:
      case map::Table::loss: volumes_.clear(); break;
      case map::Table::service: starts_.clear(); break;
      case map::Table::layer:
      case map::Table::lineage:
      case map::Table::move:
        volumes_.clear();
        ghosts_known_ = false;
        break;
      default: break;
    }
  }
}

void MapFacts::find_ghosts(const map::Map& map) {
  if (std::exchange(ghosts_known_, true)) return;
  ghosts_hash_ = 0;
  for (const VolumeId ghost : layers_.ghosts())
    for (const VolumeId child : layers_.above(ghost).children)
      ghosts_hash_ += mix64(uint64_t{ghost} << 32 | child);
  if (ghosts_hash_ == 0 && !layers_.ghosts().empty()) ghosts_hash_ = 1;
  merges_ = layers_.merges(map);
}

}  // namespace sp::serve
