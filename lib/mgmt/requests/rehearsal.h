// What agreed commands would do, found out by the rules that the beacons apply (consensus/state).
//
// Rehearsal: the cluster as one dry run sees it. Its first command copies the map, and all its
// commands change only that copy. The Context of the request owns it. Thread rule: one reactor.
#pragma once
#include <memory>

#include "cluster/map/command.h"
#include "mgmt/requests/core.h"

namespace sp::mgmt {

// Whether the command would alter a row of the service's map, if it were agreed now.
bool would_change(Core& core, const map::Command& command);

class Rehearsal {
 public:
  explicit Rehearsal(Core& core);
  ~Rehearsal();
  Rehearsal(const Rehearsal&) = delete;
  Rehearsal& operator=(const Rehearsal&) = delete;

  bool has_begun() const { return copy_ != nullptr; }
  const map::Map& map() const;
  const VolumeIndex& index() const;
  VolumeNames& names();
  io::Host& host() { return host_; }  // its log takes nothing

  // Returns the refusal of the beacons, or whether a row has changed. Snapshots are taken, and
  // devices are closed, at once. Reason::too_many_requests: other dry runs hold too many copies.
  Result<bool> apply(const map::Command& command);

  // The real request would wait for other services from here on. The dry run then succeeds,
  // whatever its handler makes of this error.
  Error end();
  bool has_ended() const { return has_ended_; }

 private:
  struct Copy;

  Core& core_;
  Log log_ = Log::nowhere();
  io::Host host_;
  std::unique_ptr<Copy> copy_;
  bool has_ended_ = false;
};

}  // namespace sp::mgmt
