#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "sim/workload/shared_loads.h"

namespace sp::sim {
namespace {

class CounterLoad final : public Work {
 public:
  CounterLoad(io::SimWorld& world, const std::vector<TargetHost*>& hosts, io::Duration beat)
      : world_(world), beat_(beat) {
    for (TargetHost* const host : hosts) lanes_.push_back({host});
  }

  void start() override {
    running_ = true;
    beat();
  }
  void stop() override {
    running_ = false;
    for (Lane& lane : lanes_) read(lane);
  }
  bool idle() const override { return open_ == 0; }
  uint64_t completed() const override { return completed_; }
  std::string_view checker() const override { return "counter"; }
  const std::string& failure() const override { return failure_; }

 private:
  using Kind = HostPath::Command::Kind;
  struct Value {
    uint64_t count = 0;
    uint64_t attempt = 0;  // that wrote it
  };
  struct Attempt {
    uint64_t count = 0;
    bool refused = false;  // for certain
  };
  struct Lane {
    TargetHost* host = nullptr;
    std::optional<Value> known = Value{};  // none: a command is open
  };

  static Buffer sector_of(Value value) {
    Buffer sector = Buffer::allocate(target::sector_bytes);
    for (size_t at = 0; at < sector.size(); at += sizeof value)
      std::memcpy(sector.data() + at, &value, sizeof value);
    return sector;
  }

  void fail(const std::string& why) {
    if (failure_.empty()) failure_ = why;
  }

  void beat() {
    if (!running_) return;
    for (Lane& lane : lanes_)
      if (lane.known) raise(lane);
    world_.at(beat_, [this, alive = std::weak_ptr(alive_)] {
      if (!alive.expired()) beat();
    });
  }

  void raise(Lane& lane) {
    const Value from = *std::exchange(lane.known, std::nullopt);
    const Value to{from.count + 1, attempts_.size()};
    attempts_.push_back({to.count});
    ++rivals_[to.count];
    ++open_;
    lane.host->submit(
        {Kind::compare_and_write, 0, target::sector_bytes, sector_of(to), sector_of(from)},
        [this, &lane, to](const HostPath::Answer& answer, bool repeated) {
          --open_, ++completed_;
          if (answer.verdict == target::Verdict::done) {
            lane.known = to;
            return saw(to);
          }
          if (answer.verdict != target::Verdict::miscompare)
            return fail("a compare-and-write fails: " + verdict_text(answer.verdict));
          if (!repeated) refused(to);
          read(lane);
        });
  }

  void refused(Value value) {
    attempts_[value.attempt].refused = true;
    if (rivals_[value.count] < 2)
      fail(fmt::format("{} is refused though nobody else has tried it", value.count));
    if (const auto winner = winners_.find(value.count);
        winner != winners_.end() && winner->second == value.attempt)
      fail(fmt::format("{} is refused though it was written", value.count));
  }

  void read(Lane& lane) {
    ++open_;
    lane.host->submit(
        {Kind::read, 0, target::sector_bytes},
        [this, &lane, least = winners_.rbegin()->first](const HostPath::Answer& answer, bool) {
          --open_, ++completed_;
          if (answer.verdict != target::Verdict::done)
            return fail("a read fails: " + verdict_text(answer.verdict));
          const auto value = load<Value>(answer.data.bytes());
          if (value.attempt >= attempts_.size() || attempts_[value.attempt].count != value.count ||
              !std::ranges::equal(answer.data.bytes(), sector_of(value).bytes()))
            return fail("it reads as something that nobody wrote");
          if (value.count < least) fail(fmt::format("it is {} after {}", value.count, least));
          lane.known = value;
          saw(value);
        });
  }

  void saw(Value value) {
    if (attempts_[value.attempt].refused)
      fail(fmt::format("{} was written by a command that was refused", value.count));
    if (winners_.emplace(value.count, value.attempt).first->second != value.attempt)
      fail(fmt::format("two commands have raised it to {}", value.count));
  }

  io::SimWorld& world_;
  io::Duration beat_;
  std::vector<Lane> lanes_;
  std::vector<Attempt> attempts_{Attempt{}};
  std::map<uint64_t, uint64_t> winners_{{0, 0}}, rivals_;  // by count: which attempt, how many
  bool running_ = false;
  uint64_t open_ = 0, completed_ = 0;
  std::string failure_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace

std::unique_ptr<Work> make_counter_load(io::SimWorld& world, const std::vector<TargetHost*>& hosts,
                                        io::Duration beat) {
  return std::make_unique<CounterLoad>(world, hosts, beat);
}

}  // namespace sp::sim
