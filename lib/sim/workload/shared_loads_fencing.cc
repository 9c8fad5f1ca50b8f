#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "sim/workload/shared_loads.h"

namespace sp::sim {
namespace {

// Who is registered and what is reserved, by SPC-4, 5.13.
struct ReservationTable {
  using Type = target::ReservationType;
  static constexpr size_t nobody = SIZE_MAX;

  std::vector<uint64_t> keys;  // by host; 0: it is not registered
  Type type = Type::none;
  size_t holder = nobody;  // of the types that one host holds
  bool taken = false;      // it came by a reserve or a preempt

  bool holds(size_t host) const {
    return type >= Type::write_exclusive_all ? keys[host] != 0 : holder == host;
  }
  bool lets_write(size_t host) const {
    return type == Type::none || holder == host ||
           (type >= Type::write_exclusive_registrants && keys[host] != 0);
  }
  bool lets_read(size_t host) const {
    return lets_write(host) || type == Type::write_exclusive ||
           type == Type::write_exclusive_registrants || type == Type::write_exclusive_all;
  }
  std::vector<uint64_t> registered() const {
    std::vector<uint64_t> all = keys;
    std::erase(all, 0);
    std::ranges::sort(all);
    return all;
  }
  uint64_t holder_key() const { return holder == nobody ? 0 : keys[holder]; }
  void reserve(size_t host, Type wanted) {
    type = wanted;
    holder = wanted == Type::none || wanted >= Type::write_exclusive_all ? nobody : host;
  }
};

class Fencing final : public FencingLoad {
 public:
  Fencing(io::SimWorld& world, const std::vector<TargetHost*>& hosts, io::Duration beat)
      : world_(world), beat_(beat), random_(world.random().number()) {
    for (TargetHost* const host : hosts) lanes_.push_back({host});
    tables_.push_back({std::vector<uint64_t>(hosts.size())});
  }

  void start() override {
    running_ = true;
    beat();
  }
  void stop() override {
    running_ = false;
    for (size_t host = 0; host < lanes_.size(); ++host) {
      report(host, Kind::keys);
      report(host, Kind::holder);
      read(host, host);
    }
  }
  bool idle() const override { return open_ == 0; }
  uint64_t completed() const override { return completed_; }
  std::string_view checker() const override { return "reservations"; }
  const std::string& failure() const override { return failure_; }
  void keep_reservations(bool keep) override { keeps_ = keep; }
  bool is_reserving() const override { return acknowledged_ + 1 < tables_.size(); }

 private:
  using Kind = HostPath::Command::Kind;
  using Action = target::ReservationRequest::Action;
  using Table = ReservationTable;
  using Verdict = target::Verdict;
  static constexpr uint32_t looks_max = 2;
  // Commands of one beat meet: a write lasts a fraction of this, a change of reservations most.
  static constexpr uint64_t scatter_us = 1500;

  // A host writes rising numbers to a sector of its own.
  struct Lane {
    TargetHost* host = nullptr;
    bool writes = false;
    uint32_t looks = 0;
    uint64_t written = 0, known = 0;    // begun; acknowledged or read
    std::map<size_t, uint64_t> frozen;  // what it held since the table by which it lost the volume
  };

  static uint64_t offset_of(size_t host) { return host * limits::object_bytes + 512; }

  void fail(size_t host, const std::string& why) {
    if (failure_.empty()) failure_ = fmt::format("host {}: {}", host + 1, why);
  }

  template <class Step>
  void after(io::Duration time, Step step) {
    world_.at(time, [this, alive = std::weak_ptr(alive_), step] {
      if (!alive.expired() && running_) step();
    });
  }

  void beat() {
    const auto soon = [this] { return std::chrono::microseconds(random_.below(scatter_us)); };
    after(beat_, [this] { beat(); });
    if (random_.below(2) == 0) after(soon(), [this] { change(random_.below(lanes_.size())); });
    for (size_t host = 0; host < lanes_.size(); ++host) {
      const uint64_t draw = random_.below(8);
      if (draw % 2 == 0) after(soon(), [this, host] { write(host); });
      if (lanes_[host].looks >= looks_max || draw >= 4) continue;
      after(soon(), [this, host, draw] {
        if (draw < 2) return read(host, random_.below(lanes_.size()));
        report(host, draw == 2 ? Kind::keys : Kind::holder);
      });
    }
  }

  // `judge` also gets the first table that may have held for the command. The last one is the last.
  template <class Judge>
  void submit(size_t host, HostPath::Command command, Judge judge) {
    ++open_;
    lanes_[host].host->submit(std::move(command), [this, host, judge, first = acknowledged_](
                                                      const HostPath::Answer& answer, bool again) {
      --open_, ++completed_;
      if (answer.verdict != Verdict::done && answer.verdict != Verdict::conflict)
        return fail(host, "a command fails: " + verdict_text(answer.verdict));
      judge(answer, again, first);
    });
  }

  template <class Fits>
  bool some_table(size_t first, Fits fits) const {
    return std::any_of(tables_.begin() + static_cast<std::ptrdiff_t>(first), tables_.end(), fits);
  }

  // What the host asks for; `table` becomes what that makes of it.
  target::ReservationRequest choose(size_t host, Table& table) {
    const uint64_t key = table.keys[host], draw = random_.below(16);
    const auto type = static_cast<Table::Type>(1 + random_.below(6));
    const size_t victim = (host + 1 + random_.below(lanes_.size() - 1)) % lanes_.size();
    table.taken = false;
    if (key != 0 && draw == 0) {
      table = {std::vector<uint64_t>(lanes_.size())};
      return {Action::clear, key};
    }
    if (key != 0 && draw == 1) {
      table.keys[host] = 0;
      if (table.holder == host || table.registered().empty()) table.reserve(host, {});
      return {Action::remove_key, key};
    }
    if (key != 0 && table.type == Table::Type::none) {
      table.reserve(host, type);
      table.taken = true;
      return {Action::reserve, key, 0, false, type};
    }
    if (draw < 6 && table.holds(host)) {
      const Table::Type held = table.type;
      table.reserve(host, {});
      return {Action::release, key, 0, false, held};
    }
    if (key != 0 && draw > 2 && table.keys[victim] != 0) {
      if (table.holder == victim) table.reserve(host, type);
      table.taken = true;
      return {draw % 2 == 0 ? Action::preempt : Action::preempt_and_abort, key,
              std::exchange(table.keys[victim], 0), false, type};
    }
    table.keys[host] = mix64(tables_.size()) | 1;
    return {key == 0 ? Action::add_key : Action::replace_key, key, table.keys[host]};
  }

  void change(size_t host) {
    if (keeps_ || is_reserving()) return;
    Table table = tables_.back();
    const target::ReservationRequest request = choose(host, table);
    tables_.push_back(std::move(table));
    submit(
        host, {.kind = Kind::reserve, .request = request},
        [this, host, action = request.action](const HostPath::Answer& answer, bool again, size_t) {
          // The second time the key that it names is gone.
          const bool uses_key_up = action == Action::remove_key || action >= Action::clear;
          if (answer.verdict == Verdict::conflict && !(again && uses_key_up))
            fail(host, fmt::format("change {} is refused though the rules allow it (action {})",
                                   acknowledged_ + 1, static_cast<int>(action)));
          const Table& before = tables_[acknowledged_++];
          for (size_t other = 0; other < lanes_.size(); ++other)
            if (before.lets_write(other) && !tables_.back().lets_write(other)) read(host, other);
        });
  }

  void write(size_t host) {
    Lane& lane = lanes_[host];
    if (std::exchange(lane.writes, true)) return;
    Buffer sector = Buffer::zeroed(target::sector_bytes);
    std::ranges::copy(struct_bytes(++lane.written), sector.data());
    submit(host, {Kind::write, offset_of(host), sector.size(), sector},
           [this, host, &lane](const HostPath::Answer& answer, bool, size_t first) {
             const bool done = answer.verdict == Verdict::done;
             lane.writes = false;
             if (done) lane.known = lane.written;
             if (!some_table(first, [&](const Table& one) { return one.lets_write(host) == done; }))
               fail(host, done ? "it writes though a reservation forbids that"
                               : "a write is refused though no reservation forbids it");
           });
  }

  void read(size_t host, size_t of) {
    ++lanes_[host].looks;
    submit(host, {Kind::read, offset_of(of), target::sector_bytes},
           [this, host, of, least = lanes_[of].known](const HostPath::Answer& answer, bool,
                                                      size_t first) {
             const bool done = answer.verdict == Verdict::done;
             --lanes_[host].looks;
             if (!some_table(first, [&](const Table& one) { return one.lets_read(host) == done; }))
               fail(host, done ? "it reads though a reservation forbids that"
                               : "a read is refused though no reservation forbids it");
             if (done) found(of, load<uint64_t>(answer.data.bytes()), least, first);
           });
  }

  void found(size_t host, uint64_t number, uint64_t least, size_t first) {
    Lane& lane = lanes_[host];
    if (number < least || number > lane.written)
      return fail(host, fmt::format("its sector holds write {}, and not one from {} to {}", number,
                                    least, lane.written));
    lane.known = std::max(lane.known, number);
    if (some_table(first, [host](const Table& one) { return one.lets_write(host); })) return;
    while (!tables_[first - 1].lets_write(host)) --first;
    if (tables_[first].taken && lane.frozen.emplace(first, number).first->second != number)
      fail(host, fmt::format("a write has landed after change {} took the volume from it", first));
  }

  void report(size_t host, Kind kind) {
    ++lanes_[host].looks;
    submit(host, {kind}, [this, host, kind](const HostPath::Answer& answer, bool, size_t first) {
      --lanes_[host].looks;
      const auto fits = [&](const Table& one) {
        return kind == Kind::keys
                   ? one.registered() == answer.keys
                   : one.type == answer.type && one.holder_key() == answer.holder_key;
      };
      if (answer.verdict != Verdict::done || !some_table(first, fits))
        fail(host, fmt::format("a report of {} is not what changes {} to {} have left",
                               kind == Kind::keys ? "the keys" : "the reservation", first,
                               tables_.size() - 1));
    });
  }

  io::SimWorld& world_;
  io::Duration beat_;
  io::SeededRandom random_;
  std::vector<Lane> lanes_;
  std::vector<Table> tables_;  // after each change that was begun
  size_t acknowledged_ = 0;
  bool running_ = false, keeps_ = false;
  uint64_t open_ = 0, completed_ = 0;
  std::string failure_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace

std::unique_ptr<FencingLoad> make_fencing_load(io::SimWorld& world,
                                               const std::vector<TargetHost*>& hosts,
                                               io::Duration beat) {
  return std::make_unique<Fencing>(world, hosts, beat);
}

}  // namespace sp::sim
