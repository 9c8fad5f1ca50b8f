// Core: what outlives the single request of an Api.
#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "api/volume_names.h"
#include "mgmt/api.h"
#include "mgmt/healing.h"
#include "mgmt/split_plan.h"

namespace sp::api {

class Context;
class Publisher;
class SystemKeeper;
using ContextPtr = std::shared_ptr<Context>;

// What all requests of one Api share. Contexts hold it, so that a completion of the Member that
// comes after the Api is gone finds `closed`.
struct Core : std::enable_shared_from_this<Core> {
  Core(io::Host& host_in, member::Member& member_in, ApiOptions options_in)
      : host(host_in), member(member_in), options(std::move(options_in)) {}
  struct Wait {
    ContextPtr context;
    std::function<bool()> over;  // looks at the map
    std::unique_ptr<io::Timer> deadline;
  };
  io::Host& host;
  member::Member& member;
  ApiOptions options;
  bool closed = false;
  uint32_t in_flight = 0;
  std::deque<Wait> waits;
  std::deque<std::function<void()>> changes;      // [0] runs; see Context::in_turn
  std::set<VolumeId> expiring;                    // snapshots whose deletion Expiry has proposed
  std::multiset<VolumeId> updating;               // those whose date is being changed
  std::map<VolumeId, std::string> moves_waiting;  // and why
  VolumeNames names;
  HealingWatch healing;
  SplitMisfits split_misfits;
  // By number, those that are asked of the series; see series_fetch.h.
  std::map<uint64_t, std::shared_ptr<void>> fetches;
  uint64_t fetches_begun = 0;
  SystemKeeper* system = nullptr;  // until `closed`
  // Requests that wait for other members (system/passing.h): all, of tenants, and by member.
  uint32_t passed = 0, passed_of_tenants = 0;
  std::map<ClusterId, uint32_t> passed_to;
  Publisher* publisher = nullptr;           // until `closed`
  std::map<std::string, ClusterId> owners;  // where names were found last (system/locator.h)
  // When drivers have asked for snapshots with these names in other members (system/routing.h).
  std::map<std::string, io::Instant> snapshots_elsewhere;
  // What the mover says about a departure, for people.
  struct Departing {
    std::string waits_for;
    std::map<VolumeId, uint64_t> positions;  // by volume
    // By template at the destination. Empty until this process has counted it.
    std::map<std::string, uint64_t> bytes_left;
    std::optional<std::set<VolumeId>> needed;  // see jobs/departure_needs.h; none: not known
    std::optional<io::Instant> stuck_since;
    std::optional<io::Instant> refused_since;  // it is handed over, and cannot arrive
  };
  std::map<map::MoveId, Departing> departures;
  // What moves from other members have yet to bring (system/arrival_space.h).
  struct Arriving {
    std::map<std::string, uint64_t> bytes;  // by template
    io::Instant until;
  };
  std::map<map::MoveId, Arriving> arriving;
  std::list<std::pair<io::Timer, std::function<void()>>> delayed;

  bool active() const;      // this service is the active one, under a lease
  bool in_place() const;    // it is the active one as far as its map goes
  int64_t time_ms() const;  // as Context::time_ms
  void pass_turn();         // changes[0] has ended
  void after(io::Duration delay, std::function<void()> work);  // unless it is closed by then
  void look_at_waits();
  void drop_waits();  // without an answer
};

}  // namespace sp::api
