// Departures: runs the moves to other members, in the active management service.
//
// A few moves copy at a time, the oldest first. One that is stuck gives its place to the next. A
// move that is handed over, cancelled or in doubt needs no place. All moves share one client of
// this node, which is also a guest at each destination. Thread rule: one reactor. The Core outlives
// it.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "mgmt/jobs/departure_work.h"

namespace sp::replicate {

class Departures {
 public:
  // `options` are those of the management service. `claim` is as of Mover.
  Departures(api::Core& core, member::Options options, std::function<Result<uint8_t>()> claim);
  void map_changed();

 private:
  struct Guest {
    map::Visit visit;
    std::shared_ptr<MoverLink> link;
    io::Instant leased_at;  // when the link last had a lease, or was created
  };

  struct Waiting {
    uint64_t turn = 0;  // in which it gave way; the later, the higher
    DepartureWork::Progress progress;
  };

  const map::Map& map() const { return core_.member.map(); }
  void look();
  void drop_outdated_guests();
  void fill_places();
  Result<std::shared_ptr<MoverLink>> link_to(ClusterId cluster);

  api::Core& core_;
  member::Options client_;  // its instance is 0 until one is claimed
  const std::function<Result<uint8_t>()> claim_;
  io::Timer timer_;
  std::shared_ptr<MoverLink> own_;
  std::map<ClusterId, Guest> guests_;
  std::map<map::MoveId, std::unique_ptr<DepartureWork>> works_;
  std::map<map::MoveId, Waiting> gave_way_;
  uint64_t turns_ = 0;
};

}  // namespace sp::replicate
