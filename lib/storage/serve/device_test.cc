#include "storage/serve/device_test.h"

#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::serve {

namespace {

constexpr uint32_t pages = 64;
constexpr uint32_t forgiven = pages / 8;

struct DeviceTest : std::enable_shared_from_this<DeviceTest> {
  Context& context;
  std::shared_ptr<LocalDisk> disk;
  DiskLimits limits;
  Callback<void(Status)> done;
  Buffer page = Buffer::allocate(::sp::limits::block_bytes);
  uint32_t read = 0, failed = 0, slow = 0;
  io::Instant begun;
  std::string why;

  DeviceTest(Context& context_, LocalDisk& disk_)
      : context(context_), disk(disk_.shared_from_this()) {}

  // One page in each of as many equal parts, each time another one: no cache has them all.
  void next() {
    if (read == pages || failed > forgiven || slow > forgiven) return write();
    io::Disk& device = disk->store->device();
    const uint64_t part = device.size_bytes() / page.size() / pages;
    const uint64_t at = read++ * part + (part == 0 ? 0 : context.host.random.below(part));
    begun = context.now();
    device.read(at * page.size(), page.mutable_bytes(),
                [self = shared_from_this()](const Status& status) {
                  if (!status.ok()) {
                    ++self->failed;
                    self->why = status.error().message();
                  }
                  if (self->context.now() - self->begun >= self->limits.latency) ++self->slow;
                  self->next();
                });
  }

  void write() {
    // After an unplug, this handle stays dead even if the drive returns. With a failed store, the
    // next test opens the device again.
    if (failed == read && !SP_PLANTED_BUG(serve_tests_through_dead_handle))
      disk->store->fail(Error(Code::io, why));
    if (failed > forgiven) return end(Error(Code::io, "most of it cannot be read: " + why));
    if (slow > forgiven)
      return end(
          Error(Code::timed_out,
                "many reads take longer than " +
                    format_duration(std::chrono::ceil<std::chrono::milliseconds>(limits.latency))));
    begun = context.now();
    disk->keeper->try_disk([self = shared_from_this()](const Status& status) {
      // A sparse file without room says nothing of the device.
      if (!status.ok() && status.error().code() != Code::no_space)
        return self->end(Error(Code::io, status.error().message()));
      if (self->context.now() - self->begun >= self->limits.silence)
        return self->end(Error(Code::timed_out, "a write took longer than any may"));
      self->end({});
    });
  }

  void end(Status status) { done.call_once(std::move(status)); }
};

}  // namespace

void test_device(Context& context, LocalDisk& disk, const DiskLimits& limits,
                 Callback<void(Status)> done) {
  auto test = std::make_shared<DeviceTest>(context, disk);
  test->limits = limits;
  test->done = std::move(done);
  test->next();
}

}  // namespace sp::serve
