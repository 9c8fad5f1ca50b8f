// Exports over memory in one group, as a target service would show them. Also for the fuzz target.
#pragma once
#include <chrono>

#include "access/client/memory_device.h"
#include "access/scsi/unit.h"
#include "access/target/exported_device.h"
#include "platform/io/sim/world.h"

namespace sp::scsi::test {

// Volumes 1 and 2 are served here, 3 elsewhere, 4 here but to nobody.
struct Shelf {
  explicit Shelf(uint64_t size_bytes = 32 << 20)
      : world(1), host(world.add_host("target", "10.0.0.1").host()) {
    target::Group& group = view.groups["group"];
    group.portals = {{.network = 1}, {.network = 1}, {.network = 7}};
    for (VolumeId volume = 1; volume <= 4; ++volume) {
      auto made = std::make_unique<client::MemoryDevice>(host, size_bytes);
      memory[volume] = made.get();
      target::Exported& one = group.exports[volume];
      one = {volume, volume, "iqn.2026-01.test:disk", target::uuid_of(0x0123456789abcdef, volume),
             size_bytes};
      if (volume != 4) one.hosts = {"iqn.a", "iqn.b"};
      one.device = target::ExportedDevice::make(host, std::move(made));
    }
    elsewhere = std::make_unique<target::Access>(std::move(exported(3).device), "elsewhere");
    view.read_elsewhere = [this](VolumeId volume, const std::string&, uint64_t offset,
                                 uint32_t size, target::Access::Done done) {
      SP_ASSERT(volume == 3);
      elsewhere->read(offset, size, std::move(done));
    };
  }
  target::Exported& exported(VolumeId volume) { return view.groups["group"].exports[volume]; }
  static Nexus nexus(const std::string& name, VolumeId volume) {
    return {"group", volume, name, {"10.0.0.2", 4000}, name + ",i,0x00023d000001,7", 7};
  }
  void settle() { world.run_for(std::chrono::milliseconds(10)); }

  io::SimWorld world;
  io::Host& host;
  std::array<client::MemoryDevice*, 5> memory{};  // by volume
  target::View view;
  std::unique_ptr<target::Access> elsewhere;
};

}  // namespace sp::scsi::test
