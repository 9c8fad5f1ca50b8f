#include "sim/actor/room_maker.h"

#include "api/fields.h"

namespace sp::sim {

void RoomMaker::start() {
  cluster_.note("the clients empty their volumes, and the trash is emptied");
  cluster_.empties_volumes = true;
  empty_trash();
}

void RoomMaker::empty_trash() {
  if (is_stopped_) return;
  cluster_.world.at(std::chrono::milliseconds(200), [this] { empty_trash(); });
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr || map->trash.empty()) return;
  const VolumeId oldest = map->trash.begin()->first;
  const std::string call = map::is_snapshot(*map, oldest) ? "SnapshotDelete/~" : "VolumeDelete/~";
  cluster_.administrate(Management::post(call + api::global_id(*map, oldest), R"({"now":true})"));
}

}  // namespace sp::sim
