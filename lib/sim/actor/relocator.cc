#include "sim/actor/relocator.h"

#include <algorithm>
#include <vector>

#include "api/calls/snapshots.h"
#include "api/calls/templates.h"
#include "api/calls/volumes.h"
#include "cluster/map/move.h"
#include "platform/base/checksum.h"
#include "platform/io/random.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* other_template = "elsewhere";
constexpr auto look_again = milliseconds(50);
constexpr auto unknown_kept = seconds(5);  // a command of unknown outcome may still be applied
constexpr uint64_t patience_ms = 8000;     // with one move, at most

std::string id_text(const map::Map& map, VolumeId volume) {
  return "~" + api::global_id(map, volume);
}

class Relocator final : public Actor {
 public:
  Relocator(Cluster& cluster, uint32_t count, io::Duration pause_mean)
      : cluster_(cluster),
        count_(count),
        pause_mean_(pause_mean),
        random_(mix64(cluster.world.seed() ^ 0x4e10c8ull)) {}

  void start() override {
    if (count_ == 0) return;
    const auto& row = cluster_.newest_map()->templates.begin()->second;
    const api::TemplateSettings settings{
        .place_all = row.place_all, .copies = row.copies, .min_copies = row.min_copies};
    cluster_.administrate(call_of(api::VolumeTemplateCreate{other_template, settings, 4}));
    for (uint32_t i = 0; i < count_; ++i) tasks_.add(keep_moving());
  }

  void clear() override {
    tasks_.cancel();
    if (count_ != 0) tasks_.add(cancel_all());
  }

  bool cleared() const override { return tasks_.size() == 0; }
  std::string waits_for() const override { return waits_for_; }

 private:
  Task<> keep_moving() {
    while (true) {
      SP_AWAIT_DONE(world_delay(cluster_, io::Duration(random_.below(2 * pause_mean_.count()))));
      const map::Map* const map = cluster_.newest_map();
      const VolumeId volume = cluster_.volumes[random_.below(cluster_.volumes.size())];
      if (map == nullptr || !map->volumes.contains(volume)) continue;
      const auto call = random_.below(2) == 0 ? rebase(*map, volume) : to_other_sets(*map, volume);
      SP_AWAIT_VALUE(const auto answer, call_api(cluster_, call));
      if (answer.kind != Management::Answer::Kind::refused) SP_AWAIT_DONE(follow(volume));
    }
  }

  Management::Call to_other_sets(const map::Map& map, VolumeId volume) {
    std::vector<std::string> others;
    for (const auto& [name, row] : map.templates)
      if (name != map.volumes.at(volume).template_name) others.push_back(name);
    if (others.empty()) return rebase(map, volume);
    api::SpVolumeMove move{id_text(map, volume)};
    move.placement.template_name = others[random_.below(others.size())];
    if (random_.below(3) == 0)
      move.pace.bandwidth = api::Fields::Limit{uint64_t{1} << (18 + random_.below(6))};
    return call_of(move);
  }

  // Mostly on nothing; else on a snapshot of the volume, if there is one.
  Management::Call rebase(const map::Map& map, VolumeId volume) {
    api::VolumeRebase request{id_text(map, volume)};
    std::vector<std::string> snapshots;
    for (const auto& [id, lineage] : map.lineages)
      if (lineage.source == volume && lineage.frozen && lineage.cut == 0)
        snapshots.push_back(id_text(map, id));
    if (!snapshots.empty() && random_.below(2) != 0)
      request.parent = snapshots[random_.below(snapshots.size())];
    return call_of(request);
  }

  // Somebody who takes snapshots of all that there is.
  void photograph_copy(VolumeId volume) {
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr || !map->moves.contains(volume)) return;
    const std::string copy = id_text(*map, map->moves.at(volume).copy);
    cluster_.administrate(call_of(api::VolumeSnapshot{copy}));
  }

  Task<> follow(VolumeId volume) {
    if (random_.below(4) == 0) photograph_copy(volume);
    const bool to_its_end = random_.below(4) != 0;
    const io::Instant deadline =
        cluster_.world.now() + milliseconds(to_its_end ? patience_ms : random_.below(1500));
    while (true) {
      const map::Map* const map = cluster_.newest_map();
      if (map != nullptr && !map->moves.contains(volume)) co_return;
      if (map != nullptr && cluster_.world.now() >= deadline) break;
      SP_AWAIT_DONE(world_delay(cluster_, look_again));
    }
    SP_AWAIT_DONE(cancel(volume));
  }

  Task<> cancel(VolumeId volume) {
    const api::SpVolumeMoveCancel request{id_text(*cluster_.newest_map(), volume)};
    return io::best_effort(call_api(cluster_, call_of(request)));
  }

  // Until nothing has moved for as long as a request that nobody answered may be under way.
  Task<> cancel_all() {
    io::Instant quiet_since = cluster_.world.now();
    while (true) {
      const map::Map* const map = cluster_.newest_map();
      if (map == nullptr || !map->moves.empty()) quiet_since = cluster_.world.now();
      if (cluster_.world.now() - quiet_since >= unknown_kept) co_return;
      waits_for_ = "requests that nobody answered";
      if (map != nullptr && !map->moves.empty()) {
        waits_for_ = "the end of the move of volume " + std::to_string(map->moves.begin()->first);
        SP_AWAIT_DONE(cancel(map->moves.begin()->first));
      }
      SP_AWAIT_DONE(world_delay(cluster_, look_again));
    }
  }

  Cluster& cluster_;
  uint32_t count_;
  io::Duration pause_mean_;
  io::SeededRandom random_;
  std::string waits_for_;
  io::TaskGroup tasks_;
};

}  // namespace

std::unique_ptr<Actor> make_relocator(Cluster& cluster, uint32_t count, io::Duration pause_mean) {
  return std::make_unique<Relocator>(cluster, count, pause_mean);
}

}  // namespace sp::sim
