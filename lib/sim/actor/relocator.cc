#include "sim/actor/relocator.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "api/fields.h"
#include "api/value.h"
#include "cluster/map/move.h"
#include "platform/base/checksum.h"
#include "platform/io/random.h"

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

}  // namespace

class Relocator::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(Cluster& cluster, uint32_t count, io::Duration pause_mean)
      : cluster_(cluster),
        count_(count),
        pause_mean_(pause_mean),
        random_(mix64(cluster.world.seed() ^ 0x4e10c8ull)) {}

  void start() {
    if (count_ == 0) return;
    const auto& templates = cluster_.newest_map()->templates;
    const auto& [name, row] = *templates.begin();
    api::Json json;
    json.begin_object().put("name", other_template).put("placeAll", row.place_all);
    json.put_number("replication", row.copies).put_number("minCopies", row.min_copies);
    json.put_number("diskSets", 4);
    cluster_.administrate(Management::post("VolumeTemplateCreate", json.end_object().take()),
                          [](const Management::Answer&) {});
    for (uint32_t i = 0; i < count_; ++i) pause();
  }

  void clear() {
    clearing_ = true;
    if (count_ == 0) return;
    quiet_since_ = cluster_.world.now();
    cancel_all();
  }

  bool cleared() const { return count_ == 0 || cleared_; }
  std::string waits_for() const { return waits_for_; }

 private:
  void later(io::Duration pause, std::function<void()> work) {
    const auto box = std::make_shared<std::function<void()>>(std::move(work));
    cluster_.world.at(pause, [weak = weak_from_this(), box] {
      if (weak.lock()) (*box)();
    });
  }

  void pause() {
    const auto mean = static_cast<uint64_t>(pause_mean_.count());
    later(io::Duration(static_cast<int64_t>(random_.below(2 * mean))), [this] {
      if (!clearing_) move();
    });
  }

  void move() {
    const map::Map* const map = cluster_.newest_map();
    const VolumeId volume = cluster_.volumes[random_.below(cluster_.volumes.size())];
    const bool can = map != nullptr && map->cluster.feature_level >= map::level_of_moves &&
                     map->volumes.contains(volume);
    if (!can) return pause();
    cluster_.administrate(
        random_.below(2) == 0 ? rebase(*map, volume) : to_other_sets(*map, volume),
        [weak = weak_from_this(), volume](const Management::Answer& answer) {
          const auto self = weak.lock();
          if (!self || self->clearing_) return;
          if (answer.kind == Management::Answer::Kind::refused) return self->pause();
          self->follow(volume);
        });
  }

  Management::Call to_other_sets(const map::Map& map, VolumeId volume) {
    std::vector<std::string> others;
    for (const auto& [name, row] : map.templates)
      if (name != map.volumes.at(volume).template_name) others.push_back(name);
    if (others.empty()) return rebase(map, volume);
    api::Json json;
    json.begin_object().put("template", others[random_.below(others.size())]);
    if (random_.below(3) == 0) json.put_number("bw", uint64_t{1} << (18 + random_.below(6)));
    return Management::post("SpVolumeMove/" + id_text(map, volume), json.end_object().take());
  }

  // Mostly on nothing; else on a snapshot of the volume, if there is one.
  Management::Call rebase(const map::Map& map, VolumeId volume) {
    const std::string path = "VolumeRebase/" + id_text(map, volume);
    std::vector<std::string> snapshots;
    for (const auto& [id, lineage] : map.lineages)
      if (lineage.source == volume && lineage.frozen && lineage.cut == 0)
        snapshots.push_back(id_text(map, id));
    if (snapshots.empty() || random_.below(2) == 0) return Management::post(path, "{}");
    return Management::post(
        path, R"({"parentName":")" + snapshots[random_.below(snapshots.size())] + R"("})");
  }

  // Somebody who takes snapshots of all that there is.
  void photograph_copy(VolumeId volume) {
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr || !map->moves.contains(volume)) return;
    const std::string copy = id_text(*map, map->moves.at(volume).copy);
    cluster_.administrate(Management::post("VolumeSnapshot/" + copy, "{}"),
                          [](const Management::Answer&) {});
  }

  void follow(VolumeId volume) {
    if (random_.below(4) == 0) photograph_copy(volume);
    const bool to_its_end = random_.below(4) != 0;
    const io::Duration patience = milliseconds(to_its_end ? patience_ms : random_.below(1500));
    watch(volume, cluster_.world.now() + patience);
  }

  void watch(VolumeId volume, io::Instant until) {
    if (clearing_) return;
    const map::Map* const map = cluster_.newest_map();
    if (map != nullptr && !map->moves.contains(volume)) return pause();
    if (map == nullptr || cluster_.world.now() < until)
      return later(look_again, [this, volume, until] { watch(volume, until); });
    cancel(volume, [this] { pause(); });
  }

  void cancel(VolumeId volume, std::function<void()> then) {
    cluster_.administrate(
        Management::post("SpVolumeMoveCancel/" + id_text(*cluster_.newest_map(), volume)),
        [weak = weak_from_this(), then = std::move(then)](const Management::Answer&) {
          if (weak.lock()) then();
        });
  }

  // Until nothing has moved for as long as a request that nobody answered may be under way.
  void cancel_all() {
    const map::Map* const map = cluster_.newest_map();
    const io::Instant now = cluster_.world.now();
    if (map == nullptr || !map->moves.empty()) quiet_since_ = now;
    cleared_ = now - quiet_since_ >= unknown_kept;
    if (cleared_) return;
    const bool moves = map != nullptr && !map->moves.empty();
    waits_for_ = moves
                     ? "the end of the move of volume " + std::to_string(map->moves.begin()->first)
                     : "requests that nobody answered";
    if (!moves) return later(look_again, [this] { cancel_all(); });
    cancel(map->moves.begin()->first, [this] { later(look_again, [this] { cancel_all(); }); });
  }

  Cluster& cluster_;
  uint32_t count_;
  io::Duration pause_mean_;
  io::SeededRandom random_;
  io::Instant quiet_since_;
  bool clearing_ = false, cleared_ = false;
  std::string waits_for_;
};

Relocator::Relocator(Cluster& cluster, uint32_t count, io::Duration pause_mean)
    : impl_(std::make_shared<Impl>(cluster, count, pause_mean)) {}
Relocator::~Relocator() = default;
void Relocator::start() { impl_->start(); }
void Relocator::clear() { impl_->clear(); }
bool Relocator::cleared() const { return impl_->cleared(); }
std::string Relocator::waits_for() const { return impl_->waits_for(); }

}  // namespace sp::sim
