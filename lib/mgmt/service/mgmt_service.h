// MgmtService: one management service: a Member with the key-value store, and the Api over it. HTTP
// is the affair of the program (http/server.h). Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "cluster/meter/snapshot.h"
#include "mgmt/requests/api.h"

namespace sp::mgmt {

class MgmtService {
 public:
  // `options.self.service` names it; ApiOptions describes the other arguments.
  MgmtService(io::Host& host, member::Options options, std::string token,
              std::chrono::milliseconds keep_deleted, SeriesPlaces series = {}, Access access = {},
              std::function<Result<uint8_t>()> claim_instance = {});
  Api& api() { return *api_; }
  // As of the Api, but counted.
  void handle(Request request, Callback<void(Response)> done);
  void describe(meter::Snapshot& snapshot) const;  // for sp-stat
  const member::Member& member() const { return *member_; }
  member::Member& member() { return *member_; }
  // What requests, and the Member, wait for, in words; empty: for nothing.
  std::string waits_for() const;

 private:
  struct Pending {
    io::Instant since;
    Callback<void(Response)> done;
  };
  const io::Clock& clock_;
  std::map<uint64_t, Pending> pending_;  // the oldest first
  uint64_t request_last_ = 0;
  std::unique_ptr<member::Member> member_;
  // Destroyed first: then the requests that the Member's completions hold need no answer any more.
  // Set in the constructor, before the Member's first event.
  std::unique_ptr<Api> api_;
};

}  // namespace sp::mgmt
