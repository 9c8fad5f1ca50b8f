// A hard disk with a journal in a simulated world, and a model of what each page may hold.
#pragma once
#include <doctest/doctest.h>

#include <map>
#include <set>

#include "crash/store/store_rig.h"
#include "platform/io/sim/world.h"
#include "storage/disk/journal_disk.h"
#include "storage/disk/journal_init.h"

namespace sp::test {

class JournalRig {
 public:
  static constexpr uint64_t drive_bytes = 32 << 20, flash_bytes = disk::journal::device_bytes_min;
  static constexpr uint64_t first_page = 2048, page_count = 300;  // that the work uses
  static constexpr ClusterId cluster = 0x1234;
  static constexpr auto patience = std::chrono::seconds(30);

  explicit JournalRig(uint64_t seed) : world(seed, {}), random(seed) {
    REQUIRE(disks().add("/drive", drive_bytes).ok());
    io::SimDiskOptions slow;
    slow.latency_mean = std::chrono::microseconds(500);
    slow.unwritten_is_noise = false;
    disks().set_options("/drive", slow);
    auto drive = host().disks.open("/drive", {}).value();
    REQUIRE(blocking([&](auto done) {
              disk::format(host(), *drive, {.cluster = cluster, .disk = 7, .write_in_full = false},
                           [done](const auto& made) { done(made.ok() ? Status() : made.error()); });
            }).ok());
    drive.reset();
    make_journal("/flash");
    REQUIRE(open().ok());
    REQUIRE(change("/flash").ok());
  }
  ~JournalRig() { process.kill(io::SimHost::Death::process); }

  io::SimDisks& disks() { return world.disks(); }
  io::Host& host() { return process.host(); }
  disk::JournalDisk& journal() { return *device->journal(); }
  bool has_stopped() {
    return disks().crash_point_reached("/drive") ||
           (disks().exists("/flash") && disks().crash_point_reached("/flash"));
  }

  // Code::interrupted: a crash point came first.
  template <class Call>
  Status blocking(const Call& call) {
    const auto outcome = std::make_shared<std::optional<Status>>();
    call([outcome](Status status) { *outcome = std::move(status); });
    world.run_until([&] { return outcome->has_value() || has_stopped(); }, patience);
    REQUIRE((outcome->has_value() || has_stopped()));
    return outcome->value_or(Error(Code::interrupted, "a device has stopped"));
  }

  void make_journal(const std::string& path, ClusterId of = cluster, uint32_t for_disk = 0) {
    REQUIRE(disks().add(path, flash_bytes).ok());
    const disk::journal::Anchor anchor{.cluster = of,
                                       .uuid = random.number() | 1,
                                       .ring_pages = disk::journal::ring_pages_min,
                                       .disk = for_disk};
    auto flash = host().disks.open(path, {}).value();
    REQUIRE(blocking([&](auto done) { disk::journal::format(*flash, anchor, done); }).ok());
  }

  Status open(disk::UnlockFor purpose = disk::UnlockFor::writing) {
    const auto mode = purpose == disk::UnlockFor::writing ? io::OpenOptions::Mode::read_write
                                                          : io::OpenOptions::Mode::read_only;
    device.reset();
    device = disk::stack_on(host(), host().disks.open("/drive", {.mode = mode}).value());
    return blocking([&](auto done) {
      disk::unlock(*device, keys, purpose, [this, done](const disk::Unlocked& unlocked) {
        if (unlocked.superblock) superblock = *unlocked.superblock;
        done(unlocked.status);
      });
    });
  }
  Status change(const std::string& path) {
    return blocking([&](auto done) { journal().change(path, done); });
  }

  void crash(io::SimHost::Death death = io::SimHost::Death::power) {
    process.kill(death);
    store.reset();
    device.reset();
    for (const char* path : {"/drive", "/flash"}) {
      if (!disks().exists(path)) continue;
      if (death == io::SimHost::Death::power || disks().crash_point_reached(path))
        disks().crash(path);
      disks().fail_after(path, UINT64_MAX / 2);
    }
    process.restart();
    for (const uint64_t page : std::exchange(busy_, {})) pages_.erase(page);
    open_calls = 0;
  }

  // Starts a durable write, unless one of its pages is being written. A crash before its end leaves
  // anything in these pages.
  void start_write(uint64_t page, uint64_t count) {
    const auto next = busy_.lower_bound(page);
    if (next != busy_.end() && *next < page + count) return;
    const uint64_t stamp = ++stamp_;
    const Buffer data = block_of(stamp, count);
    for (uint64_t i = 0; i < count; i++) busy_.insert(page + i);
    open_calls++;
    const Bytes bytes = data.bytes();
    device->write_gathered(page * 4096, {&bytes, 1}, io::Durable::yes,
                           [this, page, count, data = data](const Status& status) {
                             open_calls--;
                             failed_writes += status.ok() ? 0 : 1;
                             for (uint64_t i = 0; i < count && status.ok(); i++) {
                               busy_.erase(page + i);
                               pages_[page + i] = crc64(data.bytes().subspan(i * 4096, 4096));
                             }
                           });
  }
  void write(uint64_t page, uint64_t count = 1) {
    start_write(page, count);
    REQUIRE(world.run_until([this] { return open_calls == 0; }, patience));
  }

  // Small and large writes, several at a time. It may end with some of them open.
  void work(uint32_t writes) {
    for (uint32_t i = 0; i < writes && !has_stopped(); i++) {
      const uint64_t count = random.below(12) == 0 ? 64 + random.below(20) : 1 + random.below(4);
      start_write(first_page + random.below(page_count - count), count);
      const uint32_t most = 1 + static_cast<uint32_t>(random.below(6));
      world.run_for(std::chrono::microseconds(random.below(30)));
      REQUIRE(world.run_until([&] { return open_calls < most || has_stopped(); }, patience));
    }
  }
  void finish_work() {
    REQUIRE(world.run_until([this] { return open_calls == 0; }, patience));
  }

  // The pages that do not hold what was acknowledged last.
  size_t wrong_pages() {
    const auto expected = pages_;
    const auto skipped = busy_;
    const Buffer all = Buffer::allocate(page_count * 4096);
    REQUIRE(blocking([&](auto done) {
              device->read(first_page * 4096, all.mutable_bytes(), done);
            }).ok());
    return static_cast<size_t>(std::ranges::count_if(expected, [&](const auto& page) {
      return !skipped.contains(page.first) &&
             crc64(all.bytes().subspan((page.first - first_page) * 4096, 4096)) != page.second;
    }));
  }

  Buffer image_of(const std::string& path) {
    Buffer image = Buffer::allocate(flash_bytes);
    disks().peek(path, 0, image.mutable_bytes());
    return image;
  }
  disk::Superblock superblock_at(uint64_t offset) {
    const Buffer page = Buffer::allocate(4096);
    disks().peek("/drive", offset, page.mutable_bytes());
    return disk::decode_superblock(page.bytes()).value();
  }

  io::SimWorld world;
  io::SimHost& process = world.add_host("server", "10.0.0.1");
  io::SeededRandom random;
  disk::Keyring keys;
  disk::Superblock superblock;
  std::unique_ptr<disk::CipherDisk> device;
  std::unique_ptr<store::Store> store;
  uint32_t open_calls = 0, failed_writes = 0;

 private:
  std::map<uint64_t, uint64_t> pages_;  // their checksums
  std::set<uint64_t> busy_;
  uint64_t stamp_ = 0;
};

}  // namespace sp::test
