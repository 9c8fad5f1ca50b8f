// The job that deletes snapshots whose time has come (map::Lineage::delete_at_s), by the time of
// the whole cluster. One that is attached, or not taken yet, stays until it can go. ExpiryLocks,
// which the Core shares, keep it from racing with a request. Thread rule: one reactor.
#pragma once
#include "mgmt/requests/core.h"

namespace sp::mgmt {

struct ExpiryLocks {
  bool is_expiring(VolumeId snapshot) const { return expiring.contains(snapshot); }
  // While the result lives, the snapshot is not deleted because of its date.
  io::AtExit keep(VolumeId snapshot) {
    return io::AtExit([this, at = kept.insert(snapshot)] { kept.erase(at); });
  }

  std::set<VolumeId> expiring;  // their deletion is proposed
  std::multiset<VolumeId> kept;
};

}  // namespace sp::mgmt
