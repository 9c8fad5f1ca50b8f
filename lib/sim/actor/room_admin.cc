#include "sim/actor/room_admin.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/checksum.h"

namespace sp::sim {

namespace {
constexpr auto convert_again_after = std::chrono::milliseconds(700);
}  // namespace

void RoomAdmin::start() {
  if (!cluster_.setup.rooms || cluster_.setup.names_rooms) return;
  const uint64_t draw = mix64(cluster_.world.seed() ^ 0xc0417U);
  cluster_.world.at(io::Duration(1 + draw % static_cast<uint64_t>(period_.count() + 1)),
                    [this] { convert(); });
}

void RoomAdmin::convert() {
  cluster_.setup.names_rooms = true;
  if (waits_for().empty()) return;
  cluster_.world.at(convert_again_after, [this] { convert(); });
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr) return;
  const auto is_named = [this](const auto& row) {
    return !row.second.up || row.second.room == cluster_.node(row.first).room;
  };
  if (!std::ranges::all_of(map->nodes, is_named))
    return cluster_.administrate(Management::post("SpNodesReload", "{}"));
  cluster_.administrate(Management::post("VolumeTemplateUpdate/work", R"({"replication":4})"),
                        [this](const Management::Answer& answer) { refusal_ = answer.text; });
}

std::string RoomAdmin::waits_for() const {
  if (!cluster_.setup.rooms) return "";
  const map::Map* const map = cluster_.newest_map();
  if (map != nullptr && map->templates.contains("work") &&
      map->templates.at("work").copies == limits::copies_in_rooms)
    return "";
  return "; there is no fourth copy: " + refusal_;
}

std::string RoomAdmin::check() {
  const map::Map* const map = cluster_.setup.rooms ? cluster_.newest_map() : nullptr;
  if (map == nullptr || std::exchange(checked_index_, map->index) == map->index) return "";
  for (const auto& [id, set] : map->sets) {
    const map::AllocationGroup& group = map->groups.at(id.group);
    if (group.copies != limits::copies_in_rooms || !group.warning.empty()) continue;
    const auto in_east = std::ranges::count_if(set.target, [&](DiskId disk) {
      return cluster_.node(map->disks.at(disk).server.node).room == "east";
    });
    if (in_east != 2 || set.target.size() != 4)
      return fmt::format("rooms: set {} is to be on disks {}, and {} of these are in room east",
                         id.index, fmt::join(set.target, " "), in_east);
  }
  return "";
}

}  // namespace sp::sim
