// Core: what the requests and the background jobs of one management service share.
// The Api owns it, and cancels all of their tasks before it destroys the Core.
// Thread rule: one reactor.
#pragma once
#include <functional>
#include <list>
#include <memory>
#include <set>
#include <span>

#include "api/volume_names.h"
#include "mgmt/planning/caller.h"
#include "mgmt/planning/usage.h"
#include "mgmt/requests/api.h"
#include "platform/io/waits.h"

namespace sp::mgmt {

class Call;
class VolumeIndex;
using Reports = std::vector<member::ServiceReport>;

class Core {
 public:
  Core(io::Host& host, member::Member& member, ApiOptions options);
  ~Core();

  const map::Map& map() const { return member.map(); }
  // Of map(); valid until the next wait. Without tell_followers(), each call builds it again.
  const VolumeIndex& index();
  io::Instant now() const { return host.clock.now(); }
  // Since 1970, for what gets a date: of the whole cluster, where its beacons know it.
  int64_t time_ms() const;
  bool has_lease() const { return now() < member.lease_until(); }
  bool in_place() const;  // this service is the active one, as far as its map goes
  bool active() const;    // and it has a lease

  // As the methods of the Member.
  Task<Result<uint64_t>> propose(const map::Command& command);
  Task<Status> create_bucket(std::string name);  // unless it exists
  Task<Status> confirm(uint64_t index, io::Duration timeout);
  Task<Result<Reports>> reports();
  Task<Usage> count_usage();  // empty if this service cannot count
  Task<> delay(io::Duration length) { return io::delay(host.reactor, length); }
  // Checks the condition after each change of the map. Yields false after the timeout.
  Task<bool> until(std::function<bool()> holds, io::Timeout timeout = {});
  Task<> map_change();  // the next one
  // `follower` runs after each change of the map while the result lives, before any task continues.
  // It gets no changes if the whole map is new.
  using Follower = std::function<void(const std::vector<map::Change>&)>;
  io::AtExit follow(Follower follower);

  // The one object of this type, for state that a job shares with calls. It is created at its first
  // use, from a Core& or from nothing. Objects are destroyed in the reverse order, so one whose
  // tasks or destructor use another must ask for that one in its constructor.
  template <class T>
  T& shared() {
    static char type_key;
    for (const auto& [key, object] : shared_)
      if (key == &type_key) return *static_cast<T*>(object.get());
    std::shared_ptr<T> object;
    if constexpr (std::is_default_constructible_v<T>)
      object = std::make_shared<T>();
    else
      object = std::make_shared<T>(*this);
    shared_.emplace_back(&type_key, object);
    return *object;
  }

  // For the Api.
  void tell_followers(const std::vector<map::Change>& changes);
  void check_conditions() { conditions_.check(); }

  io::Host& host;
  member::Member& member;
  ApiOptions options;
  VolumeNames names;
  // Held from reading the map to the end of a proposal that depends on what was read.
  io::TaskLock turn{host.reactor};
  io::TaskGroup tasks;                       // that nobody awaits
  const std::vector<Call>* calls = nullptr;  // all, sorted by name
  // Runs a request in this service. `is_own_part`: as this cluster's part of a call across members.
  std::function<Task<Response>(Request, bool is_own_part)> run_request;

  uint32_t in_flight = 0;            // requests
  std::list<const Caller*> waiting;  // of the requests that wait for the map
  uint32_t passed = 0;               // requests that wait for other members

 private:
  io::Conditions conditions_{host.reactor};
  std::list<Follower> followers_;
  std::unique_ptr<VolumeIndex> index_;  // null until somebody needs it
  bool is_followed_ = false;
  std::vector<std::pair<const char*, std::shared_ptr<void>>> shared_;
};

}  // namespace sp::mgmt
