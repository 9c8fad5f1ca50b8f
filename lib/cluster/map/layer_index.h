// LayerIndex: who looks into each layer of a map (map/lineage.h), which of them are ghosts, and
// which of those are merged (map/merges.h). It follows a map change by change: with a hundred
// thousand snapshots a change costs what it changes. Thread rule: one thread.
#pragma once
#include <set>
#include <unordered_map>
#include <vector>

#include "cluster/map/id_lists.h"
#include "cluster/map/merges.h"

namespace sp::map {

class LayerIndex {
 public:
  // Volumes and snapshots that have a layer, and layers that have it as their parent; ascending.
  // Nobody is named for the layer of a volume that has no rows of layers.
  struct Above {
    std::span<const VolumeId> holders, children;
  };

  void build(const Map& map);                         // anew
  void follow(const Map& map, const Change& change);  // the map has all changes of its index
  Above above(VolumeId layer) const;                  // valid until the next change
  // Some volume or snapshot that stands on the layer, or 0.
  VolumeId viewer_of(const Map& map, VolumeId layer) const;
  const std::set<VolumeId>& ghosts() const { return ghosts_; }
  std::vector<Merge> merges(const Map& map) const;  // as merges_of
  size_t heap_bytes() const;                        // without the ghosts
  bool operator==(const LayerIndex&) const = default;

 private:
  // Which id stands on which layer, in both directions.
  struct Relation {
    IdLists below, above;

    void put(VolumeId id, VolumeId layer);  // layer 0: none
    bool operator==(const Relation&) const = default;
  };

  void layer_changed(const Map& map, VolumeId id);
  void lineage_changed(const Map& map, VolumeId volume);
  GroupId group_above(const Map& map, VolumeId ghost,
                      const std::unordered_map<VolumeId, GroupId>& known) const;

  Relation children_, holders_;  // layers; volumes and snapshots
  std::set<VolumeId> ghosts_;
};

}  // namespace sp::map
