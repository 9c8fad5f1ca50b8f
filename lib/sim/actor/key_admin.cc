#include "sim/actor/key_admin.h"

#include "api/calls/security.h"
#include "cluster/wire/key_store.h"
#include "platform/base/checksum.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {
constexpr uint64_t key_admin_pause_ms_max = 3000;
}  // namespace

KeyAdmin::KeyAdmin(Cluster& cluster, bool requires_keys)
    : cluster_(cluster),
      requires_keys_(requires_keys),
      random_(mix64(cluster.world.seed() ^ 0x6e65U)) {}

void KeyAdmin::start() {
  if (cluster_.setup.node_keys) act_later();
}

void KeyAdmin::act_later() {
  cluster_.world.at(std::chrono::milliseconds(1 + random_.below(key_admin_pause_ms_max)), [this] {
    if (clearing_) return;
    const map::Map* const map = cluster_.newest_map();
    if (map != nullptr) {
      const Management::Call call = next_call(*map);
      cluster_.note("keys: " + call.path + " " + call.json);
      cluster_.administrate(call);
    }
    act_later();
  });
}

Management::Call KeyAdmin::next_call(const map::Map& map) {
  if (requires_keys_ && !map.cluster.node_keys_required)
    return call_of(api::SpSecuritySet{{.node_keys_required = true}});
  // A node that misses more rotations of a peer needs an administrator.
  const auto node = static_cast<NodeId>(1 + random_.below(cluster_.nodes.size()));
  if (random_.below(3) != 0 && ++rotations_[node] < wire::own_keys_max)
    return Management::post("SpNodeRotateKey/" + std::to_string(node), "{}");
  cluster_.clear_text.reset();
  return call_of(api::SpSecuritySet{{.data_encrypted = !map.cluster.data_encrypted}});
}

std::string KeyAdmin::waits_for() const {
  if (!cluster_.setup.node_keys) return "";
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr) return "";
  for (const auto& [id, node] : map->nodes) {
    const auto row = map->node_keys.find(id);
    if (node.up &&
        (row == map->node_keys.end() || row->second.key.empty() || row->second.is_rotating))
      return "; node " + std::to_string(id) + " has not enrolled its newest key";
  }
  return "";
}

}  // namespace sp::sim
