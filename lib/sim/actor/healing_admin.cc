#include "sim/actor/healing_admin.h"

#include "cluster/map/healing.h"

namespace sp::sim {

void HealingAdmin::start() {
  if (after_s_ != 0) act();
}

void HealingAdmin::act() {
  const map::Map* const map = cluster_.newest_map();
  cleared_ = clearing_ && (!has_asked_ || (map != nullptr && map->cluster.healing_off));
  if (cleared_) return;
  cluster_.world.at(std::chrono::milliseconds(200), [this] { act(); });
  if (is_open_ || map == nullptr) return;
  if (clearing_) return send(R"({"healing":false})");
  if (map->cluster.heal_after_s != after_s_)
    send(R"({"afterSeconds":)" + std::to_string(after_s_) + R"(,"moveRate":)" +
         std::to_string(uint64_t{move_mib_} << 20) + "}");
}

// A caller whose answer is lost may wait for long, so the map decides whether it is asked again.
void HealingAdmin::send(const std::string& json) {
  is_open_ = has_asked_ = true;
  cluster_.administrate(Management::post("SpHealingSet", json));
  cluster_.world.at(std::chrono::seconds(1), [this] { is_open_ = false; });
}

}  // namespace sp::sim
