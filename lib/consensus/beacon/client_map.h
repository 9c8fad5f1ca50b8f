// ClientMap: the part of the map that one client gets when it asks for no more (wire::MapPart). The
// part has the cluster's hardware and disk sets, the client's attachments, and their volumes.
// It also has the client's visits and forwards, and the tenants of its volumes if they have limits.
// It has nothing about other hosts that are no nodes.
//
// Invariant: each row of the part is the row of the whole map at the same index. A volume stays in
// the part after its attachment has ended, so a client never takes a fenced volume for a deleted
// one. Thread rule: one thread.
#pragma once
#include <set>
#include <vector>

#include "cluster/map/map.h"

namespace sp::beacon {

class ClientMap {
 public:
  explicit ClientMap(ClientId client) : client_(client) {}

  // `named`: the volume that has the name which the client has asked for at present, or 0.
  map::Map begin(const map::Map& map, VolumeId named);
  // The changes that lead from the last part to that of `map`, which has all of `changes`.
  std::vector<map::Change> follow(const map::Map& map, const std::vector<map::Change>& changes,
                                  VolumeId named);

 private:
  bool needs_rows_of(NodeId owner) const { return !map::is_host(owner) || owner == client_; }
  void follow_tenants(const map::Map& map, std::set<std::string> due,
                      const std::set<std::string>& changed, std::vector<map::Change>& part);

  ClientId client_;
  std::set<VolumeId> volumes_;
  std::set<std::string> tenants_;  // that the part has
};

}  // namespace sp::beacon
