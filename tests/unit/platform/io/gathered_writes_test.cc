// Gathered and durable writes, traits, registered buffers and discards, on each kind of Disk.
#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <fstream>

#include "platform/base/limits.h"
#include "platform/io/arena.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/sim/world.h"
#include "real_rig.h"

namespace sp::io::test {

namespace {

// Writes so many pieces of 1 to 3 pages with one command, and reads them back with their edges.
void check_gathered(Host& host, Disk& disk, size_t count, Durable durable,
                    const std::function<bool(const std::function<bool()>&)>& run_until) {
  std::vector<Buffer> buffers;
  std::vector<Bytes> pieces;
  std::vector<std::byte> expected(4096);
  for (size_t i = 0; i < count; ++i) {
    buffers.push_back(pattern(4096 * (1 + i % 3), host.random.number()));
    pieces.push_back(buffers.back().bytes());
    expected.insert(expected.end(), pieces.back().begin(), pieces.back().end());
  }
  expected.resize(expected.size() + 4096);
  const Buffer zeros = Buffer::zeroed(expected.size()), back = pattern(expected.size(), 1);
  int done = 0;
  const auto count_done = [&done](const Status& status) { done += status.ok() ? 1 : 100; };
  disk.write(0, zeros.bytes(), count_done);
  REQUIRE(run_until([&] { return done > 0; }));
  disk.write_gathered(4096, pieces, durable, count_done);
  std::fill(pieces.begin(), pieces.end(), Bytes());  // the list is copied in the call
  CHECK(done == 1);
  REQUIRE(run_until([&] { return done > 1; }));
  disk.read(0, back.mutable_bytes(), count_done);
  REQUIRE(run_until([&] { return done > 2; }));
  CHECK(done == 3);
  CHECK(same(back.bytes(), expected));
}

void check_all_gathered(RealRig& rig, Disk& disk) {
  for (const size_t count : {size_t{1}, size_t{2}, gather_pieces_max}) {
    for (const Durable durable : {Durable::no, Durable::yes})
      check_gathered(rig.host(0), disk, count, durable,
                     [&rig](const auto& predicate) { return rig.run_until(predicate); });
  }
  const Buffer page = pattern(4096, 1);
  const Bytes two[] = {page.bytes(), page.bytes()};
  const Status beyond = finish(rig, [&](DiskDone done) {
    disk.write_gathered(disk.size_bytes() - 4096, two, Durable::yes, std::move(done));
  });
  CHECK(beyond.error().code() == Code::invalid);
}

// A loop device over a file, until this is destroyed. No path where the machine gives none.
struct LoopDevice {
  explicit LoopDevice(const std::string& file) {
    const OwnedFd control(open("/dev/loop-control", O_RDWR | O_CLOEXEC));
    const OwnedFd below(open(file.c_str(), O_RDWR | O_CLOEXEC));
    const std::string name = "/dev/loop" + std::to_string(ioctl(control.get(), LOOP_CTL_GET_FREE));
    fd = OwnedFd(open(name.c_str(), O_RDWR | O_CLOEXEC));
    loop_config config{};
    config.fd = static_cast<uint32_t>(below.get());
    config.info.lo_flags = LO_FLAGS_AUTOCLEAR;
    if (ioctl(fd.get(), LOOP_CONFIGURE, &config) == 0) path = name;
  }
  OwnedFd fd;
  std::string path;
};

size_t threads_named(std::string_view prefix) {
  size_t count = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    count += name.starts_with(prefix) ? 1 : 0;
  }
  return count;
}

}  // namespace

TEST_CASE("gathered writes lie one behind the other on files and in memory") {
  for (const bool with_arena : {false, true}) {
    RealRig on_tmpfs;
    RealRig on_drive(std::filesystem::current_path());
    if (with_arena) REQUIRE(on_drive.real().use_arena().ok());
    const auto file = make_disk(on_drive, "file", 1 << 20);
    check_all_gathered(on_drive, *file);
    CHECK_FALSE(file->traits().wants_discards);
    for (const std::string prefix : {"", "memory:"}) {
      const auto disk = on_tmpfs.host(0).disks.open(prefix + on_tmpfs.disk_path(prefix + "disk"),
                                                    {OpenOptions::Mode::create, 1 << 20});
      REQUIRE(disk.ok());
      check_all_gathered(on_tmpfs, **disk);
      CHECK_FALSE((*disk)->traits().volatile_cache);
      CHECK_FALSE((*disk)->traits().wants_discards);
    }
  }
}

TEST_CASE("a write may gather from two pieces of the arena and from the heap, or span two") {
  RealRig rig(std::filesystem::current_path());
  const Buffer on_heap = pattern(4096, 1);
  const Arena* arena = rig.real().use_arena().value();
  std::vector<Buffer> large;
  while (arena->real_bytes() == Arena::piece_bytes)
    large.push_back(Buffer::allocate(limits::buffer_bytes_max));
  const MutableBytes across(arena->base() + Arena::piece_bytes - 4096, 8192);
  std::memcpy(across.data(), pattern(8192, 2).data(), 8192);
  const auto disk = make_disk(rig, "file", 1 << 20);
  const Bytes first = across.first(4096), second = across.last(4096);
  const std::vector<Bytes> lists[] = {{across}, {second, first}, {first, on_heap.bytes()}};
  for (const auto& pieces : lists) {
    REQUIRE(finish(rig, [&](DiskDone done) {
              disk->write_gathered(0, pieces, Durable::yes, std::move(done));
            }).ok());
    const Buffer back = Buffer::zeroed(8192);
    REQUIRE(read_all(rig, *disk, 0, back).ok());
    CHECK(same(back.bytes().first(4096), pieces.front().first(4096)));
    CHECK(same(back.bytes().last(4096), pieces.back().last(4096)));
  }
}

TEST_CASE("small operations on a file of tmpfs need no worker thread") {
  RealRig rig;
  const auto disk = make_disk(rig, "file", 1 << 20);
  const size_t before = threads_named("iou-wrk");
  const Buffer page = pattern(4096, 1);
  REQUIRE(write_all(rig, *disk, 0, page).ok());
  REQUIRE(finish(rig, [&](DiskDone done) { disk->flush(std::move(done)); }).ok());
  REQUIRE(read_all(rig, *disk, 0, page).ok());
  CHECK(threads_named("iou-wrk") <= before);  // those of earlier rings may end meanwhile
  CHECK(threads_named("sp-disk-io") == 0);
}

TEST_CASE("a block device takes gathered writes, and discards beside the reactor") {
  RealRig rig;
  make_disk(rig, "below", 4 << 20).reset();
  const LoopDevice loop(rig.disk_path("below"));
  if (loop.path.empty()) {
    MESSAGE("needs a loop device: not run");
    return;
  }
  REQUIRE(rig.real().use_arena().ok());
  auto disk = rig.host(0).disks.open(loop.path, {}).value();
  CHECK(disk->traits().volatile_cache);
  CHECK_FALSE(disk->traits().wants_discards);  // its file would lose its room
  check_all_gathered(rig, *disk);

  int done = 0;
  const auto count_done = [&done](const Status& status) { done += status.ok() ? 1 : 0; };
  for (uint64_t i = 0; i < 4; ++i) disk->discard(i << 20, 1 << 20, count_done);
  REQUIRE(rig.run_until([&] { return done == 4; }));
  struct stat below {};
  REQUIRE(stat(rig.disk_path("below").c_str(), &below) == 0);
  CHECK(below.st_blocks == 0);

  for (uint64_t i = 0; i < 300; ++i) disk->discard(i * 4096, 4096, count_done);
  disk.reset();
  rig.settle();
  CHECK(done == 4);
}

TEST_CASE("a simulated disk gathers, and has the cache that its options say") {
  for (const bool volatile_cache : {false, true}) {
    SimOptions options;
    options.disk.volatile_cache = volatile_cache;
    SimWorld world(1, options);
    Host& host = world.add_host("a", "10.0.0.1").host();
    const auto disk = host.disks.open("/dev/a", {OpenOptions::Mode::create, 1 << 20}).value();
    CHECK(disk->traits().volatile_cache == volatile_cache);
    CHECK(disk->traits().wants_discards);
    for (const Durable durable : {Durable::no, Durable::yes})
      check_gathered(host, *disk, gather_pieces_max, durable,
                     [&world](const auto& predicate) { return world.run_until(predicate, 60s); });
  }
}

TEST_CASE("a durable write survives a loss of power, and makes nothing else durable") {
  const Buffer cached = pattern(8192, 1), durable = pattern(4096, 2), seen = Buffer::zeroed(4096);
  int lost_beside = 0, lost_below = 0;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    SimWorld world(seed);
    SimHost& node = world.add_host("a", "10.0.0.1");
    REQUIRE(world.disks().add("/dev/a", 1 << 20).ok());
    const auto disk = node.host().disks.open("/dev/a", {}).value();
    const auto write = [&](uint64_t page, Bytes bytes, Durable how) {
      bool done = false;
      disk->write_gathered(page * 4096, {&bytes, 1}, how,
                           [&done](const Status& status) { done = status.ok(); });
      REQUIRE(world.run_until([&] { return done; }, 60s));
    };
    const auto holds = [&](uint64_t page, Bytes bytes) {
      world.disks().peek("/dev/a", page * 4096, seen.mutable_bytes());
      return same(seen.bytes(), bytes.first(4096));
    };
    write(0, cached.bytes(), Durable::no);
    write(4, cached.bytes(), Durable::no);
    write(2, durable.bytes(), Durable::yes);
    write(5, durable.bytes(), Durable::yes);  // over half of a write that is in the cache
    node.kill(SimHost::Death::power);
    CHECK(holds(2, durable.bytes()));
    CHECK(holds(5, durable.bytes()));
    lost_beside += holds(0, cached.bytes()) ? 0 : 1;
    lost_below += holds(4, cached.bytes()) ? 0 : 1;
  }
  CHECK(lost_beside > 10);
  CHECK(lost_below > 10);
}

}  // namespace sp::io::test
