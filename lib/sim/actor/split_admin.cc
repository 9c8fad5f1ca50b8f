#include "sim/actor/split_admin.h"

#include "api/calls/templates.h"
#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "platform/base/checksum.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {
constexpr auto split_unknown_kept = std::chrono::seconds(5);
}  // namespace

SplitAdmin::SplitAdmin(Cluster& cluster, uint32_t doublings, io::Duration period)
    : cluster_(cluster),
      doublings_(doublings),
      period_(period),
      random_(mix64(cluster.world.seed() ^ 0x5b117U)) {}

void SplitAdmin::start() { act_later(); }

void SplitAdmin::act_later() {
  if (done_ == doublings_) return;
  const auto longest = static_cast<uint64_t>(period_.count()) / doublings_;
  cluster_.world.at(io::Duration(1 + random_.below(longest + 1)), [this] { act(); });
}

void SplitAdmin::act() {
  if (clearing_) return;
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr) return act_later();
  ++done_;
  for (const auto& [id, group] : map->groups) {
    const uint32_t first = group.first_set_count != 0 ? group.first_set_count : group.set_count;
    if (first > cluster_.setup.sets) continue;  // it has many, and no volume that is checked
    const auto call = call_of(api::SpTemplateSplit{group.template_name, first << done_});
    cluster_.note("split: " + call.path + " " + call.json);
    ++open_;
    cluster_.administrate(call, [this](const Management::Answer& answer) {
      --open_;
      if (answer.kind == Management::Answer::Kind::unknown)
        unknown_until_ = cluster_.world.now() + split_unknown_kept;
    });
  }
  act_later();
}

std::string SplitAdmin::waits_for() const {
  if (done_ == 0) return "";
  const map::Map* const map = cluster_.newest_map();
  if (map == nullptr || open_ > 0 || cluster_.world.now() < unknown_until_)
    return "; a split waits for an answer";
  for (const auto& [id, group] : map->groups) {
    const map::Coding* const coding = map::coding_of(*map, id);
    if (coding != nullptr && coding->bytes_per_second == 0 && !coding->thawed) continue;
    if (group.set_count < map::set_count_goal(*map, group))
      return "; template " + group.template_name + " has " + std::to_string(group.set_count) +
             " sets" + cluster_.waiting();
  }
  return "";
}

}  // namespace sp::sim
