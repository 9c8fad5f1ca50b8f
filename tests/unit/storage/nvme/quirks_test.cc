// Workarounds for particular drives and kernels. Each model also runs under an unknown PCI id,
// which shows that the workaround is needed.
#include <sys/mman.h>

#include "storage/nvme/pci_linux.h"
#include "unit/storage/nvme/rig.h"

namespace sp::nvme::test {
namespace {

TEST_CASE("neither the service nor a server reads the status of a PM1725 early in a reset") {
  for (const uint32_t id : {0x144d'a821u, 0u}) {
    for (const bool service_dies : {false, true}) {
      Rig rig({.volatile_cache = false, .pci_id = id, .rest_time = 2300ms});
      const Server& server = rig.open(1);
      rig.controller->turn_fatal();
      const Outcome outcome = server.write(0, 1);
      REQUIRE(rig.world.run_until([&] { return !rig.controller->is_enabled(); }, 2s));
      if (service_dies) {
        rig.kill_service();
        rig.start_service();
      }
      rig.world.run_for(10s);
      CHECK((outcome->has_value() && outcome->value().ok()) == (id != 0));
    }
  }
}

TEST_CASE("a command ends at the stripe that a P4500 names in its vendor byte") {
  const auto commands_across = [](uint32_t id, uint8_t exponent, uint64_t offset) {
    Rig rig({.pci_id = id, .stripe_exponent = exponent});
    const Server& server = rig.open(1);
    const uint64_t before = rig.controller->fetched();
    REQUIRE(rig.await(server.write(offset - 512, 1, io::Durable::no)).ok());
    return rig.controller->fetched() - before;
  };
  CHECK(commands_across(0x8086'0a54, 5, 128 << 10) == 2);
  CHECK(commands_across(0x8086'0a54, 5, 64 << 10) == 1);
  CHECK(commands_across(0x8086'0a54, 255, 128 << 10) == 1);
  CHECK(commands_across(0, 5, 128 << 10) == 1);
}

TEST_CASE("the queues of a 600p have medium priority") {
  for (const uint32_t id : {0x8086'f1a5u, 0u}) {
    Rig rig({.pci_id = id, .queue_priority = 2});
    Server& server = rig.add_server();
    REQUIRE(rig.try_open(server, "nvme:S1/1").ok());
    CHECK(rig.await(server.flush()).ok() == (id != 0));
  }
}

TEST_CASE("a kernel is judged by whether another process can end a mapping") {
  for (const int sharing : {MAP_SHARED, MAP_PRIVATE}) {
    void* const memory =
        mmap(nullptr, page_bytes, PROT_READ | PROT_WRITE, sharing | MAP_ANONYMOUS, -1, 0);
    REQUIRE(memory != MAP_FAILED);
    int64_t& mapped_bytes = *static_cast<int64_t*>(memory) = page_bytes;
    const Status status = check_foreign_unmap([&] { return std::exchange(mapped_bytes, 0); });
    CHECK(status.ok() == (sharing == MAP_SHARED));
    munmap(memory, page_bytes);
  }
  CHECK(!check_foreign_unmap([] { return -1; }).ok());
}

}  // namespace
}  // namespace sp::nvme::test
