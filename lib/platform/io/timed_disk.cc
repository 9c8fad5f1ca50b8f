#include "platform/io/timed_disk.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <vector>

#include "platform/base/lifetime.h"

namespace sp::io {

namespace {

class TimedDisk final : public Disk {
 public:
  TimedDisk(std::unique_ptr<Disk> below, DriveModel model, Reactor& reactor, const Clock& clock)
      : model_(model), reactor_(reactor), clock_(clock), below_(std::move(below)) {}

  uint64_t size_bytes() const override { return below_->size_bytes(); }
  uint32_t alignment() const override { return below_->alignment(); }
  DiskTraits traits() const override { return {.volatile_cache = false}; }
  void read(uint64_t offset, MutableBytes into, DiskDone done) override {
    add({offset, into.size(), into, {}, std::move(done)});
  }
  void write(uint64_t offset, Bytes from, DiskDone done) override {
    write_gathered(offset, {&from, 1}, Durable::yes, std::move(done));
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, Durable,
                      DiskDone done) override {
    add({offset, total_bytes(pieces), {}, {pieces.begin(), pieces.end()}, std::move(done)});
  }
  void flush(DiskDone done) override { below_->flush(std::move(done)); }
  void discard(uint64_t offset, uint64_t size, DiskDone done) override {
    below_->discard(offset, size, std::move(done));
  }
  bool peek(uint64_t offset, MutableBytes into) const override {
    return below_->peek(offset, into);
  }

 private:
  struct Command {
    uint64_t offset = 0, size = 0;
    MutableBytes into;
    std::vector<Bytes> pieces;
    DiskDone done;
    double since_us = 0;
  };
  static constexpr double turn_us = 8333, gap_us = 100, overdue_us = 300'000;
  static constexpr double hard_disk_bytes_per_us = 200, track_bytes = turn_us * 200;
  static constexpr double flash_us = 50, flash_bytes_per_us = 2000;
  static constexpr size_t queue_depth = 32;

  double now_us() const { return static_cast<double>(clock_.now().ns) / 1000; }

  void add(Command command) {
    command.since_us = now_us();
    if (model_ == DriveModel::flash) {
      free_at_us_ = std::max(free_at_us_, command.since_us) +
                    static_cast<double>(command.size) / flash_bytes_per_us;
      return run(std::move(command), free_at_us_ + flash_us);
    }
    queue_.push_back(std::move(command));
    if (!std::exchange(is_busy_, true)) reactor_.post(lifetime_.guard([this] { take_next(); }));
  }

  // When the hard disk would have ended this command.
  double end_us(const Command& command) const {
    const auto offset = static_cast<double>(command.offset);
    const double transfer = static_cast<double>(command.size) / hard_disk_bytes_per_us;
    if (command.offset == head_ && command.since_us <= free_at_us_) return free_at_us_ + transfer;
    const double distance = std::abs(offset - static_cast<double>(head_));
    const double seek = 1000 + 12'000 * std::sqrt(distance / static_cast<double>(size_bytes()));
    const double on_track =
        std::max(free_at_us_, command.since_us) + gap_us + (distance < track_bytes ? 0 : seek);
    const double angle_us = std::fmod(offset, track_bytes) / hard_disk_bytes_per_us;
    return on_track + std::fmod(angle_us - std::fmod(on_track, turn_us) + turn_us, turn_us) +
           transfer;
  }

  void take_next() {
    is_busy_ = !queue_.empty();
    if (!is_busy_) return;
    const bool is_overdue = now_us() - queue_.front().since_us > overdue_us;
    const auto among =
        static_cast<ptrdiff_t>(is_overdue ? 1 : std::min(queue_.size(), queue_depth));
    const auto best = std::ranges::min_element(queue_.begin(), queue_.begin() + among, {},
                                               [this](const Command& one) { return end_us(one); });
    free_at_us_ = end_us(*best);
    head_ = best->offset + best->size;
    Command command = std::move(*best);
    queue_.erase(best);
    run(std::move(command), free_at_us_);
  }

  void run(Command command, double at_us) {
    const Duration wait(static_cast<int64_t>(std::max(at_us - now_us(), 0.0) * 1000));
    reactor_.later(
        wait, lifetime_.guard([this, due = std::make_shared<Command>(std::move(command))] {
          if (due->pieces.empty())
            below_->read(due->offset, due->into, std::move(due->done));
          else if (due->pieces.size() == 1)
            below_->write(due->offset, due->pieces.front(), std::move(due->done));
          else
            below_->write_gathered(due->offset, due->pieces, Durable::yes, std::move(due->done));
          if (model_ == DriveModel::hard_disk) take_next();
        }));
  }

  DriveModel model_;
  Reactor& reactor_;
  const Clock& clock_;
  double free_at_us_ = 0;
  uint64_t head_ = 0;
  bool is_busy_ = false;
  std::deque<Command> queue_;
  Lifetime lifetime_;
  std::unique_ptr<Disk> below_;
};

}  // namespace

std::unique_ptr<Disk> with_timing(std::unique_ptr<Disk> disk, DriveModel model, Reactor& reactor,
                                  const Clock& clock) {
  return std::make_unique<TimedDisk>(std::move(disk), model, reactor, clock);
}

}  // namespace sp::io
