#include "cluster/map/departure_rules.h"

#include <algorithm>
#include <tuple>
#include <unordered_set>
#include <utility>

#include "cluster/map/field_codec.h"
#include "cluster/map/lock.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/row_walk.h"
#include "cluster/map/sector_rules.h"
#include "cluster/map/share_options.h"
#include "cluster/map/snapshot_tags.h"
#include "cluster/map/taken_of.h"
#include "cluster/map/target_rules.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

constexpr uint32_t level_of_whole_histories = 12;

bool moves_volume(const Departure& departure, VolumeId volume) {
  return std::ranges::binary_search(departure.volumes, volume);
}

std::string tag_value(const Volume& row, const char* key) {
  const auto tag = row.tags.find(key);
  return tag == row.tags.end() ? "" : tag->second;
}

// As care::key_of: what recovery points know a volume by.
std::string point_key_of(const Map& map, const Volume& volume) {
  const std::string key = tag_value(volume, "vc-id");
  return key.empty() ? global_id_text(map, volume.id) : key;
}

// Two members can give the same label and slot to points of different machines.
std::string member_that_took(const Map& map, const Volume& snapshot) {
  if (map.cluster.feature_level < level_of_owners) return "";
  const bool follows_copies = map.cluster.feature_level >= level_of_whole_histories;
  return std::string(cluster_that_took(global_id_text(map, snapshot.id),
                                       follows_copies ? tag_value(snapshot, tier_copy_tag) : ""));
}

bool is_living_volume(const Map& map, VolumeId id) {
  const auto row = map.volumes.find(id);
  return row != map.volumes.end() && row->second.transit == 0 && !is_snapshot(map, id) &&
         !is_in_trash(map, id);
}

// What the other open departures have for themselves.
struct OtherDepartures {
  OtherDepartures(const Map& map, const Departure& own) {
    for (const auto& [id, row] : map.departures) {
      if (!row.is_open() || row.snapshot == 0 || row.snapshot == own.snapshot) continue;
      snapshots.insert(row.snapshot);
      if (moves_remains(row)) labels.insert(row.entity);
    }
  }

  std::set<VolumeId> snapshots;  // that they name
  std::set<std::string> labels;  // of the recovery points that they move without volumes
};

// A recovery point stays whole. It goes along if it has the label of the virtual machine or one of
// its volumes. Labels are changed and used again, so it stays with a volume of it that stays,
// unless it has both the label and a volume that moves. The points of another machine go only if
// that parts them neither from its points under other labels, nor from the plan that has it.
class PointsAlong {
 public:
  PointsAlong(const Map& map, const Departure& departure, const OtherDepartures& others)
      : map_(map), departure_(departure), others_(others) {
    for (const VolumeId id : departure.volumes)
      moving_.insert(point_key_of(map, map.volumes.at(id)));
  }

  void add(const Volume& snapshot) {
    const std::string& label = snapshot.tags.at("vc-entity");
    Point& point =
        points_[{label, tag_value(snapshot, "vc-slot"), member_that_took(map_, snapshot)}];
    point.snapshots.push_back(&snapshot);
    point.has_label = label == departure_.entity;
    point.has_volume = point.has_volume || moving_.contains(tag_value(snapshot, "vc-volume"));
    point.is_taken = point.is_taken || others_.snapshots.contains(snapshot.id);
    point.is_retired = point.is_retired || snapshot.tags.contains("sp-retired");
  }

  void append_to(std::vector<VolumeId>& snapshots) {
    for (const auto& [name, point] : points_) {
      if (!goes(point)) continue;
      for (const Volume* const row : point.snapshots) snapshots.push_back(row->id);
    }
  }

 private:
  struct Point {
    std::vector<const Volume*> snapshots;
    bool has_label = false, has_volume = false;
    bool is_taken = false;    // by another departure
    bool is_retired = false;  // a plan has moved its volumes to another site
  };
  using Keys = std::set<std::string>;

  static bool has_any(const Point& point, const Keys& keys) {
    return std::ranges::any_of(point.snapshots, [&keys](const Volume* row) {
      return keys.contains(tag_value(*row, "vc-volume"));
    });
  }

  static void add_keys(const Point& point, Keys& keys) {
    for (const Volume* const row : point.snapshots) keys.insert(tag_value(*row, "vc-volume"));
  }

  // These volumes, and those that the points which might go along link to them.
  Keys linked_to(Keys keys) const {
    for (size_t known = 0; std::exchange(known, keys.size()) != keys.size();) {
      for (const auto& [name, point] : points_)
        if ((point.has_label || point.has_volume) && has_any(point, keys)) add_keys(point, keys);
    }
    return keys;
  }

  bool is_of_machine_that_stays(const Point& point) {
    if (departure_.snapshot != 0 || map_.cluster.feature_level < level_of_whole_histories)
      return false;
    if (!foreign_) {
      const Keys own = linked_to(moving_);
      Keys keys;
      for (const auto& [name, other] : points_)
        if ((!other.has_label || other.is_retired) && !has_any(other, own)) add_keys(other, keys);
      foreign_ = linked_to(std::move(keys));
    }
    return has_any(point, *foreign_);
  }

  bool goes(const Point& point) {
    if (point.is_taken) return false;
    if (!point.has_volume && departure_.snapshot == 0 && others_.labels.contains(departure_.entity))
      return false;
    if (point.has_label == point.has_volume || SP_PLANTED_BUG(departure_takes_points_by_label))
      return point.has_label;
    if (point.has_label && is_of_machine_that_stays(point)) return false;
    return std::ranges::none_of(
        point.snapshots, [this](const Volume* row) { return stays(tag_value(*row, "vc-volume")); });
  }

  bool stays(const std::string& key) {
    if (moving_.contains(key)) return false;
    if (!living_) {
      living_.emplace();
      for (const auto& [id, row] : map_.volumes) {
        if (!is_snapshot(map_, id) && !is_in_trash(map_, id) && row.transit == 0)
          living_->insert(point_key_of(map_, row));
      }
    }
    return living_->contains(key);
  }

  const Map& map_;
  const Departure& departure_;
  const OtherDepartures& others_;
  Keys moving_;
  std::optional<Keys> foreign_;  // of the machines that stay
  std::optional<std::unordered_set<std::string>> living_;
  // By label, slot, and the cluster that took it.
  std::map<std::tuple<std::string, std::string, std::string>, Point> points_;
};

// The recovery points that go along, and the other snapshots of `families`, which is sorted.
std::vector<VolumeId> snapshots_to_go(const Map& map, const Departure& departure,
                                      const std::vector<VolumeId>& families) {
  std::vector<VolumeId> snapshots;
  const OtherDepartures others(map, departure);
  PointsAlong points(map, departure, others);
  const std::string entity_tag = "vc-entity";
  walk_rows(map, [&](const Volume& row, const Lineage& lineage) {
    if (!lineage.frozen || lineage.cut != 0) return;
    const bool is_of_point = row.tags.contains(entity_tag);
    if ((!is_of_point && !std::ranges::binary_search(families, lineage.source)) ||
        row.transit != 0 || is_in_trash(map, row.id))
      return;
    // A frozen volume is newer than its snapshots, but has a lower id. So it moves by itself.
    if (!is_of_point && row.id != lineage.source && !others.snapshots.contains(row.id))
      snapshots.push_back(row.id);
    // What was received or copied is no point of a virtual machine here.
    if (is_of_point && !row.tags.contains("sp-from") && !row.tags.contains(origin_tag) &&
        !(row.tags.contains(stand_in_tag) && map.cluster.feature_level >= level_of_locks))
      points.add(row);
  });
  points.append_to(snapshots);
  std::ranges::sort(snapshots);
  return snapshots;
}

// The destination cannot tell by the age of the volume.
std::map<std::string, std::string> moved_tags(const Map& map, const Departure& departure,
                                              const Volume& row) {
  std::map<std::string, std::string> tags = row.tags;
  if (prefers_large_sectors(map, row)) tags.try_emplace(sector_size_tag, large_sectors_preferred);
  if (map.cluster.feature_level >= level_of_locks) tags.erase(lock_tag);  // it has its own clock
  if (departure.template_name.empty() || map.cluster.feature_level < level_of_whole_histories)
    return tags;
  for (const char* const key : tags_with_template)
    if (tags.contains(key)) tags[key] = departure.template_name;
  return tags;
}

MovedRow moved_row(const Map& map, const Departure& departure, VolumeId id, VolumeId content) {
  const Volume& row = map.volumes.at(id);
  const GlobalId born = born_of(map, id);
  const bool frozen = is_snapshot(map, id);
  return {.serial = id,
          .family = family_of(map, id),
          .content = content,
          .is_snapshot = frozen,
          .born_in = born.cluster,
          .born_as = born.serial,
          .moves = row.moves + 1,
          .name = row.name,
          .size_bytes = row.size_bytes,
          .template_name = template_at_destination(map, departure, id),
          .created_ms = row.created_ms,
          .delete_at_s = frozen ? map.lineages.at(id).delete_at_s : 0,
          .limits = row.limits,
          .tags = moved_tags(map, departure, row),
          .tenant = row.tenant,
          .temporary = row.temporary};
}

void add_moved_attachments(const Map& map, VolumeId id, std::vector<MovedAttachment>& moved) {
  for (auto at = map.attachments.lower_bound({id, 0});
       at != map.attachments.end() && at->first.first == id; ++at) {
    const Attachment& row = at->second;
    if (!follows_move(map, row)) continue;
    moved.push_back({id, system_client(map, row.client), row.rights == Rights::read_write,
                     row.state == AttachmentState::detaching, row.generation_of_device(),
                     row.device});
  }
  for (auto at = map.forwards.lower_bound({id, 0});
       at != map.forwards.end() && at->first.first == id; ++at) {
    const Forward& row = at->second;
    moved.push_back({id, system_client(map, row.client), row.may_write, row.is_detaching,
                     row.device_generation, row.device});
  }
}

}  // namespace

bool is_sound(const Arrival& row) {
  const size_t count = row.families.size();
  return row.copies.size() == count && row.targets.size() == count &&
         row.contents.size() == count && row.originals.size() == row.snapshots.size() &&
         row.images.size() == row.bases.size();
}

const Departure* departure_of(const Map& map, VolumeId volume) {
  for (const auto& [id, row] : map.departures) {
    if (row.is_open() && (row.snapshot == volume || moves_volume(row, volume))) return &row;
  }
  return nullptr;
}

bool is_in_doubt(const Map& map, VolumeId volume) {
  return std::ranges::any_of(map.departures, [volume](const auto& entry) {
    return entry.second.is_in_doubt && moves_volume(entry.second, volume);
  });
}

const Departure* departure_with_cut(const Map& map, VolumeId cut) {
  for (const auto& [id, row] : map.departures) {
    if (row.cut == cut) return &row;
  }
  return nullptr;
}

bool is_in_transit(const Map& map, VolumeId volume) {
  if (map.departures.empty() && map.arrivals.empty()) return false;
  const auto row = map.volumes.find(volume);
  return row != map.volumes.end() && row->second.transit != 0;
}

bool has_departed(const Map& map, const Volume& row) {
  const auto found = map.departures.find(row.transit);
  return found != map.departures.end() && found->second.phase == DeparturePhase::handed_over;
}

std::vector<VolumeId> remains_of(const Map& map, const Departure& departure) {
  std::set<VolumeId> families{family_of(map, departure.snapshot)};
  for (const VolumeId id : snapshots_to_go(map, departure, {})) families.insert(family_of(map, id));
  std::erase_if(families, [&map](VolumeId id) { return is_living_volume(map, id); });
  std::vector<VolumeId> remains =
      snapshots_to_go(map, departure, {families.begin(), families.end()});
  if (!std::ranges::binary_search(remains, departure.snapshot)) remains.clear();
  return remains;
}

std::vector<VolumeId> snapshots_along(const Map& map, const Departure& departure) {
  if (departure.snapshot != 0 && !moves_remains(departure)) return {departure.snapshot};
  if (departure.is_open() && moves_remains(departure)) {
    const std::vector<VolumeId> remains = remains_of(map, departure);
    return remains.empty() ? std::vector{departure.snapshot} : remains;
  }
  if (departure.is_open()) return snapshots_to_go(map, departure, departure.volumes);
  std::vector<VolumeId> snapshots;
  for (const auto& [id, row] : map.volumes) {
    if (row.transit == departure.id && is_snapshot(map, id) && !in_open_cut(map, id) &&
        std::ranges::count(departure.pass, id) == 0)
      snapshots.push_back(id);
  }
  return snapshots;
}

VolumeId family_of(const Map& map, VolumeId volume) {
  const auto lineage = map.lineages.find(volume);
  return lineage != map.lineages.end() && lineage->second.frozen ? lineage->second.source : volume;
}

std::string template_at_destination(const Map& map, const Departure& departure, VolumeId volume) {
  if (!departure.template_name.empty()) return departure.template_name;
  const VolumeId family = family_of(map, volume);
  return map.volumes.at(moves_volume(departure, family) ? family : volume).template_name;
}

Manifest manifest_of(const Map& map, const Departure& departure,
                     const std::vector<VolumeId>& snapshots) {
  Manifest manifest;
  for (size_t i = 0; i < departure.volumes.size(); ++i) {
    const VolumeId content = i < departure.pass.size() ? departure.pass[i] : 0;
    manifest.rows.push_back(moved_row(map, departure, departure.volumes[i], content));
  }
  for (const VolumeId id : snapshots) {
    MovedRow& row = manifest.rows.emplace_back(moved_row(map, departure, id, id));
    if (!moves_volume(departure, row.family)) put_taken_of(map, id, row);
  }
  for (const MovedRow& row : manifest.rows) {
    add_moved_attachments(map, row.serial, manifest.attachments);
    if (const auto mark = export_mark_of(map, row.serial)) manifest.marks.push_back(*mark);
  }
  return manifest;
}

uint64_t checksum_of(const Manifest& manifest) { return crc64(encode_value(manifest)); }

bool follows_move(const Map& map, const Attachment& row) {
  return map.service_of(row.client).instance == 1 || owner_of(map, row.volume) == row.client;
}

std::string obstacle_of(const Map& map, VolumeId volume) {
  // Its service removes these options with a command that names the volume here.
  if (const auto share = map.shares.find(volume);
      share != map.shares.end() && (share->second.options.contains(share_option::erase) ||
                                    share->second.options.contains(share_option::only_empty)))
    return "is a share that has never been served; see 'sp-share list'";
  if (const Move* const move = move_that_needs(map, volume))
    return "is needed to move or rebase ~" + global_id_text(map, move->volume) + "; wait for that";
  size_t writers = 0;
  for (auto at = map.attachments.lower_bound({volume, 0});
       at != map.attachments.end() && at->first.first == volume; ++at) {
    const Attachment& row = at->second;
    const auto service = map.services.find(map.service_of(row.client));
    if (follows_move(map, row)) {
      writers += row.rights == Rights::read_write ? 1 : 0;
    } else if (row.device != mover_device && service != map.services.end() && service->second.up) {
      return "is attached to client " + std::to_string(row.client) +
             ", which is not sp-block and cannot follow it; end that process first";
    }
  }
  return writers > 1 ? "is attached read-write at several clients; detach all but one" : "";
}

ClientId number_of(const Map& map, const SystemClient& client) {
  if (client.home == map.cluster.id) {
    const auto host = map.client_hosts.find(client.client);
    const bool exists = host != map.client_hosts.end()
                            ? host->second.home == 0
                            : map.nodes.contains(service_of_client(client.client).node);
    return exists ? client.client : 0;
  }
  for (const auto& [number, row] : map.client_hosts) {
    if (row.home != 0 && row.home == client.home && row.home_client == client.client) return number;
  }
  return 0;
}

SystemClient system_client(const Map& map, ClientId number) {
  const auto row = map.client_hosts.find(number);
  if (row == map.client_hosts.end() || row->second.home == 0) return {map.cluster.id, number};
  return {row->second.home, row->second.home_client};
}

bool visits_others(const Map& map, ClientId client) {
  const auto visit = map.visits.lower_bound({client, 0});
  return visit != map.visits.end() && visit->first.first == client;
}

bool uses_other_members(const Map& map, ClientId client) {
  const auto is_its = [client](const auto& forward) { return forward.second.client == client; };
  return visits_others(map, client) || std::ranges::any_of(map.forwards, is_its);
}

}  // namespace sp::map
