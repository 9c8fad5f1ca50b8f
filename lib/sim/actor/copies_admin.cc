#include "sim/actor/copies_admin.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/templates.h"
#include "platform/base/checksum.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {
constexpr auto copies_unknown_kept = std::chrono::seconds(5);
}  // namespace

CopiesAdmin::CopiesAdmin(Cluster& cluster, io::Duration pause_mean, bool may_lower)
    : cluster_(cluster),
      pause_mean_(pause_mean),
      may_lower_(may_lower),
      random_(mix64(cluster.world.seed() ^ 0xc091e5U)) {}

void CopiesAdmin::start() {
  if (cluster_.setup.changes_copies) act_later();
}

void CopiesAdmin::act_later() {
  const auto longest = 2 * static_cast<uint64_t>(pause_mean_.count());
  cluster_.world.at(io::Duration(1 + random_.below(longest)), [this] { act(); });
}

void CopiesAdmin::act() {
  if (clearing_) return;
  act_later();
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr || map->templates.empty()) return;
  const auto place = static_cast<ptrdiff_t>(random_.below(map->templates.size()));
  const map::Template& row = std::next(map->templates.begin(), place)->second;
  const uint64_t step = may_lower_ ? 1 + random_.below(limits::copies_max - 1) : 1;
  const uint64_t copies = (row.copies - 1U + step) % limits::copies_max + 1;
  if (copies < row.copies && !may_lower_) return;
  api::VolumeTemplateUpdate update{.name = row.name, .drop_copies = copies < row.copies};
  update.settings.copies = copies;
  if (update.drop_copies) update.settings.min_copies = 1;
  const auto call = call_of(update);
  cluster_.note("copies: " + call.path + " " + call.json);
  ++open_;
  cluster_.administrate(call, [this](const Management::Answer& answer) {
    --open_;
    if (answer.kind == Management::Answer::Kind::unknown)
      unknown_until_ = cluster_.world.now() + copies_unknown_kept;
  });
}

std::string CopiesAdmin::waits_for() const {
  if (!cluster_.setup.changes_copies) return "";
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr || open_ > 0 || cluster_.world.now() < unknown_until_)
    return "a change of the copies has no answer";
  for (const auto& [name, row] : map->templates) {
    if (row.min_copies_next != 0 && map->groups.at(row.group).warning.empty())
      return "template " + name + " is still getting copies";
  }
  return "";
}

// If a map was skipped, copies may have been lost since the rise.
std::string CopiesAdmin::check() {
  const map::Map* const map = cluster_.setup.changes_copies ? cluster_.newest_map() : nullptr;
  if (map == nullptr || map->index == seen_index_) return "";
  const bool is_next = std::exchange(seen_index_, map->index) + 1 == map->index;
  for (const auto& [id, group] : map->groups) {
    const uint8_t before = std::exchange(seen_min_copies_[id], group.min_copies);
    if (!is_next || before == 0 || group.min_copies <= before) continue;
    for (const auto& [set, row] : map->sets) {
      if (set.group == id && row.acting.size() < group.copies)
        return fmt::format("copies: writes need {} copies already, and set {}.{} has {} of {}",
                           group.min_copies, id, set.index, row.acting.size(), group.copies);
    }
  }
  return "";
}

}  // namespace sp::sim
