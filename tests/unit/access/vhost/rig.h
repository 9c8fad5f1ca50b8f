// A guest, its memory and a back end over a device in memory, in a simulated world.
#pragma once
#include <doctest/doctest.h>

#include <algorithm>
#include <cstring>

#include "access/client/memory_device.h"
#include "access/vhost/disk.h"
#include "access/vhost/guest_disk.h"
#include "platform/io/sim/world.h"

namespace sp::vhost::test {

using namespace std::chrono_literals;

constexpr Tenure first_tenure{7, 1};
constexpr uint64_t device_bytes = 64u << 20;

struct Rig {
  explicit Rig(GuestShape the_shape = {4, 8192}, uint64_t the_features = feature::event_index)
      : shape(the_shape), features(the_features) {
    memory.set_regions({{0, bytes}});
    format_marks(marks, first_tenure);
  }

  void start(const Tenure& tenure = first_tenure) {
    Disk::Events events;
    events.interrupt = [this](uint32_t) { ++interrupts; };
    events.drained = [this] { ++drains; };
    events.failed = [this](uint32_t, const char* why) { fault = why; };
    disk = std::make_unique<Disk>(host.reactor, memory, marks,
                                  DiskOptions{&device, tenure, "the-serial"}, std::move(events));
    disk->start(0, layout, features);
  }
  void run_back_end() { world.run_for(10ms); }
  // The guest looks at its ring only after an interrupt.
  void run() {
    for (run_back_end(); std::exchange(interrupts, 0) > 0; run_back_end())
      REQUIRE(guest.interrupt().ok());
  }
  client::BlockDevice::Done count() {
    return [this](const Status& status) { ++(status.ok() ? succeeded : failed); };
  }
  std::vector<std::byte> stored(uint64_t offset, size_t size) {
    std::vector<std::byte> content(size);
    device.read(offset, content, [](const Status& status) { CHECK(status.ok()); });
    run_back_end();
    return content;
  }
  template <class T>
  void put(uint64_t address, const T& value) {
    std::memcpy(&bytes.at(address), &value, sizeof value);
  }
  template <class T>
  T get(uint64_t address) const {
    return load<T>(Bytes(bytes).subspan(address));
  }

  io::SimWorld world{1};
  io::Host& host = world.add_host("hypervisor", "10.0.0.1").host();
  const GuestShape shape;
  const RingLayout layout = shape.layout();
  const uint64_t features;
  std::vector<std::byte> bytes{shape.memory_bytes()}, marks{marks_bytes(1)};
  GuestMemory memory;
  client::MemoryDevice device{host, device_bytes};
  std::unique_ptr<Disk> disk;
  GuestDisk guest{host.reactor, bytes, shape, features, device_bytes, [this] {
                    ++kicks;
                    if (disk && disk->runs(0)) disk->kick(0);
                  }};
  size_t interrupts = 0, kicks = 0, drains = 0, succeeded = 0, failed = 0;
  std::string fault;
};

inline std::vector<std::byte> filled(size_t size, uint64_t value) {
  return std::vector<std::byte>(size, static_cast<std::byte>(value));
}

}  // namespace sp::vhost::test
