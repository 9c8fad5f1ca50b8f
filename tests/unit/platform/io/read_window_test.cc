#include <doctest/doctest.h>

#include "platform/base/buffer.h"
#include "platform/io/counted_disk.h"
#include "platform/io/sim/world.h"

namespace sp::io {
namespace {

// The conversion of a disk to encryption waits for all earlier requests by DiskCounts::oldest.
TEST_CASE("a held read counts as in flight since it was asked for, and metadata passes it") {
  SimWorld world(1, {});
  Host& host = world.add_host("server", "10.0.0.1").host();
  REQUIRE(world.disks().add("/disk", 1U << 20).ok());
  world.disks().set_options("/disk", {.command_time = std::chrono::milliseconds(10)});
  const auto counts = std::make_shared<DiskCounts>();
  counts->windowed_from = 4096;
  std::vector<Buffer> pages;
  const auto disk = count(host.disks.open("/disk", {}).value(), counts, &host.clock);
  const Instant asked = host.clock.now();
  size_t ended = 0, ended_before_metadata = 0;
  const auto page = [&pages] { return pages.emplace_back(Buffer::allocate(4096)).mutable_bytes(); };
  for (int i = 0; i < 200; ++i) disk->read(4096, page(), [&](const Status&) { ++ended; });
  disk->read(0, page(), [&](const Status&) { ended_before_metadata = ended; });
  REQUIRE(world.run_until([&] { return ended == 199; }, std::chrono::seconds(3)));
  CHECK_EQ(ended_before_metadata, 32);
  CHECK_EQ(counts->in_flight, 1);
  CHECK(counts->oldest == asked);
  CHECK(counts->moved == host.clock.now());
}

}  // namespace
}  // namespace sp::io
