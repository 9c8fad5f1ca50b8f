// Fuzz target of the rings. The input is a list of steps of four bytes: the guest makes a valid
// request, or changes a byte of its rings, also in the middle of the back end's work; the back end
// runs, polls or restarts. Whatever happens, the queue must be able to stop at the end.
#include <cstdlib>

#include "access/attach/shared_device.h"
#include "access/client/memory_device.h"
#include "access/vhost/disk.h"
#include "access/vhost/guest_disk.h"
#include "platform/io/sim/world.h"

namespace {

using namespace sp;
using namespace sp::vhost;
using namespace std::chrono_literals;

constexpr uint64_t device_bytes = 1 << 20;
constexpr GuestShape shape{8, 4096};

struct Stage {
  explicit Stage(uint64_t the_features) : features(the_features) {
    // The second region is an allocation of its own, so that a sanitizer sees an overrun.
    memory.set_regions({{0, bytes}, {bytes.size(), upper}});
    memory.set_log(log);
    format_marks(marks, {});
    restart();
  }

  void restart() {
    disk =
        std::make_unique<Disk>(host.reactor, memory, marks, DiskOptions{.device = &device},
                               Disk::Events{[](uint32_t) {}, [] {}, [](uint32_t, const char*) {}});
    disk->start(0, layout, features);
  }

  // One of the first 256 bytes of a page. The rings and the headers of requests are there.
  std::byte& place(uint8_t page, uint8_t offset) { return bytes[page % 4 * size_t{4096} + offset]; }

  void step(uint8_t what, uint8_t a, uint8_t b, uint8_t c) {
    const uint64_t offset = a * uint64_t{512}, size = (1 + b % 8) * uint64_t{512};
    const auto ignore = [](const Status&) {};
    switch (what % 12) {
      case 0: return guest.read(offset, MutableBytes(data).first(size), ignore);
      case 1: return guest.write(offset, Bytes(data).first(size), ignore);
      case 2: return guest.discard(offset, size * c, ignore);
      case 3: return guest.write_zeroes(offset, size * c, ignore);
      case 4: place(a, b) = std::byte{c}; return;
      case 5:
        memory.after_access = [at = &place(a, b), c, left = a / 4]() mutable {
          if (left-- == 0) *at = std::byte{c};
        };
        return;
      case 6: marks[b] = std::byte{c}; return;
      case 7:
        std::as_writable_bytes(std::span(&layout, 1))[b % sizeof layout] = std::byte{c};
        return;
      case 8: return restart();
      case 9: disk->set_polled(a % 2 != 0); return disk->poll();
      case 10: (void)guest.interrupt(); return;
      default: disk->kick(0); world.run_for(1ms);
    }
  }

  io::SimWorld world{1};
  io::Host& host = world.add_host("hypervisor", "10.0.0.1").host();
  const uint64_t features;
  RingLayout layout = shape.layout();
  std::vector<std::byte> bytes{shape.memory_bytes()}, marks{marks_bytes(1)};
  std::vector<std::byte> upper{size_t{4096}}, data{size_t{4096}}, log{size_t{1}};
  GuestMemory memory;
  attach::SharedDevice device{std::make_unique<client::MemoryDevice>(host, device_bytes)};
  std::unique_ptr<Disk> disk;
  GuestDisk guest{host.reactor, bytes, shape, features, device_bytes, [] {}};
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1 || size > 1024) return 0;
  Stage stage(data[0] % 2 != 0 ? feature::event_index : 0);
  for (size_t at = 1; at + 4 <= size; at += 4)
    stage.step(data[at], data[at + 1], data[at + 2], data[at + 3]);
  if (stage.disk->stop(0)) return 0;
  stage.world.run_for(10s);
  if (!stage.disk->stop(0)) std::abort();
  return 0;
}
