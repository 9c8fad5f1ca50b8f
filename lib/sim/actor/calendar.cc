#include "sim/actor/calendar.h"

#include <algorithm>
#include <map>
#include <vector>

#include "api/calls/snapshots.h"
#include "platform/base/checksum.h"
#include "platform/io/random.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {

using std::chrono::milliseconds;

constexpr const char* name_begin = "day.";
constexpr int64_t life_s = 24 * 3600;
// Most clocks together may be so wrong, for a while, before anybody can know it.
constexpr int64_t tolerance_s = 11 * 60;
constexpr auto look_again = milliseconds(200);

class Calendar final : public Actor {
 public:
  Calendar(Cluster& cluster, uint32_t count, uint32_t reprieves)
      : cluster_(cluster),
        count_(count),
        reprieves_(reprieves),
        random_(mix64(cluster.world.seed() ^ 0xca1e0dull)) {}

  void start() override {
    if (count_ > 0) tasks_.add(take_for_a_day());
    for (uint32_t n = 0; n < reprieves_; ++n) tasks_.add(take_and_reprieve());
  }

  std::string check() override {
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

  void clear() override {
    clearing_ = true;
    kept_.clear();
    if (count_ + reprieves_ > 0) tasks_.add(remove_all());
  }
  bool cleared() const override {
    return count_ + reprieves_ == 0 || (clearing_ && waits_for_.empty() && calls_ == 0);
  }
  std::string waits_for() const override { return waits_for_; }

 private:
  struct Kept {
    uint64_t index = 0;   // of the map that has it
    int64_t asked_s = 0;  // when, by the true clock less first_lag_s_
  };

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

  Task<Management::Answer> send(Management::Call call) {
    ++calls_;
    SP_AWAIT_VALUE(auto answer, call_api(cluster_, std::move(call)));
    --calls_;
    co_return answer;
  }

  api::VolumeSnapshot new_snapshot(int64_t delete_after_s) {
    const VolumeId volume = cluster_.volumes[random_.below(cluster_.volumes.size())];
    return {.volume = cluster_.volume_name(volume),
            .name = name_begin + std::to_string(++names_),
            .expiry = {.after_s = delete_after_s}};
  }

  void expect_kept(const Management::Answer& taken, uint64_t index, int64_t asked_s) {
    const VolumeId id = data_of<api::VolumeSnapshot>(taken).id;
    if (!clearing_) kept_[id] = {index, asked_s - first_lag_s_};
  }

  Task<> take_for_a_day() {
    while (kept_.size() < count_) {
      SP_AWAIT_DONE(world_delay(cluster_, milliseconds(1 + random_.below(2000))));
      if (clearing_) co_return;
      if (kept_.size() >= count_ || cluster_.newest_map() == nullptr) continue;
      const int64_t asked_s = now_s();
      SP_AWAIT_VALUE(const auto taken, send(call_of(new_snapshot(life_s))));
      if (taken.ok()) expect_kept(taken, taken.generation, asked_s);
    }
  }

  // Too late is no fault; but what was granted holds.
  Task<> take_and_reprieve() {
    while (true) {
      SP_AWAIT_DONE(world_delay(cluster_, milliseconds(1 + random_.below(4000))));
      if (clearing_) co_return;
      if (cluster_.newest_map() == nullptr) continue;
      const api::VolumeSnapshot snapshot = new_snapshot(1);
      SP_AWAIT_VALUE(const auto taken, send(call_of(snapshot)));
      if (!taken.ok()) continue;
      SP_AWAIT_DONE(world_delay(cluster_, milliseconds(1000 + random_.below(3000))));
      if (clearing_) co_return;
      const int64_t asked_s = now_s();
      const api::SnapshotUpdate reprieve{.snapshot = snapshot.name, .expiry = {.after_s = life_s}};
      SP_AWAIT_VALUE(const auto granted, send(call_of(reprieve)));
      if (granted.ok()) co_return expect_kept(taken, granted.generation, asked_s);
    }
  }

  // Those too of which nobody was told that they were taken.
  Task<> remove_all() {
    while (true) {
      const map::Map* const map = cluster_.newest_map();
      std::string name;
      if (map != nullptr)
        for (const auto& [id, volume] : map->volumes)
          if (name.empty() && volume.name.starts_with(name_begin)) name = volume.name;
      waits_for_ = map == nullptr ? "a map" : name.empty() ? "" : "the end of snapshot " + name;
      if (!name.empty() && calls_ == 0)
        tasks_.add(io::best_effort(send(call_of(api::SnapshotDelete{name}))));
      SP_AWAIT_DONE(world_delay(cluster_, look_again));
    }
  }

  Cluster& cluster_;
  uint32_t count_, reprieves_;
  io::SeededRandom random_;
  std::map<VolumeId, Kept> kept_;
  uint64_t seen_ = 0, names_ = 0;
  uint32_t calls_ = 0;
  int64_t first_lag_s_ = 0;  // of most clocks, before the cluster recorded its first time
  bool has_recorded_time_ = false;
  bool clearing_ = false;
  std::string waits_for_;
  io::TaskGroup tasks_;
};

}  // namespace

std::unique_ptr<Actor> make_calendar(Cluster& cluster, uint32_t count, uint32_t reprieves) {
  return std::make_unique<Calendar>(cluster, count, reprieves);
}

}  // namespace sp::sim
