#include "sim/actor/actions.h"

namespace sp::sim {

// In a real service, the HTTP server decodes the path.
Management::Call call_of(const api::EncodedCall& call) {
  std::string path = call.path;
  for (size_t at = path.find('%'); at != path.npos; at = path.find('%', at + 1))
    path.replace(at, 3, 1, static_cast<char>(std::stoi(path.substr(at + 1, 2), nullptr, 16)));
  return {call.is_post ? "POST" : "GET", path, call.json};
}

Task<Management::Answer> call_api(Cluster& cluster, Management::Call call) {
  return Task<Management::Answer>::from_callback(
      [&](auto done) { cluster.administrate(std::move(call), done); });
}

Task<> world_delay(Cluster& cluster, io::Duration length) {
  return Task<>::from_callback([&](auto done) { cluster.world.at(length, done); });
}

}  // namespace sp::sim
