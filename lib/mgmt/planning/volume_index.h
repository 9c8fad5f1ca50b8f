// VolumeIndex: finds volumes and snapshots by what they have in common, and keeps sums of them. It
// follows a map change by change, so that work for one machine does not read the whole cluster.
//
// It has hidden rows too. Its keys are hashes, so a caller compares the rows that it gets.
// Thread rule: one thread.
#pragma once
#include <span>
#include <unordered_map>

#include "cluster/map/tenant_sums.h"

namespace sp::mgmt {

class VolumeIndex {
 public:
  enum class By : uint8_t {
    volume,        // all that are no snapshots
    snapshot,      // all
    volume_tag,    // name, value
    snapshot_tag,  // name, value
    tenant,        // name
    template_,     // name
    source,        // Lineage::source of snapshots, in decimal
    layer,         // Lineage::layer of snapshots, in decimal
    word,          // one of volume_words()
    label,         // label_stem() of the snapshots of points
    own_point,     // snapshots of points that this cluster has taken, on their first tier
    tier_copy,     // copies for a lower tier, finished or not
    on_tier,       // name of a template: the snapshots that have moved there
  };
  using Key = uint64_t;
  static Key key(By by, std::string_view first = {}, std::string_view second = {});

  struct Sums {
    // The objects of each group if all were written in full; with snapshots, and without.
    std::map<GroupId, uint64_t> objects, volume_objects;
    uint64_t snapshots = 0, volume_bytes = 0;  // without what is in the trash or in transit
    bool operator==(const Sums&) const = default;
  };

  explicit VolumeIndex(const map::Map& map);
  void follow(const map::Map& map, const std::vector<map::Change>& changes);

  std::span<const VolumeId> ids(Key key) const;  // ascending; valid until the next change
  std::vector<const map::Volume*> rows(const map::Map& map, Key key) const;  // by id
  const Sums& sums() const { return sums_; }
  const map::TenantSums& tenants() const { return tenants_; }
  bool operator==(const VolumeIndex& other) const;

 private:
  struct Entry {
    std::vector<Key> keys{};  // ascending
    GroupId group = 0;
    uint64_t objects = 0, size_bytes = 0;
    bool is_snapshot = false, is_hidden = false;
  };
  static Entry entry_of(const map::Map& map, const map::Volume& row);
  void add_to_sums(const Entry& entry, bool is_added);
  void update(const map::Map& map, VolumeId id);

  std::unordered_map<VolumeId, Entry> entries_;
  std::unordered_map<Key, std::vector<VolumeId>> ids_;
  Sums sums_;
  map::TenantSums tenants_;
};

// Without a first character that tags cannot have, or that stands for one.
std::string_view bare_word(std::string_view name);
// The names and global ids by which VolumeCare knows this volume, or the volume of this snapshot.
std::vector<std::string> volume_words(const map::Map& map, const map::Volume& row);
// The first tag in the name of an entity. All names of a machine have the same.
std::string_view label_stem(std::string_view entity);

}  // namespace sp::mgmt
