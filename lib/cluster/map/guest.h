// Guests: clients that use volumes of another member of the system (sp-system(7)). A row type like
// those in map/map.h, and commands.
//
// The *owner* of a volume lists a guest as a host (map/client_host.h), with the public key that the
// guest's node has at its *home*. So the owner alone attaches and fences, as for any host. The home
// has a Visit, from which the client learns where and under which number it registers.
#pragma once
#include <concepts>
#include <cstdint>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

// A client of any member, by its number at home.
struct SystemClient {
  ClusterId home = 0;
  ClientId client = 0;
  auto operator<=>(const SystemClient&) const = default;
};

struct Visit {
  ClientId client = 0;
  ClusterId owner = 0;
  NodeId number = 0;    // of the guest at the owner
  std::string beacons;  // of a few nodes of the owner: "IP:PORT IP:PORT"
  std::string trust;    // their keys, as a wire::TrustList with version 0
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Visit>
void fields(V& v, R& row) {
  v("client", row.client);
  v("owner", row.owner);
  v("number", row.number);
  v("beacons", row.beacons);
  v("trust", row.trust);
}

// Commands of the owner

// Those that are guests already stay as they are. A new guest has no key yet.
struct AddGuests {
  std::vector<SystemClient> clients;
};
// What the home has said about its clients.
struct SetGuestKeys {
  struct Guest {
    ClientId client = 0;
    std::string key, next_key;  // as in NodeKey
    bool is_removed = false;    // at home; it loses its attachments
  };
  ClusterId home = 0;
  std::vector<Guest> guests;
};

// Command of the home: replaces all its visits at this owner.
struct SetVisits {
  ClusterId owner = 0;
  std::string beacons, trust;
  std::map<ClientId, NodeId> numbers;
};

}  // namespace sp::map
