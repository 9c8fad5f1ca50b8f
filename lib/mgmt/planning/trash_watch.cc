#include "mgmt/planning/trash_watch.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "api/findings.h"

namespace sp::mgmt {

namespace {

// One command adds fewer layers than this.
constexpr size_t layers_of_command_max = 4096;

bool may_empty_trash(const map::Map& map, const map::Command& command) {
  if (const auto* const purge = command.get_if<map::PurgeVolumes>()) return !purge->for_good;
  if (command.is<map::DeleteVolume>()) return false;
  return command.is<map::DeleteTemplate>() || command.is<map::TrashVolume>() ||
         map.layers.size() + layers_of_command_max >= limits::layers_max;
}

}  // namespace

TrashWatch::TrashWatch(const map::Map& map, const map::Command& command) {
  if (!may_empty_trash(map, command)) return;
  for (const auto& [id, row] : map.trash) before_.emplace_back(id, row.name);
}

std::string TrashWatch::gone(const map::Map& map) const {
  std::vector<std::string> names;
  for (const auto& [id, name] : before_)
    if (!map.volumes.contains(id)) names.push_back(name.empty() ? "~" + global_id(map, id) : name);
  if (names.empty()) return "";
  return fmt::format("deleted permanently from the trash: {}", some_of(names));
}

}  // namespace sp::mgmt
