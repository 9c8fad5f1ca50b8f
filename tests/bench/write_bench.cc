// write_bench memory:PATH [GIB]: what a random write of 4 KiB costs a drive, in commands, pages and
// flushes, and how long the store's own upkeep holds writes up.
//
// The disk has the proportions of one of 1 TiB: a log of 1/1024, and 64 MiB of table memory for
// each TiB. It is filled in scattered order and overwritten at random before anything is counted.
// Its data go nowhere. It says that it has a volatile cache, so rounds are flushed as on such a
// drive.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "store_load.h"

namespace sp::bench {
namespace {

struct DeviceWork {
  uint64_t commands = 0, flushes = 0, reads = 0;
  uint64_t data_bytes = 0, log_bytes = 0, table_bytes = 0, index_bytes = 0;  // caps count as data
};

class RegionCounter final : public io::Disk {
 public:
  RegionCounter(std::unique_ptr<io::Disk> disk, io::Reactor& reactor, const disk::Layout& layout,
                DeviceWork& work)
      : reactor_(reactor), layout_(layout), work_(work), disk_(std::move(disk)) {}

  uint64_t size_bytes() const override { return disk_->size_bytes(); }
  uint32_t alignment() const override { return disk_->alignment(); }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override {
    work_.reads++;
    disk_->read(offset, into, std::move(done));
  }
  void write(uint64_t offset, Bytes from, io::DiskDone done) override {
    write_gathered(offset, {&from, 1}, io::Durable::no, std::move(done));
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override {
    work_.commands++;
    uint64_t& region = region_of(offset);
    region += io::total_bytes(pieces);
    if (&region != &work_.data_bytes)
      return disk_->write_gathered(offset, pieces, durable, std::move(done));
    reactor_.post([alive = std::weak_ptr<char>(alive_),
                   kept = std::make_unique<io::DiskDone>(std::move(done))] {
      if (!alive.expired()) kept->call_once(Status());
    });
  }
  void flush(io::DiskDone done) override {
    work_.flushes++;
    disk_->flush(std::move(done));
  }
  void discard(uint64_t offset, uint64_t size, io::DiskDone done) override {
    disk_->discard(offset, size, std::move(done));
  }

 private:
  uint64_t& region_of(uint64_t offset) {
    if (offset < layout_.table_offset) return work_.log_bytes;
    if (offset < layout_.data_offset) return work_.table_bytes;
    return offset < layout_.index_offset ? work_.data_bytes : work_.index_bytes;
  }

  io::Reactor& reactor_;
  disk::Layout layout_;
  DeviceWork& work_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  std::unique_ptr<io::Disk> disk_;
};

// Writes in a row, each in a turn of its own, as they come from a network.
class WriteSeries {
 public:
  WriteSeries(io::RealHost& real, store::Store& store, uint64_t blocks)
      : real_(real), store_(store), blocks_(blocks), crc_(crc64(data_.bytes())) {}

  // The time that each took from the end of the one before, in ascending order.
  std::vector<io::Duration> run(uint64_t count, uint64_t depth) {
    times_.clear();
    times_.reserve(count);
    left_ = count;
    for (uint64_t lane = 0; lane < depth; lane++) issue_soon();
    real_.run_until([&] { return times_.size() == count; }, std::chrono::hours(1));
    std::sort(times_.begin(), times_.end());
    return times_;
  }

 private:
  void issue_soon() {
    if (left_ == 0) return;
    left_--;
    real_.host().reactor.post_last([this, begun = real_.host().clock.now()] { issue(begun); });
  }

  // The first pass writes each block once, far from the last.
  void issue(io::Instant begun) {
    const uint64_t n = sequence_++;
    const uint64_t at = n < blocks_ ? n * 2'654'435'761 % blocks_ : mix64(n) % blocks_;
    store::WriteRecord record;
    record.set = the_set;
    record.version = Version(1, sequence_);
    record.object = {1, static_cast<uint32_t>(at / limits::blocks_per_object)};
    record.first_block = static_cast<uint16_t>(at % limits::blocks_per_object);
    record.block_count = 1;
    record.operation = {1, 1, sequence_};
    store_.prepare(record, {&crc_, 1}, data_, 0,
                   [this, begun, version = record.version](const Status& status) {
                     SP_ASSERT(status.ok());
                     store_.decide(the_set, version);
                     times_.push_back(real_.host().clock.now() - begun);
                     issue_soon();
                   });
  }

  io::RealHost& real_;
  store::Store& store_;
  uint64_t blocks_;
  Buffer data_ = Buffer::zeroed(limits::block_bytes);
  uint64_t crc_;
  uint64_t sequence_ = 0, left_ = 0;
  std::vector<io::Duration> times_;
};

void print_row(const std::string& name, const DeviceWork& work,
               const std::vector<io::Duration>& times) {
  const auto count = static_cast<double>(times.size());
  const auto each = [count](uint64_t total) { return static_cast<double>(total) / count; };
  const auto pages = [&](uint64_t bytes) { return each(bytes) / limits::block_bytes; };
  const auto us = [&](double share) {
    return static_cast<double>(times[static_cast<size_t>((count - 1) * share)].count()) / 1000;
  };
  fmt::print(
      "| {} | {:.2f} | {:.3f} | {:.2f} + {:.2f} + {:.2f} + {:.2f} = {:.2f} | {:.2f} | "
      "{:.0f}, {:.0f}, {:.0f}, {:.0f} |\n",
      name, each(work.commands), each(work.flushes), pages(work.data_bytes), pages(work.log_bytes),
      pages(work.table_bytes), pages(work.index_bytes),
      pages(work.data_bytes + work.log_bytes + work.table_bytes + work.index_bytes),
      each(work.reads), us(0.5), us(0.99), us(0.999), us(1));
}

Status measure(io::RealHost& real, const std::string& path, uint64_t device_bytes, uint16_t minor,
               uint64_t percent_full) {
  io::OpenOptions creating;
  creating.mode = io::OpenOptions::Mode::create;
  creating.size_bytes = device_bytes;
  SP_TRY(auto disk, real.host().disks.open(path, creating));
  unlink(path.substr(path.find(':') + 1).c_str());
  SP_CHECK(format(real, *disk, minor));
  SP_TRY(const disk::Layout layout, disk::plan_layout(device_bytes, minor));
  DeviceWork work;
  store::Options options;
  options.table_bytes_max = device_bytes >> 14;
  SP_TRY(const auto store,
         open(real,
              std::make_unique<RegionCounter>(std::move(disk), real.host().reactor, layout, work),
              options));
  const uint64_t blocks = disk::slot_count(layout) * percent_full / 100;
  WriteSeries series(real, *store, blocks);
  series.run(blocks + disk::slot_count(layout), 32);
  for (const uint64_t depth : {1, 32}) {
    work = {};
    const auto times = series.run(disk::slot_count(layout) / 8, depth);
    print_row(fmt::format("1.{}, {} % full, depth {}", minor, percent_full, depth), work, times);
  }
  return {};
}

}  // namespace
}  // namespace sp::bench

int main(int argc, char** argv) {
  if (argc < 2) {
    fmt::print(stderr, "usage: write_bench memory:PATH [GIB]\n");
    return 2;
  }
  const uint64_t device_bytes = (argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 16) << 30;
  auto real = sp::io::RealHost::create();
  SP_ASSERT(real.ok());
  fmt::print(
      "| format, fill, depth | write commands | flushes | pages: data and caps + log + table + "
      "index | table reads | us: median, p99, p99.9, longest |\n|---|---|---|---|---|---|\n");
  for (const auto& [minor, percent_full] :
       {std::pair<uint16_t, uint64_t>{3, 50}, {3, 80}, {3, 90}, {2, 90}}) {
    const sp::Status status =
        sp::bench::measure(**real, argv[1], device_bytes, minor, percent_full);
    if (status.ok()) continue;
    fmt::print(stderr, "write_bench: {}\n", status.error().message());
    return 1;
  }
  return 0;
}
