#include "storage/serve/client_ends.h"

namespace sp::serve {

void ClientEnds::follow(const map::Map& map, ServiceId client) {
  const auto row = map.services.find(client);
  if (row == map.services.end()) {
    clients_.erase(client);
    return;
  }
  const End now{map.index, map.cluster.generation_last};
  Client& known = clients_[client];
  if (known.start_id != row->second.start_id) known = {row->second.start_id, now, {}};
  if (row->second.up)
    known.down = {};
  else if (known.down.index == 0)
    known.down = now;
}

bool ClientEnds::has_ended(ServiceId client, uint32_t generation, uint64_t after_index) const {
  const auto counts = [&](const End& end) {
    return end.index > after_index && generation <= end.generation_last;
  };
  const auto known = clients_.find(client);
  return known != clients_.end() && (counts(known->second.replaced) || counts(known->second.down));
}

}  // namespace sp::serve
