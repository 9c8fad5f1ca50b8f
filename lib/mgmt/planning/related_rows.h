// RelatedRows: some machines with all volumes and snapshots that VolumeCare needs to judge them.
//
// Rows are related by the first tag of a label, and by a name or a global id of a volume. The set
// is closed under that relation. So each entity in its Estate has the name, the volumes, the points
// and the problems that it has in the Estate of the whole cluster.
// Pure. What the constructor gets outlives the object, and does not change meanwhile.
#pragma once
#include <set>
#include <unordered_set>

#include "backup/volumecare/estate.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

struct Caller;

class RelatedRows {
 public:
  // `viewer`: only rows that it sees; null: all that lists show.
  RelatedRows(const map::Map& map, const VolumeIndex& index, const care::Config& config,
              const Caller* viewer = nullptr);

  void add_called(std::string_view text);  // all that care::find_entity() could find
  void add(VolumeId id);

  const std::set<VolumeId>& ids() const { return ids_; }
  care::Estate estate() const;  // with what is attached, and the delays of sites and stores

 private:
  bool take(VolumeId id);  // false: it is hidden
  void take_all(VolumeIndex::Key key);
  void take_newest(VolumeIndex::Key key);
  void take_labelled(std::string_view entity);
  void take_relatives(const map::Volume& row);
  void close();

  const map::Map& map_;
  const VolumeIndex& index_;
  const care::Config& config_;
  const Caller* viewer_;
  std::set<VolumeId> ids_;
  std::vector<VolumeId> open_;  // their relatives are still to be taken
  std::unordered_set<VolumeIndex::Key> taken_;
};

}  // namespace sp::mgmt
