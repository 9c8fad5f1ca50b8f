// OutdatedRows: finds the volumes and snapshots that a rebuilt state lists, though they have moved
// to another member since the copy from which it was rebuilt.
//
// Each member lists the rows that have ever moved, with the number of their moves. A row here that
// has the same global id and fewer moves is outdated (map::RetireOutdated). Each management
// service goes through each member's list until it finds none, and then through all once more. It
// does so also without a rebuild, because the files of all nodes may have been restored from a
// backup. The lists also show which serials such a state must not give out again.
// Thread rule: the reactor's.
#pragma once
#include <map>
#include <memory>

#include "api/value.h"
#include "mgmt/core.h"
#include "platform/base/lifetime.h"

namespace sp::api {

class OutdatedRows {
 public:
  explicit OutdatedRows(std::shared_ptr<Core> core);
  void map_changed();

 private:
  struct Walk {
    VolumeId after = 0;  // a serial of the other member
    bool is_asked = false;
    bool has_found = false;
    uint32_t clean_in = 0;  // the incarnation in which a whole walk has found nothing
  };

  const map::Map& map() const { return core_->member.map(); }
  bool look();  // false: nothing is left to ask
  void tick();
  void ask(ClusterId member);
  void take_page(ClusterId member, const Value& page);

  std::shared_ptr<Core> core_;
  io::Timer timer_;
  std::map<ClusterId, Walk> walks_;
  uint32_t repeated_in_ = 0;  // the incarnation in which all were asked for the second time
  Lifetime lifetime_;
};

}  // namespace sp::api
