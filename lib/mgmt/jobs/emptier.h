// Emptier: deletes for good what is in the trash (map/trash.h), where this service is the active
// one: each volume and snapshot when its time is over, by the time of the whole cluster; and the
// oldest ones first when disks that hold them are as full as sp-status warns of, until they are not
// any more. It spares negligible entries, and records each early deletion (mgmt/trash_room.h).
// Looks only while there is something in the trash. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "cluster/map/map.h"
#include "mgmt/jobs/purger.h"
#include "mgmt/trash_room.h"
#include "mgmt/usage.h"
#include "platform/io/reactor.h"

namespace sp::api {

struct Core;

class Emptier {
 public:
  explicit Emptier(std::shared_ptr<Core> core);
  void map_changed();

 private:
  void look();
  void drop_due();
  void ask_disks();
  void make_room(Shortages excess, const Usage* usage);
  bool remove(VolumeId volume, const char* why);  // false: it was not proposed
  void record();

  std::shared_ptr<Core> core_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  io::Timer timer_;
  Purger purger_;
  std::set<VolumeId> going_;
  std::map<VolumeId, EarlyDeletion> unrecorded_;
  bool is_recording_ = false;
  io::Instant disks_next_{INT64_MIN / 2}, room_next_{INT64_MIN / 2};
  uint64_t used_before_ = 0;  // blocks, of all disks, when they were looked at last
  size_t round_max_;          // so many may go at once; more each time that it was not enough
};

}  // namespace sp::api
