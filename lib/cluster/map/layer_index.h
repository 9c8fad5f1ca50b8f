// LayerIndex: who looks into each layer of a map (map/lineage.h), which of them are ghosts, and
// which of those are merged (map/merges.h). It follows a map change by change: with a hundred
// thousand snapshots a change costs what it changes. Thread rule: one thread.
#pragma once
#include <set>
#include <unordered_map>
#include <vector>

#include "cluster/map/merges.h"

namespace sp::map {

class LayerIndex {
 public:
  // Volumes and snapshots that have a layer, and layers that have it as their parent; ascending.
  // Nobody is named for the layer of a volume that has no rows of layers.
  struct Above {
    std::vector<VolumeId> holders, children;
    bool operator==(const Above&) const = default;
  };

  void build(const Map& map);                         // anew
  void follow(const Map& map, const Change& change);  // the map has all changes of its index
  const Above& above(VolumeId layer) const;           // valid until the next change
  const std::set<VolumeId>& ghosts() const { return ghosts_; }
  std::vector<Merge> merges(const Map& map) const;  // as merges_of
  bool operator==(const LayerIndex&) const = default;

 private:
  using Places = std::unordered_map<VolumeId, VolumeId>;
  void layer_changed(const Map& map, VolumeId id);
  void lineage_changed(const Map& map, VolumeId volume);
  void put(Places& places, std::vector<VolumeId> Above::*list, VolumeId id, VolumeId layer);
  GroupId group_above(const Map& map, VolumeId ghost,
                      const std::unordered_map<VolumeId, GroupId>& known) const;

  std::unordered_map<VolumeId, Above> above_;
  Places parents_, layers_;  // of layers; of volumes and snapshots
  std::set<VolumeId> ghosts_;
};

}  // namespace sp::map
