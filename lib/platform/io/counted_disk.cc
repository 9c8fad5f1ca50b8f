#include "platform/io/counted_disk.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <utility>
#include <vector>

#include "platform/io/read_window.h"

namespace sp::io {

namespace {

constexpr size_t bytes_as_one_command = 128U << 10;

class CountedDisk final : public Disk {
 public:
  CountedDisk(std::unique_ptr<Disk> disk, std::shared_ptr<DiskCounts> counts, const Clock* clock)
      : counts_(std::move(counts)), clock_(clock), disk_(std::move(disk)) {}

  uint64_t size_bytes() const override { return disk_->size_bytes(); }
  uint32_t alignment() const override { return disk_->alignment(); }
  DiskTraits traits() const override { return disk_->traits(); }
  void read(uint64_t offset, MutableBytes into, DiskDone done) override {
    ++counts_->reads;
    counts_->bytes_read += into.size();
    DiskDone ticket = timed(std::move(done), into.size());
    if (offset >= counts_->windowed_from) {
      newest_->is_windowed = true;
      if (!window_.has_place()) return held_.push_back({newest_, offset, into, std::move(ticket)});
      window_.read_begins();
    }
    disk_->read(offset, into, std::move(ticket));
  }
  void write(uint64_t offset, Bytes from, DiskDone done) override {
    ++counts_->writes;
    counts_->bytes_written += from.size();
    disk_->write(offset, from, timed(std::move(done), from.size()));
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, Durable durable,
                      DiskDone done) override {
    ++counts_->writes;
    const size_t bytes = total_bytes(pieces);
    counts_->bytes_written += bytes;
    if (clock_ != nullptr) window_.write_begins(clock_->recent());
    disk_->write_gathered(offset, pieces, durable, timed(std::move(done), bytes));
  }
  void flush(DiskDone done) override {
    ++counts_->flushes;
    disk_->flush(timed(std::move(done), 0));
  }
  void discard(uint64_t offset, uint64_t size, DiskDone done) override {
    ++counts_->discards;
    disk_->discard(offset, size, std::move(done));
  }
  bool peek(uint64_t offset, MutableBytes into) const override { return disk_->peek(offset, into); }

 private:
  struct Call {
    DiskDone done;
    Instant asked, begun;
    Call* older = nullptr;  // of those in flight
    Call* newer = nullptr;
    size_t bytes = 0;
    bool is_windowed = false;
  };
  struct HeldRead {
    Call* call = nullptr;
    uint64_t offset = 0;
    MutableBytes into;
    DiskDone done;
  };

  // What the disk beneath has of a call. When it drops that, the call's own completion goes, too:
  // whoever owns this disk may be held by it.
  class Ticket {
   public:
    Ticket(CountedDisk& disk, Call* call) : disk_(disk), call_(call) {}
    Ticket(Ticket&& other) noexcept
        : disk_(other.disk_), call_(std::exchange(other.call_, nullptr)) {}
    Ticket& operator=(Ticket&&) = delete;
    ~Ticket() {
      if (call_ != nullptr) const DiskDone dropped = std::move(call_->done);
    }
    void operator()(const Status& status) { disk_.ended(std::exchange(call_, nullptr), status); }

   private:
    CountedDisk& disk_;
    Call* call_;
  };

  void start_held_reads(Instant now) {
    for (; !held_.empty() && window_.has_place(); held_.pop_front()) {
      HeldRead& read = held_.front();
      read.call->begun = now;
      window_.read_begins();
      disk_->read(read.offset, read.into, std::move(read.done));
    }
  }

  DiskDone timed(DiskDone done, size_t bytes) {
    if (clock_ == nullptr) return done;
    if (free_.empty()) {
      calls_.push_back(std::make_unique<Call>());
      free_.push_back(calls_.back().get());
    }
    Call* const call = free_.back();
    free_.pop_back();
    call->done = std::move(done);
    call->asked = call->begun = clock_->now();
    call->bytes = bytes;
    call->is_windowed = false;
    call->newer = nullptr;
    call->older = newest_;
    (newest_ != nullptr ? newest_->newer : oldest_) = call;
    newest_ = call;
    if (counts_->in_flight++ == 0)
      counts_->busy_counted = counts_->moved = counts_->oldest = call->begun;
    return Ticket(*this, call);
  }

  void ended(Call* call, const Status& status) {
    const Instant now = clock_->now();
    (call->older != nullptr ? call->older->newer : oldest_) = call->newer;
    (call->newer != nullptr ? call->newer->older : newest_) = call->older;
    DiskCounts& counts = *counts_;
    --counts.in_flight;
    counts.busy += now - std::exchange(counts.busy_counted, now);
    if (call->older == nullptr) counts.moved = now;
    if (oldest_ != nullptr) counts.oldest = oldest_->asked;
    ++counts.ended[DiskCounts::place_of(now - call->begun)];
    counts.work += 1 + call->bytes / bytes_as_one_command;
    counts.errors += status.ok() ? 0 : 1;
    if (call->is_windowed) window_.read_ends(call->begun, now);
    start_held_reads(now);
    free_.push_back(call);
    call->done.call_once(Status(status));  // the disk may be gone after it
  }

  std::shared_ptr<DiskCounts> counts_;
  const Clock* clock_;
  std::vector<std::unique_ptr<Call>> calls_;
  std::vector<Call*> free_;
  Call* oldest_ = nullptr;
  Call* newest_ = nullptr;
  ReadWindow window_;
  std::deque<HeldRead> held_;
  std::unique_ptr<Disk> disk_;  // destroyed first: its completions point to the calls
};

}  // namespace

Duration DiskCounts::time_of(size_t place) {
  const uint64_t us = place < 4 ? place : (4 | (place & 3)) << (place / 4 - 1);
  return std::chrono::microseconds(us);
}

size_t DiskCounts::place_of(Duration time) {
  const auto us = static_cast<uint64_t>(
      std::max<int64_t>(std::chrono::duration_cast<std::chrono::microseconds>(time).count(), 0));
  if (us < 4) return us;
  const auto doublings = static_cast<size_t>(std::bit_width(us)) - 1;
  return std::min((doublings - 1) * 4 + (us >> (doublings - 2) & 3), size_t{127});
}

std::unique_ptr<Disk> count(std::unique_ptr<Disk> disk, std::shared_ptr<DiskCounts> counts,
                            const Clock* clock) {
  return std::make_unique<CountedDisk>(std::move(disk), std::move(counts), clock);
}

}  // namespace sp::io
