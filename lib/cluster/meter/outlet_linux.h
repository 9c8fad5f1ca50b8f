// Both ends of the way from a service to sp-stat: a unix socket without a file (unix(7),
// "abstract"), named after cluster and service. It needs no folder that a sandbox would have to
// allow, and goes with its process. The service answers each connection with one Snapshot, and
// reads nothing.
#pragma once
#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "cluster/meter/snapshot.h"
#include "platform/base/ids.h"
#include "platform/io/clock.h"

namespace sp::io {
class RealHost;
}

namespace sp::meter {

// Never waits for a reader. Without a socket it says so once, and tries again each second.
// Thread rule: the reactor's; destroyed before the host.
class Outlet {
 public:
  using Describe = std::function<void(Snapshot&)>;
  virtual ~Outlet() = default;
  static std::unique_ptr<Outlet> open(io::RealHost& real, ClusterId cluster, ServiceId service,
                                      Describe describe);
};

struct Answer {
  ServiceId service;
  std::optional<Snapshot> snapshot;  // none: it listens, and has not answered in time
};

std::vector<ServiceId> possible_services(NodeId node);

// Asks these services of this host at once, and blocks for `patience` at the most. Those
// that do not listen are left out, and so are processes of other users than root, this one and
// `trusted`: anybody could take such a name. Any thread.
std::vector<Answer> ask_services(ClusterId cluster, const std::vector<ServiceId>& services,
                                 uid_t trusted, io::Duration patience);

}  // namespace sp::meter
