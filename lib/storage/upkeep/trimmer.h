// Trimmer: discards what lies behind the end of volumes that have become smaller (map/trim.h), for
// the primary of one set: by ordinary discards in the volume's own layer, with holes where a
// snapshot below has content. What the snapshots hold stays theirs.
//
// Each pass goes through the objects that the volume's layers have there, once all that was ordered
// before is decided. One that finds nothing is the last: requests behind the end are refused as
// soon as the map says where that is, and the volume does not grow meanwhile. A volume for which
// something cannot be done now, as a disk is full or holes cannot be read, keeps no other waiting.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "storage/upkeep/merger.h"

namespace sp::upkeep {

class Trimmer {
 public:
  Trimmer(Leadership primary, const Merger& merger)
      : primary_(primary), orders_(primary), merger_(merger) {}

  void tick();  // while the primary may decide, and everything of earlier epochs is decided
  bool is_over(VolumeId trim) const { return over_.count(trim) != 0; }

 private:
  enum class Step : uint8_t { done, later, failed };

  bool choose();
  void begin_pass();
  void end_pass();
  void look();
  void fetch_ahead(size_t objects);
  bool find_next();
  bool find_lost();
  Step trim(uint32_t index);

  Leadership primary_;
  Orders orders_;
  const Merger& merger_;
  std::set<VolumeId> over_;
  std::map<VolumeId, io::Instant> resting_;  // trims, until then
  map::Trim at_;                             // `id` 0: none
  Stand stand_;
  std::vector<VolumeId> layers_;  // of the stand, ascending
  uint64_t end_ = 0;              // of the volume, in blocks
  uint32_t lost_end_ = 0;         // objects from here on have lost nothing
  size_t layer_ = 0;              // that is looked through
  ObjectId cursor_;               // there, what was looked at last
  std::vector<ObjectId> batch_;   // to be looked at; the next one is the last
  uint32_t tries_ = 0;            // of that
  bool found_ = false;            // anything in this pass
  bool failed_ = false;           // and could not order it
  uint64_t lowered_ = 0;          // Merger::lowered() when the pass began
  Version ordered_to_;
};

}  // namespace sp::upkeep
