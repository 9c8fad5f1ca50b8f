// Recovery points. An *entity* is a virtual machine, known by tags of its volumes, or a volume that
// belongs to none. A *point* is one group snapshot of all its volumes.
//
// All that is known of a point stands in the tags of its snapshots, beside the tags that the
// volumes had. Tags that begin with "sp-" stay in their cluster; all others travel with a stream.
// So a point that arrives snapshot by snapshot is whole when its last one is there, without a
// further step. Order is that of serials, never that of clocks. Pure; plain values.
#pragma once
#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backup/volumecare/volume_set.h"
#include "cluster/map/io_limits.h"
#include "cluster/map/owner.h"
#include "cluster/map/snapshot_tags.h"
#include "platform/base/result.h"

namespace sp::care {

namespace tag {
// Of volumes.
constexpr char policy[] = "vc-policy";  // of a snapshot: the policy under which it was taken
constexpr char id[] = "vc-id";          // see key_of()
constexpr char plan[] = "vc-plan";      // of sp-dr(8), that has brought it up
constexpr char term[] = "vc-term";      // of that plan
// Of the snapshots of a point.
constexpr char entity[] = "vc-entity";  // entity_tag() of it
constexpr char slot[] = "vc-slot";      // the point's name: "20261222T0015Z", perhaps with ".2"
constexpr char time[] = "vc-time";      // when it was taken: seconds since 1970
constexpr char of[] = "vc-of";          // how many snapshots it has
constexpr char volume[] = "vc-volume";  // key_of() the volume
constexpr char had_id[] = "vc-had-id";  // the global id of the volume, unless that is its key
constexpr char name[] = "vc-name";      // of the volume, '.' for a '#' in front; absent: none
constexpr char born[] = "vc-born";      // VolumeMark::born_s; also of a volume that has `id`
constexpr char limits[] = "vc-limits";  // Row::limits of the volume; absent: it has none
constexpr char last[] = "vc-final";     // the last point before a switch: Term::mark
// Of snapshots, in one cluster.
constexpr char saves[] = "sp-saves";  // which volume 'sp-dr rejoin' has saved in it, and when
inline constexpr auto& origin = map::origin_tag;
constexpr char to[] = "sp-to.";           // and a site that this backup has yet to go to
constexpr char retired[] = "sp-retired";  // its volumes have left for another site, by this plan
constexpr char ended[] = "sp-ended";      // its sender has said that no newer point will come
constexpr char from[] = "sp-from";        // the site that it came from, whether sent or fetched
constexpr char base[] = "sp-base.";       // and a site that needs it for the next difference
constexpr char fetched[] = "sp-fetched";  // somebody has brought it back from that site
constexpr char hold[] = "sp-hold";        // somebody wants it to stay; the value says why
constexpr char gone[] = "sp-gone";        // since when its entity has no volume: seconds since 1970
constexpr char leftover[] = "sp-leftover";    // retention has deleted a newer point of its series
constexpr char volume_at[] = "sp-volume-at";  // where its volume was found: whereabouts.h
// Of snapshots on a lower tier (tier_plan.h).
inline constexpr auto& copy = map::tier_copy_tag;
constexpr char order[] = "sp-order";  // "SERIAL:SERIAL" of that snapshot and of this one
inline constexpr auto& home = map::home_tag;
}  // namespace tag

// Stands for the site of points that 'sp-snap receive' of version 0.1.0 has copied with their tags.
// No site can have this name, so retention leaves them alone.
constexpr char site_of_copies[] = "(copy)";

using Tags = std::map<std::string, std::string, std::less<>>;

// A volume or a snapshot.
struct Row {
  uint64_t serial = 0;  // rises with each one that a cluster makes
  std::string name, global_id, template_name;
  uint64_t size_bytes = 0;
  int64_t created_s = 0;    // of a received snapshot: its arrival
  int64_t delete_at_s = 0;  // 0: it has no date
  Tags tags;
  // "IOPS:BYTES:TYPE:GUARANTEED" as the API has them, and then all fine limits if one is set.
  std::string limits;            // empty: it has none
  bool older_than_loss = false;  // that was accepted in its template
  bool stands_on_loss = false;   // its lowest layer is; the lost ranges may have been written again
  map::Owner tenant{};
  int64_t locked_s = 0;                              // how long no command deletes it (map/lock.h)
  std::string_view tag(std::string_view key) const;  // empty when it is absent
};

// The members of a row of VolumesList or SnapshotsList that row_of() reads.
const std::vector<std::string>& row_members();
std::string limits_text(std::string_view iops, std::string_view bytes, std::string_view type,
                        std::string_view guaranteed, const map::FineLimits& fine);
// Reads an api::Value that has only some of them, such as a row of another site. Whatever deletes
// uses the strict keeper::row_of() instead.
template <class Value>
Row row_of(const Value& value) {
  Row row;
  row.serial = static_cast<uint64_t>(value["visibleVolumeId"].integer_or_zero());
  row.name = value["name"].text_or_empty();
  row.global_id = value["globalId"].text_or_empty();
  row.template_name = value["templateName"].text_or_empty();
  row.size_bytes = static_cast<uint64_t>(value["size"].integer_or_zero());
  row.created_s = value["creationTimestamp"].integer_or_zero();
  row.delete_at_s = value["targetDeleteDate"].integer_or_zero();
  row.locked_s = value["lockedFor"].integer_or_zero();
  row.older_than_loss = value["olderThanLoss"].boolean_or_false();
  row.stands_on_loss = value["standsOnLoss"].boolean_or_false();
  row.tenant = {value["tenant"].text_or_empty(),
                static_cast<uint32_t>(value["tenantGeneration"].integer_or_zero())};
  for (const auto& [key, text] : value["tags"].members())
    row.tags.emplace_hint(row.tags.end(), key, text.text_or_empty());
  map::FineLimits fine;
  for (size_t which = map::FineLimits::first_limit; which < map::limit::count; ++which)
    fine[which] = static_cast<uint64_t>(value[map::limit_kinds[which].member].integer_or_zero());
  row.limits = limits_text(value["iops"].text_or_empty(), value["bw"].text_or_empty(),
                           value["limitType"].text_or_empty(),
                           value["guaranteedIops"].text_or_empty(), fine);
  return row;
}

// What a volume is known by at all sites: its global id, or that of the volume whose place it took
// after a fail-over (tag::id).
std::string_view key_of(const Row& volume);
VolumeMark mark_of_volume(const Row& volume);
VolumeMark mark_of_snapshot(const Row& snapshot);  // of a point
// Its serial, or that of the snapshot whose place it has taken on a lower tier.
uint64_t order_of(const Row& snapshot);

// Entities are written "cvm=UUID", "nvm=12+nloc=0", or "volume=KEY". `groups`: {"cvm", "nvm+nloc"};
// the first whose first tag the volume has counts. Several machines can have it: see identity.h.
std::string entity_of(const Row& volume, const std::vector<std::string>& groups);
bool is_machine(std::string_view entity);
// In the characters of a tag, and back.
std::string entity_tag(std::string_view entity);
std::string entity_from_tag(std::string_view text);

// Ends the tag::volume of the snapshot that holds the definition of the machine (definition.h).
constexpr std::string_view definition_ending = ".definition";
bool is_definition(const Row& snapshot);

// What the snapshots of one point have in common.
struct PointKey {
  std::string site, entity;
  int64_t time_s = 0;
  std::string slot, cluster;  // `cluster`: that has taken it
  bool operator==(const PointKey&) const = default;
};
std::optional<PointKey> point_key_of(const Row& snapshot);  // nothing: it is of no point

struct Point {
  std::string site, entity;  // `site`: where it came from; empty: it was taken here
  std::string slot, policy;
  int64_t time_s = 0;          // by the cluster that took it
  int64_t arrived_s = 0;       // of its last snapshot, by this cluster
  uint64_t serial = 0;         // the highest order_of() its snapshots
  uint32_t of = 0;             // snapshots that it should have
  std::vector<Row> snapshots;  // by tag::volume; that of the definition is the last
  bool earlier = false;        // another machine has had the name of its entity since
  bool whole() const;          // one for each of `of` volumes
  // The first snapshots, without that of the definition. If only that one is left, it is the disk.
  std::span<const Row> disks() const;
  const Row* definition() const;  // null: it has none
  bool is_untouched_by_loss() const;
  // It is older than a loss of data, or a copy that was built on such a snapshot.
  bool may_lack_data() const;
  int64_t locked_s() const;  // the longest of its snapshots
  bool has_tag(std::string_view key) const;
  bool is_at(const std::string& other_site) const;     // which has confirmed it
  const Row* of_volume(std::string_view key) const;    // null: none
  const Row* of_volume(const VolumeMark& mark) const;  // null: none
};
VolumeSet volumes_of(const Point& point);  // its disks
// Whether they are one point, in whichever clusters.
bool is_same(const Point& a, const Point& b);

// Points that have a volume in common, or do so by way of others, by their places in `points`.
// With `seed`, the first group is that of these volumes, and may have no point.
struct VolumeGroup {
  VolumeSet volumes;
  std::vector<size_t> indexes;  // rising
};
std::vector<VolumeGroup> groups_by_volumes(const std::vector<const Point*>& points,
                                           const VolumeSet* seed);

// The points of one machine that came from one site. The name of an entity is only a label, which
// a cloud gives out again: points that share no volume are of different machines.
struct SeriesId {
  std::string entity, site;
  uint64_t earlier = 0;  // 0: of the last machine of that name; else the serial of its newest point
  auto operator<=>(const SeriesId&) const = default;
};
// The newest first, by serial; fetched ones, which may be of any age, last. Never empty.
using Series = std::vector<Point>;
using Points = std::map<SeriesId, Series>;

// Copies of snapshots that different clusters have taken are never of one point.
// Snapshots without the tags of a point are left out. `today`: the volumes that entities have.
using VolumesByEntity = std::map<std::string, VolumeSet>;
Points points_of(std::vector<Row> snapshots, const VolumesByEntity& today = {});
const Point* newest_whole(const Series& series);  // null: none
// The point before a revert has a date, and is taken without hooks. Null: none, or no series.
const Point* newest_undated(const Series* series);

// The name that the volume of this snapshot had; empty: none.
std::string volume_name_of(const Row& snapshot);
std::string volume_id_of(const Row& snapshot);  // the global id that it had
// The tags for a volume that takes the place of the one that this snapshot is of.
Tags volume_tags_of(const Row& snapshot);

// The sites of tag::base.
std::vector<std::string> bases_of(const Row& snapshot);
std::vector<std::string> sites_in_tags(const Row& snapshot, std::string_view prefix);

}  // namespace sp::care
