// MgmtService: one management service: a Member with the key-value store, and the Api over it. HTTP
// is the affair of the program (http/server.h). Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "cluster/meter/snapshot.h"
#include "mgmt/api.h"

namespace sp::api {

class MgmtService {
 public:
  // `options.self.service` names it; `token` is what requests must carry; `keep_deleted`: see
  // ApiOptions.
  MgmtService(io::Host& host, member::Options options, std::string token,
              std::chrono::milliseconds keep_deleted, SeriesPlaces series = {}, Access access = {});
  Api& api() { return *api_; }
  // As of the Api, but counted.
  void handle(Request request, Callback<void(Response)> done);
  void describe(meter::Snapshot& snapshot) const;  // for sp-stat
  const member::Member& member() const { return *member_; }
  member::Member& member() { return *member_; }
  Callback<void()> on_map_changed;  // for what else works beside the Api
  // What requests, and the Member, wait for, in words; empty: for nothing.
  std::string waits_for() const;
  // For the mover: Forecast::allowance of the move of this volume. `done` runs in a later turn.
  void ask_room_for_move(VolumeId volume, const std::function<void(Result<uint64_t>)>& done);

 private:
  struct Pending {
    io::Instant since;
    Callback<void(Response)> done;
  };
  const io::Clock& clock_;
  const wire::Identity self_;
  std::map<uint64_t, Pending> pending_;  // the oldest first
  uint64_t request_last_ = 0;
  std::unique_ptr<member::Member> member_;
  std::weak_ptr<UsageCount> usage_;  // the Api owns it
  // Destroyed first: then the requests that the Member's completions hold need no answer any more.
  // Set in the constructor, before the Member's first event.
  std::unique_ptr<Api> api_;
};

}  // namespace sp::api
