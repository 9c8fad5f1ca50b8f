// GuestKeeper: the upkeep that guests and moves between members need (map/guest.h).
//
// It tells each home which of its clients are guests here, and gets their keys in return. It drops
// forwards whose clients have followed, and removes guests that have had nothing for ten minutes.
// It asks the source about arrivals that are in doubt. All of this follows from the map, so the
// next active service goes on with it. Thread rule: the reactor's.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "api/value.h"
#include "mgmt/core.h"
#include "platform/base/lifetime.h"

namespace sp::api {

class GuestKeeper {
 public:
  explicit GuestKeeper(std::shared_ptr<Core> core);
  void follow(const std::vector<map::Change>& changes);  // none: the map came whole

 private:
  struct Home {
    std::string told;  // the last list of its guests
    io::Instant ask_at;
    bool is_asked = false;
  };

  const map::Map& map() const { return core_->member.map(); }
  void tick();
  void tell_homes();
  void take_keys(ClusterId home, const Result<Value>& answer);
  void ask_about_forwards();
  void ask_about_doubts();
  void remove_idle_guests();
  void propose(const map::Command& command);

  std::shared_ptr<Core> core_;
  io::Timer timer_, soon_;
  std::map<ClusterId, Home> homes_;
  std::set<ClusterId> asked_about_forwards_;
  std::set<map::MoveId> asked_about_doubts_;
  std::map<NodeId, io::Instant> idle_since_;
  uint64_t ticks_ = 0;
  Lifetime lifetime_;
};

}  // namespace sp::api
