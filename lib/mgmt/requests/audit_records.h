// The records that the management service writes to the audit log (audit/store.h).
// Thread rule: the reactor of the service, but for record_stranger.
#pragma once
#include <string_view>
#include <vector>

#include "api/request.h"
#include "audit/record.h"
#include "cluster/map/command.h"
#include "mgmt/planning/caller.h"

namespace sp::audit {
class Store;
}

namespace sp::mgmt {

class Context;

// Of one request. It does nothing if the service has no audit log.
class RequestTrail {
 public:
  // Before each command. It names the caller in the command, for the logs of the beacons.
  void proposes(Context& context, map::Command& command);
  // Before the request is passed on to other members of the system.
  void goes_elsewhere(Context& context, bool is_change);
  // `outcome` is "ok" or the name of an error.
  void ends(Context& context, std::string_view outcome) const;

 private:
  void begins(Context& context);

  std::string id_;  // empty: the request has proposed nothing, and passed no change on
  std::vector<audit::NamedVolume> volumes_;  // with the names that they had before the change
  bool is_elsewhere_ = false;
};

// A request whose token was not accepted. Any thread.
void record_stranger(audit::Store& store, const Request& request, const Caller& caller,
                     std::string_view error);

}  // namespace sp::mgmt
