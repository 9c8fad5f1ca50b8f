#include "sim/actor/calendar.h"

#include <algorithm>
#include <map>
#include <vector>

#include "api/value.h"
#include "platform/base/checksum.h"
#include "platform/io/random.h"

namespace sp::sim {

namespace {

using std::chrono::milliseconds;

constexpr const char* name_begin = "day.";
constexpr int64_t life_s = 24 * 3600;
// Most clocks together may be so wrong, for a while, before anybody can know it.
constexpr int64_t tolerance_s = 11 * 60;
constexpr auto look_again = milliseconds(200);

}  // namespace

class Calendar::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(Cluster& cluster, uint32_t count, uint32_t reprieves)
      : cluster_(cluster),
        count_(count),
        reprieves_(reprieves),
        random_(mix64(cluster.world.seed() ^ 0xca1e0dull)) {}

  void start() {
    if (count_ > 0) pause();
    for (uint32_t n = 0; n < reprieves_; ++n) take_short_soon();
  }

  std::string check() {
    if (count_ + reprieves_ > 0 && !has_recorded_time_) watch_first_time();
    const map::Map* const map = kept_.empty() ? nullptr : cluster_.newest_map();
    if (map == nullptr || map->index == seen_) return "";
    seen_ = map->index;
    for (const auto& [id, snapshot] : kept_) {
      if (map->index < snapshot.index) continue;
      const auto row = map->lineages.find(id);
      if (row == map->lineages.end())
        return "dates: snapshot " + std::to_string(id) +
               " was to live for a day, and was deleted at once";
      if (row->second.delete_at_s < snapshot.asked_s + life_s - tolerance_s)
        return "dates: snapshot " + std::to_string(id) + " was to live for a day, and will go " +
               std::to_string(snapshot.asked_s + life_s - row->second.delete_at_s) +
               " s before that";
    }
    return "";
  }

  void clear() {
    clearing_ = true;
    kept_.clear();
    if (count_ + reprieves_ > 0) remove();
  }
  bool cleared() const { return count_ + reprieves_ == 0 || (cleared_ && calls_ == 0); }
  std::string waits_for() const { return waits_for_; }

 private:
  struct Kept {
    uint64_t index = 0;   // of the map that has it
    int64_t asked_s = 0;  // when, by the true clock less first_lag_s_
  };

  void later(io::Duration pause, std::function<void()> work) {
    const auto box = std::make_shared<std::function<void()>>(std::move(work));
    cluster_.world.at(pause, [weak = weak_from_this(), box] {
      if (weak.lock()) (*box)();
    });
  }
  void pause() {
    later(milliseconds(1 + random_.below(2000)), [this] {
      if (!clearing_) take();
    });
  }

  int64_t now_s() const {
    return (cluster_.setup.world.wall_start_ms + cluster_.world.now().ns / 1'000'000) / 1000;
  }

  // Until a cluster has recorded a time, it cannot tell that most clocks are behind.
  void watch_first_time() {
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr) return;
    std::vector<int64_t> lags_s;
    for (const auto& node : cluster_.nodes) {
      const auto row = map->nodes.find(node.id);
      if (node.beacon.up && row != map->nodes.end() && row->second.up)
        lags_s.push_back(now_s() - node.beacon.host->host().clock.wall_ms() / 1000);
    }
    std::sort(lags_s.begin(), lags_s.end());
    if (!lags_s.empty()) first_lag_s_ = std::max(first_lag_s_, lags_s[lags_s.size() / 2]);
    if (map->clocks.empty()) return;
    has_recorded_time_ = true;
    const int64_t recorded_s = map->clocks.begin()->second.known_ms / 1000;
    first_lag_s_ = std::clamp<int64_t>(now_s() - recorded_s, 0, first_lag_s_);
  }

  void take() {
    const map::Map* const map = cluster_.newest_map();
    if (kept_.size() >= count_ || map == nullptr || map->cluster.feature_level < 3) return pause();
    const VolumeId volume = cluster_.volumes[random_.below(cluster_.volumes.size())];
    const std::string json = R"({"name":")" + (name_begin + std::to_string(++names_)) +
                             R"(","deleteAfter":)" + std::to_string(life_s) + "}";
    ++calls_;
    cluster_.administrate(
        Management::post("VolumeSnapshot/" + cluster_.volume_name(volume), json),
        [this, self = shared_from_this(), asked_s = now_s()](const Management::Answer& answer) {
          --calls_;
          const auto id =
              static_cast<VolumeId>(answer.data["snapshotVisibleVolumeId"].integer_or_zero());
          if (answer.ok() && id != 0 && !clearing_)
            kept_[id] = {answer.generation, asked_s - first_lag_s_};
          pause();
        });
  }

  void take_short_soon() {
    later(milliseconds(1 + random_.below(4000)), [this] {
      if (!clearing_) take_short();
    });
  }

  void take_short() {
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr || map->cluster.feature_level < map::level_of_premises)
      return take_short_soon();
    const VolumeId volume = cluster_.volumes[random_.below(cluster_.volumes.size())];
    const std::string name = name_begin + std::to_string(++names_);
    ++calls_;
    cluster_.administrate(
        Management::post("VolumeSnapshot/" + cluster_.volume_name(volume),
                         R"({"name":")" + name + R"(","deleteAfter":1})"),
        [this, self = shared_from_this(), name](const Management::Answer& answer) {
          --calls_;
          if (!answer.ok()) return take_short_soon();
          const auto id =
              static_cast<VolumeId>(answer.data["snapshotVisibleVolumeId"].integer_or_zero());
          later(milliseconds(1000 + random_.below(3000)), [this, id, name] { reprieve(id, name); });
        });
  }

  // Too late is no fault; but what was granted holds.
  void reprieve(VolumeId id, const std::string& name) {
    if (clearing_) return;
    ++calls_;
    cluster_.administrate(
        Management::post("SnapshotUpdate/" + name,
                         R"({"deleteAfter":)" + std::to_string(life_s) + "}"),
        [this, self = shared_from_this(), id, asked_s = now_s()](const Management::Answer& answer) {
          --calls_;
          if (!answer.ok()) return take_short_soon();
          if (!clearing_) kept_[id] = {answer.generation, asked_s - first_lag_s_};
        });
  }

  // Those too of which nobody was told that they were taken.
  void remove() {
    const map::Map* const map = cluster_.newest_map();
    cleared_ = map != nullptr;
    waits_for_ = map == nullptr ? "a map" : "";
    if (map != nullptr) {
      for (const auto& [id, volume] : map->volumes) {
        if (!volume.name.starts_with(name_begin)) continue;
        cleared_ = false;
        waits_for_ = "the end of snapshot " + volume.name;
        if (calls_ > 0) break;
        ++calls_;
        cluster_.administrate(
            Management::post("SnapshotDelete/" + volume.name),
            [this, self = shared_from_this()](const Management::Answer&) { --calls_; });
        break;
      }
    }
    later(look_again, [this] { remove(); });
  }

  Cluster& cluster_;
  uint32_t count_, reprieves_;
  io::SeededRandom random_;
  std::map<VolumeId, Kept> kept_;
  uint64_t seen_ = 0, names_ = 0;
  uint32_t calls_ = 0;
  int64_t first_lag_s_ = 0;  // of most clocks, before the cluster recorded its first time
  bool has_recorded_time_ = false;
  bool clearing_ = false, cleared_ = false;
  std::string waits_for_;
};

Calendar::Calendar(Cluster& cluster, uint32_t count, uint32_t reprieves)
    : impl_(std::make_shared<Impl>(cluster, count, reprieves)) {}
Calendar::~Calendar() = default;
void Calendar::start() { impl_->start(); }
std::string Calendar::check() { return impl_->check(); }
void Calendar::clear() { impl_->clear(); }
bool Calendar::cleared() const { return impl_->cleared(); }
std::string Calendar::waits_for() const { return impl_->waits_for(); }

}  // namespace sp::sim
