#include "sim/actor/caretakers.h"

#include <algorithm>
#include <array>
#include <set>

#include "api/errors.h"
#include "backup/volumecare/run.h"
#include "backup/volumecare/times.h"
#include "platform/base/checksum.h"
#include "platform/io/random.h"

namespace sp::sim {

namespace {

constexpr char cared_prefix[] = "care.";
constexpr char cared_policies[] = "[policy:p]\nevery = 5m\nlast = 2\nhourly = 2\n";
constexpr int64_t cared_every_s = 300, cared_haste = 150;  // a slot lasts two seconds
constexpr size_t cared_last = 2, cared_points_max = 5;

// One process of sp-vcctl. Once it is killed none of its callbacks runs.
class CareProcess final : public keeper::Line, public std::enable_shared_from_this<CareProcess> {
 public:
  struct Shared {
    Cluster& cluster;
    io::SeededRandom random;
    std::set<std::string> known_ended;
  };
  CareProcess(Shared& shared, std::string name, size_t service, std::function<int64_t()> wall_ms)
      : shared_(shared), name_(std::move(name)), service_(service), wall_ms_(std::move(wall_ms)) {}

  void ask(keeper::Call call, std::function<void(Result<api::Value>)> done) override {
    send({call.changes ? "POST" : "GET", call.path, call.json}, 8, std::move(done));
  }
  void pause(io::Duration length, std::function<void()> then) override {
    shared_.cluster.world.at(
        length, [weak = weak_from_this(), box = std::make_shared<std::function<void()>>(then)] {
          if (const auto alive = weak.lock()) (*box)();
        });
  }
  std::string self() const override { return name_; }
  bool has_ended(const std::string& process) const override {
    return shared_.known_ended.contains(process);
  }
  io::Instant now() const override { return shared_.cluster.world.now(); }
  int64_t wall_ms() const override { return wall_ms_(); }

  keeper::Run run{*this, {.patience = std::chrono::seconds(20)}};

 private:
  void send(const Management::Call& call, uint32_t tries,
            std::function<void(Result<api::Value>)> done) {
    Management& management = shared_.cluster.management;
    management.ask(
        service_ % management.count(), call, std::chrono::seconds(3),
        [this, weak = weak_from_this(), call, tries,
         done = std::move(done)](const Management::Answer& answer) {
          const auto alive = weak.lock();
          if (!alive) return;
          if (answer.ok()) return done(answer.data);
          const bool unknown = answer.kind == Management::Answer::Kind::unknown;
          if (tries == 1 || !(may_succeed_later(answer) || (unknown && call.method == "GET")))
            return done(Error(code_of(answer), answer.error + ": " + answer.text));
          ++service_;
          pause(std::chrono::milliseconds(20 + shared_.random.below(200)),
                [this, call, tries, done] { send(call, tries - 1, done); });
        });
  }
  static Code code_of(const Management::Answer& answer) {
    if (answer.kind == Management::Answer::Kind::unknown) return Code::timed_out;
    const api::ErrorKind* const kind = api::error_kind(answer.error);
    return kind != nullptr ? kind->code : Code::unreachable;
  }

  Shared& shared_;
  std::string name_;
  size_t service_;
  std::function<int64_t()> wall_ms_;
};

care::Points points_in(const map::Map& map) {
  std::vector<care::Row> rows;
  for (const auto& [id, volume] : map.volumes)
    if (volume.name.starts_with(cared_prefix) && !map::in_open_cut(map, id))
      rows.push_back({.serial = id, .tags = {volume.tags.begin(), volume.tags.end()}});
  return care::points_of(std::move(rows));
}

}  // namespace

class Caretakers::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(Cluster& cluster, bool at_work)
      : cluster_(cluster),
        shared_{cluster, io::SeededRandom(mix64(cluster.world.seed() ^ 0xca4e5ull))},
        stage_(at_work ? Stage::preparing : Stage::idle),
        clocks_leap_(shared_.random.below(2) == 0) {}

  void start() {
    if (stage_ == Stage::preparing) prepare(0);
  }

  std::string check() {
    if (stage_ != Stage::working && stage_ != Stage::settling) return "";
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr || map->index <= seen_) return "";
    seen_ = map->index;
    const care::Points points = points_in(*map);
    for (const auto& [id, series] : points)
      if (auto wrong = note_births(series); !wrong.empty()) return "care: " + wrong;
    for (const auto& [entity, born] : born_) {
      const auto series = points.find({entity, ""});
      for (size_t n = born.size() - std::min(born.size(), cared_last); n < born.size(); ++n) {
        const auto is_it = [serial = born[n].serial](const care::Point& point) {
          return point.serial == serial && point.whole();
        };
        if (series == points.end() || std::ranges::none_of(series->second, is_it))
          return "care: one of the last points of " + entity + " was deleted";
      }
    }
    return "";
  }

  void clear() {
    if (stage_ == Stage::idle) return;
    const bool worked = stage_ == Stage::working;
    stage_ = worked ? Stage::settling : Stage::removing;
    stopped_ms_ = wall_ms(0);
    for (size_t node = 0; node < nodes_.size(); ++node) end_process(node);
    shared_.known_ended = all_processes_;
    worked ? begin_run(0) : remove();
  }
  bool cleared() const { return stage_ == Stage::idle || (nothing_left_ && calls_ == 0); }
  std::string waits_for() const { return waits_for_; }

 private:
  enum class Stage : uint8_t { idle, preparing, working, settling, removing };
  struct Node {
    std::shared_ptr<CareProcess> process;
    int64_t ahead_ms = 0;
  };
  struct Born {
    uint64_t serial = 0;
    int64_t slot_s = 0;
  };

  void later(uint64_t most_ms, std::function<void()> work) {
    const auto box = std::make_shared<std::function<void()>>(std::move(work));
    cluster_.world.at(std::chrono::milliseconds(1 + shared_.random.below(most_ms)),
                      [weak = weak_from_this(), box] {
                        if (weak.lock()) (*box)();
                      });
  }

  int64_t wall_ms(size_t node) const {
    return cluster_.setup.world.wall_start_ms + cluster_.world.now().ns / 1'000'000 * cared_haste +
           nodes_[node].ahead_ms;
  }

  // Each step again until it is known to be done. One whose answer is lost does not hold up the
  // end.
  void prepare(size_t step) {
    const auto volume = [](const char* name, const std::string& tags) {
      return keeper::post("VolumeCreate", std::string(R"({"name":")") + cared_prefix + name +
                                              R"(","template":"work","size":8388608,"tags":{)" +
                                              tags + R"("vc-policy":"p"}})");
    };
    const std::array steps = {
        keeper::post(std::string("KV/Create/") + care::config_bucket),
        keeper::set_pairs(care::config_bucket, {{care::config_key, cared_policies}}, std::nullopt),
        volume("a", R"("cvm":"1",)"), volume("b", R"("cvm":"1",)"), volume("c", "")};
    if (stage_ != Stage::preparing) return;
    if (step == steps.size()) {
      stage_ = Stage::working;
      for (size_t node = 0; node < nodes_.size(); ++node) begin_run(node);
      return;
    }
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr || map->cluster.feature_level < map::level_of_trash)
      return later(1000, [this, step] { prepare(step); });
    ask(steps[step], [this, step](const Management::Answer& answer) {
      const bool done = answer.ok() || answer.error == api::names::exists;
      later(done ? 2 : 200, [this, next = step + (done ? 1 : 0)] { prepare(next); });
    });
  }

  void ask(const keeper::Call& call, Management::Done done) {
    ++calls_;
    cluster_.management.ask(service_ % cluster_.management.count(),
                            Management::post(call.path, call.json), std::chrono::seconds(3),
                            [this, self = shared_from_this(),
                             done = std::move(done)](const Management::Answer& answer) {
                              --calls_;
                              if (!answer.ok()) service_ = answer.process + 1;
                              done(answer);
                            });
  }

  void begin_run(size_t node) {
    const bool settling = stage_ == Stage::settling;
    if (clocks_leap_ && !settling && shared_.random.below(4) == 0) {
      constexpr int64_t leaps_s[] = {0, 0, 200, -3600, 3600, 400 * 86400, -30 * 86400};
      nodes_[node].ahead_ms = 1000 * leaps_s[shared_.random.below(std::size(leaps_s))];
    }
    const std::string name = "run " + std::to_string(all_processes_.size());
    all_processes_.insert(name);
    const auto process = nodes_[node].process = std::make_shared<CareProcess>(
        shared_, name, node,
        [this, node, settling] { return settling ? stopped_ms_ : wall_ms(node); });
    const auto if_there = [this, node, name](std::function<void()> work) {
      return [this, node, name, work = std::move(work)] {
        if (nodes_[node].process && nodes_[node].process->self() == name) work();
      };
    };
    process->run.start([this, node, if_there](const keeper::Report& report) {
      const bool idle = report.taken.empty() && report.deleted.empty() && report.problems.empty();
      waits_for_ = report.ended_by           ? report.ended_by->message()
                   : report.problems.empty() ? "a run that has nothing to do"
                                             : report.problems[0].text;
      cluster_.note("caretaker " + std::to_string(node) + ": " +
                    std::to_string(report.taken.size()) + " taken, " +
                    std::to_string(report.deleted.size()) + " deleted");
      later(1, if_there([this, node, idle = idle && !report.ended_by] { after_run(node, idle); }));
    });
    if (!settling && shared_.random.below(5) == 0)
      later(300, if_there([this, node] { after_run(node, false); }));
  }

  // Of one in ten nobody learns that it has ended: its lock has to time out.
  void end_process(size_t node) {
    const auto process = std::exchange(nodes_[node].process, nullptr);
    if (process && (stage_ != Stage::working || shared_.random.below(10) != 0))
      shared_.known_ended.insert(process->self());
  }

  void after_run(size_t node, bool idle) {
    end_process(node);
    if (stage_ == Stage::settling && idle && is_pruned()) {
      stage_ = Stage::removing;
      return remove();
    }
    later(stage_ == Stage::settling ? 200 : 3000, [this, node, stage = stage_] {
      if (stage_ == stage) begin_run(node);
    });
  }

  bool is_pruned() {
    const map::Map* const map = cluster_.newest_map();
    if (map == nullptr) return false;
    const care::Points points = points_in(*map);
    waits_for_ = "whole points of both entities, and no more than the policy keeps";
    return points.size() == 2 && std::ranges::all_of(points, [](const auto& pair) {
             return pair.second.size() <= cared_points_max &&
                    std::ranges::all_of(pair.second, &care::Point::whole);
           });
  }

  std::string note_births(const care::Series& series) {
    std::vector<const care::Point*> oldest_first;
    for (const care::Point& point : series) oldest_first.push_back(&point);
    std::ranges::sort(oldest_first, {}, &care::Point::serial);
    for (const care::Point* const point : oldest_first) {
      std::vector<Born>& born = born_[point->entity];
      if (!born.empty() && point->serial <= born.back().serial) continue;
      if (!point->whole()) return "point " + point->slot + " was born without all its snapshots";
      const int64_t slot_s = care::slot_start(point->entity, cared_every_s, point->time_s);
      // After a request that came late the present slot is taken anew.
      if (!born.empty() && slot_s < born.back().slot_s) out_of_order_ = true;
      if (!born.empty() && slot_s == born.back().slot_s && !clocks_leap_ && !out_of_order_)
        return "slot " + point->slot + " of " + point->entity + " was taken twice";
      born.push_back({point->serial, slot_s});
    }
    return "";
  }

  // Goes on looking: what nobody was told of may still come.
  void remove() {
    later(200, [this] { remove(); });
    const map::Map* const map = cluster_.newest_map();
    nothing_left_ = map != nullptr;
    if (map == nullptr) return;
    const bool may_ask = calls_ == 0;
    for (const auto& [id, volume] : map->volumes) {
      if (!volume.name.starts_with(cared_prefix)) continue;
      nothing_left_ = false;
      waits_for_ = "the end of " + volume.name;
      const char* const call = map::is_snapshot(*map, id) ? "SnapshotDelete/" : "VolumeDelete/";
      if (may_ask)
        ask(keeper::post(call + volume.name, R"({"now":true})"), [](const Management::Answer&) {});
    }
  }

  Cluster& cluster_;
  CareProcess::Shared shared_;
  Stage stage_;
  bool clocks_leap_, out_of_order_ = false, nothing_left_ = false;
  std::array<Node, 2> nodes_;
  std::set<std::string> all_processes_;
  std::map<std::string, std::vector<Born>> born_;  // by entity, the oldest first
  int64_t stopped_ms_ = 0;                         // what clocks show in the end
  uint64_t seen_ = 0;
  size_t calls_ = 0, service_ = 0;
  std::string waits_for_;
};

Caretakers::Caretakers(Cluster& cluster, bool at_work)
    : impl_(std::make_shared<Impl>(cluster, at_work)) {}
Caretakers::~Caretakers() = default;
void Caretakers::start() { impl_->start(); }
std::string Caretakers::check() { return impl_->check(); }
void Caretakers::clear() { impl_->clear(); }
bool Caretakers::cleared() const { return impl_->cleared(); }
std::string Caretakers::waits_for() const { return impl_->waits_for(); }

}  // namespace sp::sim
