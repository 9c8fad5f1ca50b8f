// Freeze hooks of many machines, with a clock and hooks that are modelled.
#include "backup/volumecare/freezing.h"

#include "model/care/shelf.h"

namespace sp::keeper {
namespace {

using namespace std::chrono_literals;

// A hook takes a second. One that hangs is killed at its timeout, also when it thaws.
class HookBench final : public api::AsyncClient, public Process, public Hooks {
 public:
  explicit HookBench(size_t machines)
      : shelf_("[policy:p]\nevery = 1h\nlast = 1\nfreeze = h\n[template:*]\npolicy = p") {
    for (size_t n = 0; n < machines; ++n)
      shelf_.add_volume("v" + std::to_string(n), {{"vmid", std::to_string(n)}});
  }

  void run() {
    const care::Estate estate = shelf_.estate();
    auto due = care::due_entities(estate, care::epoch);
    const HookJobs jobs = take_hook_jobs(estate, due);
    CHECK(due.empty());
    const Session session{*this, []() -> Task<Status> { return Status(); },
                          [this](const std::string&) { ++warnings; }};
    const TakePoint take = [&](const care::Entity* entity,
                               const care::Tags& more) -> Task<Result<MaybeTaken>> {
      CHECK(taken_at.emplace(entity->name, elapsed).second);
      CHECK(frozen.contains(entity->name) != more.contains(care::tag::unfrozen));
      elapsed += take_length;
      return Result<MaybeTaken>(MaybeTaken(care::scheduled_take(estate, *entity, care::epoch)));
    };
    REQUIRE(take_with_hooks(session, *this, *this, jobs.others, take, 50).take().ok());
    CHECK(taken_at.size() == estate.entities.size());
    CHECK(frozen.empty());
  }

  Task<Result<api::Value>> send(api::EncodedCall call) override {
    points_tagged += call.path.starts_with("SnapshotUpdate") ? 1 : 0;
    return Result<api::Value>(api::Value());
  }
  Task<> pause(io::Duration length) override {
    elapsed += length;
    return Nothing();
  }
  std::string self() const override { return "test"; }
  bool has_ended(const std::string&) const override { return false; }
  io::Instant now() const override { return {elapsed.count()}; }
  int64_t wall_ms() const override { return 0; }
  Result<std::unique_ptr<Freeze>> begin(const HookJob& job) override {
    return std::unique_ptr<Freeze>(std::make_unique<Modelled>(*this, job));
  }

  std::function<bool(const std::string&)> hangs = [](const std::string&) { return false; };
  io::Duration elapsed{}, take_length{};
  std::map<std::string, io::Duration> taken_at;
  std::set<std::string> frozen;
  size_t warnings = 0, points_tagged = 0;

 private:
  class Modelled final : public Freeze {
   public:
    Modelled(HookBench& bench, const HookJob& job)
        : bench_(bench), name_(job.entity->name), begun_(bench.elapsed), limit_(job.timeout_s) {}
    const State& poll() override {
      const io::Duration age = bench_.elapsed - begun_;
      if (bench_.hangs(name_)) {
        if (age >= limit_) state_.frozen = Status(Error(Code::timed_out, "hangs"));
        if (age >= 2 * limit_) state_.thawed = state_.frozen;
      } else if (age >= 1s && !state_.frozen) {
        state_.frozen = Status();
        bench_.frozen.insert(name_);
      }
      return state_;
    }
    void thaw() override {
      state_.has_expired = bench_.elapsed - begun_ > 1s + limit_;
      state_.thawed = Status();
      bench_.frozen.erase(name_);
    }

   private:
    HookBench& bench_;
    const std::string name_;
    const io::Duration begun_;
    const std::chrono::seconds limit_;
    State state_;
  };

  care::Shelf shelf_;
};

TEST_CASE("one hanging hook delays no other machine") {
  HookBench bench(200);
  bench.hangs = [](const std::string& entity) { return entity == "vmid=0"; };
  bench.run();
  for (const auto& [entity, time] : bench.taken_at) CHECK((time < 10s) == (entity != "vmid=0"));
  CHECK(bench.warnings == 2);
}

TEST_CASE("a hook that hangs for all machines costs a run two minutes, and no point") {
  HookBench bench(1000);
  bench.hangs = [](const std::string&) { return true; };
  bench.run();
  CHECK((bench.elapsed < 120s));
  CHECK(bench.warnings >= 1000);
}

TEST_CASE("a point whose freeze has ended too early does not pass for a frozen one") {
  HookBench bench(1);
  bench.take_length = 40s;
  bench.run();
  CHECK(bench.points_tagged == 1);
  CHECK(bench.warnings == 1);
}

}  // namespace
}  // namespace sp::keeper
