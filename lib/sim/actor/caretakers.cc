#include "sim/actor/caretakers.h"

#include <algorithm>
#include <array>
#include <set>

#include "api/errors.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/run.h"
#include "backup/volumecare/times.h"
#include "platform/base/checksum.h"
#include "platform/io/random.h"
#include "platform/io/waits.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {

constexpr char cared_prefix[] = "care.";
constexpr char cared_policies[] = "[policy:p]\nevery = 5m\nlast = 2\nhourly = 2\n";
constexpr int64_t cared_every_s = 300, cared_haste = 150;  // a slot lasts two seconds
constexpr size_t cared_last = 2, cared_points_max = 5;

Task<Management::Answer> ask_service(Cluster& cluster, size_t service,
                                     const api::EncodedCall& call) {
  return Task<Management::Answer>::from_callback([&](auto resolve) {
    cluster.management.ask(service % cluster.management.count(), call_of(call),
                           std::chrono::seconds(3), resolve);
  });
}

// One process of sp-vcctl.
class CareProcess final : public api::AsyncClient, public keeper::Process {
 public:
  struct Shared {
    Cluster& cluster;
    io::SeededRandom random;
    std::set<std::string> known_ended;
  };
  CareProcess(Shared& shared, std::string name, size_t service, std::function<int64_t()> wall_ms)
      : shared_(shared), name_(std::move(name)), service_(service), wall_ms_(std::move(wall_ms)) {}

  Task<Result<api::Value>> send(api::EncodedCall request) override {
    for (uint32_t tries_left = 7;; --tries_left, ++service_) {
      SP_AWAIT_VALUE(Management::Answer answer, ask_service(shared_.cluster, service_, request));
      if (answer.ok()) co_return std::move(answer.data);
      const bool unknown = answer.kind == Management::Answer::Kind::unknown;
      if (tries_left == 0 || !(may_succeed_later(answer) || (unknown && !request.is_post)))
        co_return Error(code_of(answer), answer.error + ": " + answer.text);
      SP_AWAIT_DONE(pause(std::chrono::milliseconds(20 + shared_.random.below(200))));
    }
  }
  Task<> pause(io::Duration length) override { return world_delay(shared_.cluster, length); }
  std::string self() const override { return name_; }
  bool has_ended(const std::string& process) const override {
    return shared_.known_ended.contains(process);
  }
  io::Instant now() const override { return shared_.cluster.world.now(); }
  int64_t wall_ms() const override { return wall_ms_(); }

 private:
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

class Caretakers::Impl {
 public:
  Impl(Cluster& cluster, bool at_work)
      : cluster_(cluster),
        shared_{cluster, io::SeededRandom(mix64(cluster.world.seed() ^ 0xca4e5ull))},
        stage_(at_work ? Stage::preparing : Stage::idle),
        clocks_leap_(shared_.random.below(2) == 0) {}

  void start() {
    if (stage_ == Stage::preparing) work_ = work();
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
    work_.cancel();
    shared_.known_ended = all_processes_;
    work_ = worked ? settle() : remove();
  }
  bool cleared() const { return stage_ == Stage::idle || (nothing_left_ && calls_.size() == 0); }
  std::string waits_for() const { return waits_for_; }

 private:
  enum class Stage : uint8_t { idle, preparing, working, settling, removing };
  struct Born {
    uint64_t serial = 0;
    int64_t slot_s = 0;
  };

  Task<> pause_up_to(uint64_t most_ms) {
    return world_delay(cluster_, std::chrono::milliseconds(1 + shared_.random.below(most_ms)));
  }

  int64_t wall_ms(size_t node) const {
    return cluster_.setup.world.wall_start_ms + cluster_.world.now().ns / 1'000'000 * cared_haste +
           ahead_ms_[node];
  }

  // The request counts as open until its answer, also if nobody awaits the task.
  Task<Management::Answer> ask(const api::EncodedCall& call) {
    return Task<Management::Answer>::from_callback([&](auto resolve) {
      calls_.add(ask_service(cluster_, service_, call), [this, resolve](const auto& answer) {
        if (!answer.ok()) service_ = answer.process + 1;
        resolve(answer);
      });
    });
  }

  // Again until it is known to be done. A request whose answer is lost does not hold up the end.
  Task<> prepare(api::EncodedCall call) {
    for (bool is_done = false; !is_done;) {
      if (cluster_.newest_map() == nullptr) {
        SP_AWAIT_DONE(pause_up_to(1000));
        continue;
      }
      SP_AWAIT_VALUE(const Management::Answer answer, ask(call));
      is_done = answer.ok() || answer.error == api::names::exists;
      SP_AWAIT_DONE(pause_up_to(is_done ? 2 : 200));
    }
  }

  Task<> work() {
    const keeper::Pairs policies{{care::config_key, cared_policies}};
    SP_AWAIT_DONE(prepare(api::encode_call(api::BucketCreate{care::config_bucket})));
    SP_AWAIT_DONE(prepare(api::encode_call(api::BucketSet{care::config_bucket, policies})));
    for (char letter = 'a'; letter <= 'c'; ++letter) {
      api::VolumeCreate create{.name = std::string(cared_prefix) + letter, .size = 8U << 20};
      create.placement.template_name = "work";
      create.tags[care::tag::policy] = "p";
      if (letter != 'c') create.tags["cvm"] = "1";
      SP_AWAIT_DONE(prepare(api::encode_call(create)));
    }
    stage_ = Stage::working;
    const Task<> first_node = keep_running(0);
    SP_AWAIT_DONE(keep_running(1));
  }

  Task<> keep_running(size_t node) {
    while (true) {
      SP_AWAIT_DONE(io::best_effort(run_once(node)));
      SP_AWAIT_DONE(pause_up_to(3000));
    }
  }

  Task<> settle() {
    while (true) {
      SP_AWAIT_VALUE(const bool was_idle, run_once(0));
      if (was_idle && is_pruned()) break;
      SP_AWAIT_DONE(pause_up_to(200));
    }
    stage_ = Stage::removing;
    SP_AWAIT_DONE(remove());
  }

  // Yields whether the run had nothing to do.
  Task<bool> run_once(size_t node) {
    const bool settling = stage_ == Stage::settling;
    if (clocks_leap_ && !settling && shared_.random.below(4) == 0) {
      constexpr int64_t leaps_s[] = {0, 0, 200, -3600, 3600, 400 * 86400, -30 * 86400};
      ahead_ms_[node] = 1000 * leaps_s[shared_.random.below(std::size(leaps_s))];
    }
    const std::string name = "run " + std::to_string(all_processes_.size());
    all_processes_.insert(name);
    CareProcess process(shared_, name, node,
                        [this, node, settling] { return settling ? stopped_ms_ : wall_ms(node); });
    auto run = keeper::run_policies(process, process, {.patience = std::chrono::seconds(20)});
    if (!settling && shared_.random.below(5) == 0) {
      Task<> killed = pause_up_to(300);
      SP_AWAIT_DONE(io::first_of(run, killed));
    } else {
      co_await run;
    }
    // Of one in ten nobody learns that it has ended: its lock has to time out.
    if (settling || shared_.random.below(10) != 0) shared_.known_ended.insert(name);
    if (!run.is_done()) co_return false;
    const keeper::Report& report = run.value();
    waits_for_ = report.ended_by           ? report.ended_by->message()
                 : report.problems.empty() ? "a run that has nothing to do"
                                           : report.problems[0].text;
    cluster_.note("caretaker " + std::to_string(node) + ": " + std::to_string(report.taken.size()) +
                  " taken, " + std::to_string(report.deleted.size()) + " deleted");
    co_return report.taken.empty() && report.deleted.empty() && report.problems.empty() &&
        !report.ended_by;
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
  Task<> remove() {
    while (true) {
      delete_leftovers();
      SP_AWAIT_DONE(pause_up_to(200));
    }
  }

  void delete_leftovers() {
    const map::Map* const map = cluster_.newest_map();
    nothing_left_ = map != nullptr;
    if (map == nullptr) return;
    const bool may_ask = calls_.size() == 0;
    for (const auto& [id, volume] : map->volumes) {
      if (!volume.name.starts_with(cared_prefix)) continue;
      nothing_left_ = false;
      waits_for_ = "the end of " + volume.name;
      if (!may_ask) continue;
      (void)ask(map::is_snapshot(*map, id)
                    ? api::encode_call(api::SnapshotDelete{volume.name, true})
                    : api::encode_call(api::VolumeDelete{volume.name, true}));
    }
  }

  Cluster& cluster_;
  CareProcess::Shared shared_;
  Stage stage_;
  bool clocks_leap_, out_of_order_ = false, nothing_left_ = false;
  std::array<int64_t, 2> ahead_ms_{};  // of the clock of each node
  std::set<std::string> all_processes_;
  std::map<std::string, std::vector<Born>> born_;  // by entity, the oldest first
  int64_t stopped_ms_ = 0;                         // what clocks show in the end
  uint64_t seen_ = 0;
  size_t service_ = 0;
  std::string waits_for_;
  io::TaskGroup calls_;
  Task<> work_;
};

Caretakers::Caretakers(Cluster& cluster, bool at_work)
    : impl_(std::make_unique<Impl>(cluster, at_work)) {}
Caretakers::~Caretakers() = default;
void Caretakers::start() { impl_->start(); }
std::string Caretakers::check() { return impl_->check(); }
void Caretakers::clear() { impl_->clear(); }
bool Caretakers::cleared() const { return impl_->cleared(); }
std::string Caretakers::waits_for() const { return impl_->waits_for(); }

}  // namespace sp::sim
