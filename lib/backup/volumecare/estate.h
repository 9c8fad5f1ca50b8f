// Estate: what a cluster has, as VolumeCare sees it: entities with their volumes and policies, and
// their points. Pure; plain values.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/volumecare/identity.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/policy.h"

namespace sp::care {

constexpr size_t volumes_per_point_max = 256;           // of one group snapshot
constexpr std::string_view point_name_middle = "@vc-";  // of a snapshot: VOLUME@vc-SLOT

// Of volumes while only some of an entity's are as they should be: it gets no point meanwhile.
namespace tag {
constexpr char reverting[] = "sp-revert";  // the slot of the point that they go back to
constexpr char moving[] = "sp-dr";         // the plan by which they come or go
}  // namespace tag
// Follows the slot in tag::reverting if the volume goes back without the rest of its machine.
constexpr std::string_view reverts_alone = ":alone";
namespace tag {
constexpr char by_tag[] = "sp-by-tag";  // of a snapshot: its policy came from a tag of its volume
}  // namespace tag

struct Entity {
  std::string name;
  std::vector<Row> volumes;
  std::string policy;   // that all of them have; empty: they have none that is sound
  std::string problem;  // why no point can be taken, and what to do; empty: none
  Identity identity{};
  std::optional<Row> definition{};  // the volume that holds it (definition.h)
};

VolumeSet volumes_of(const Entity& entity);

struct Estate {
  Config config;
  std::map<std::string, Entity> entities;  // that have volumes
  Points points;
  std::map<std::string, std::set<SeriesId>> series_by_volume;  // by key_of()
  VolumeSet living;                       // here, or at the site that a plan has moved them to
  std::vector<Row> backups;               // snapshots that have yet to go to a site
  std::set<std::string> attached;         // global ids
  std::set<std::string> needed_by_moves;  // global ids
  std::set<std::string> point_names;      // of all snapshots, those that a point could want
  // Of all other snapshots, and of volumes that belong to no entity: tag::saves.
  std::map<std::string, std::string> other_names;
  // Snapshots and unfinished volumes with tag::copy that are part of no point, by that tag.
  std::multimap<std::string, Row> copies, landings;
  int64_t copied_s = 0;  // when the last copy to a lower tier was begun or finished
  // Volumes on their way back from a lower tier, by global id. Their rows name the destination.
  std::set<std::string> returning;
  std::vector<Row> spare_definitions;  // volumes of definitions that no entity has
  size_t rows = 0;                     // volumes and snapshots, whosever
  // What tag::volume_at of some snapshots has to be, by their global ids. Empty: no tag.
  std::map<std::string, std::string> places;
  // The minimum delete delay of each site. Points of other sites stay.
  std::map<std::string, int64_t> delays_s;

  // Of the last machine of that name; null: it has none.
  const Series* series(const std::string& entity, const std::string& site = "") const;
  std::vector<const Series*> series_with(const VolumeMark& volume) const;
  std::vector<const Entity*> entities_labelled(const std::string& label) const;
  const Policy* policy_of(const Entity& entity) const;  // null: it takes no points
};

// Volumes in which something is being received, imported or moved belong to no entity, and those of
// definitions are none of its `volumes`.
Estate estate_of(Config config, std::vector<Row> volumes, std::vector<Row> snapshots);

// The one that the volume has by itself. Null: it gets no points.
const Policy* policy_of_volume(const Config& config, const Row& volume);

// An OpenStack instance, unless the policies name the groups. Its volumes come and go with their
// attachments, so the name of one does not stand for the others.
bool is_instance(const Estate& estate, std::string_view entity);

// For people: a machine by its tags, a volume of its own by its name.
std::string shown_entity(const Estate& estate, const std::string& entity);
std::string shown_volume(const Row& volume);  // its name, or "~ID"

// All points of an entity: those taken here, then those of each site.
std::vector<const Point*> all_points(const Estate& estate, const std::string& entity);
// These, and then the points that have one of its volumes under the name of another entity.
std::vector<const Point*> history_of(const Estate& estate, const Entity& entity);

// Who gets a volume that is restored from this snapshot of a point. A copy cannot follow a change
// of the owner, so for a copy the newest point of the volume counts.
map::Owner owner_to_restore(const Estate& estate, const Row& snapshot);

// A point that is to be taken.
struct Take {
  struct Item {
    std::string volume_id, name;
    Tags tags;
  };
  std::string slot;
  std::vector<Item> items;
};
// Its slot is `label`, with ".2" or more when that is taken. Whoever sees the same estate chooses
// the same names, so a point that two ask for is taken once.
Take take_of(const Estate& estate, const Entity& entity, const std::string& label, int64_t now_s);

}  // namespace sp::care
