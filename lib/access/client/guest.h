// How a client registers as a guest at another member of the system (map/guest.h).
#pragma once
#include "cluster/member/member.h"

namespace sp::client {

// `home` is how the client registers in its own cluster. It proves the same node keys at the owner.
// Code::refused: it has none. Code::invalid: the row is malformed.
Result<member::Options> guest_options(io::Host& host, const member::Options& home,
                                      const map::Visit& visit);

// For a key of guest_options(). An owner whose state was rebuilt may have new keys.
void renew_guest_trust(const wire::ClusterKey& key, const map::Visit& visit);

// Whether the map shows this very process. An older map may not know what its predecessor did.
bool shows_process(const map::Map& map, const wire::Identity& self);

}  // namespace sp::client
