// MemberSet: a set as a member of its band (map/coding.h), for its primary: what loans, thawing and
// the census have in common. Thread rule: one reactor.
#pragma once
#include <map>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "storage/upkeep/coding_pace.h"
#include "storage/upkeep/orders.h"
#include "storage/upkeep/recent_writes.h"

namespace sp::upkeep {

class MemberSet : public Orders {
 public:
  MemberSet(Leadership primary, CodingPace& pace) : Orders(primary), pace_(pace) {}

  SetId id() const { return row().id; }
  CodingPace& pace() const { return pace_; }
  Notes& notes() const { return content().notes(); }
  // Null: the group is not coded. Valid until the map changes.
  const map::Coding* coding() const { return map::coding_of(context().map(), id().group); }
  const map::Band* band() const;
  // Not 0: the stripes of this set go back to copies, and none is begun.
  VolumeId ending() const { return map::ending_of(context().map(), id()); }

  uint16_t shift(ObjectId object) const {
    return stripe::shift_of(object.index, id(), notes().set_count());
  }
  stripe::Unit unit(ObjectId object, uint32_t k) const {
    return stripe::unit_of(object, shift(object), k);
  }
  void ordered(const wire::CopyRecord& record);
  // In the waiting time of the coder it has got no writes, or few for its size.
  bool is_quiet(ObjectId object) const;

  // Something of it could not be read, or its note found no room: it is left alone for a while.
  void stick(ObjectId object);
  void unstick(ObjectId object) { stuck_until_.erase(object); }
  bool is_stuck(ObjectId object) const;

  // Objects that are lent, or being thawed: one of the two at a time.
  std::set<ObjectId> taken;

 private:
  CodingPace& pace_;
  mutable RecentWrites recent_;
  std::map<ObjectId, io::Instant> stuck_until_;
};

// The server of the set's primary; none when the map has no such set.
ServiceId leader_of(Context& context, SetId set);

}  // namespace sp::upkeep
