// What a server does only when the copy of the agreed state on its disk has the change that allows
// it. A state that is rebuilt from the disks then fits their data.
#include <functional>

#include "layer_rig.h"

namespace sp::sim {

namespace {

struct StateCopyRig : LayerRig {
  void write_blocks(uint64_t first, uint64_t end) {
    for (uint64_t block = first; block < end; ++block) REQUIRE(write(block, ++last_stamp).ok());
  }

  uint64_t state_index_of_primary() {
    const DiskId primary = control.map().sets.begin()->second.acting.front();
    for (ServerProcess& process : servers) {
      const member::Report report = process.server->make_report();
      for (const wire::DiskNews& news : report.news.disks)
        if (news.disk == primary) return news.state_index;
    }
    return 0;
  }

  // Another ghost appears first, so that the change meets each phase of the periodic work.
  void check_state_comes_first(VolumeId layer, io::Duration phase,
                               const std::function<void()>& change) {
    world.run_for(seconds(5));
    agree(map::DeleteVolume{take(clients[1].volume_id, "other")});
    world.run_for(phase);
    const size_t before = held(layer);
    change();
    const uint64_t changed = control.map().index;
    REQUIRE(world.run_until([&] { return held(layer) != before; }, seconds(10)));
    CHECK_GE(state_index_of_primary(), changed);
  }
};

void in_each_phase(const std::function<void(StateCopyRig&, io::Duration)>& scenario) {
  for (int phase_ms = 0; phase_ms < 2000; phase_ms += 250) {
    CAPTURE(phase_ms);
    StateCopyRig rig;
    rig.write_blocks(0, 8);
    scenario(rig, milliseconds(phase_ms));
  }
}

}  // namespace

TEST_CASE("a deleted layer is removed only when the disk has the state without it") {
  in_each_phase([](StateCopyRig& rig, io::Duration phase) {
    rig.end_client(rig.clients[0], Death::process);
    rig.control.detach(rig.source, rig.clients[0].id);
    rig.check_state_comes_first(rig.source, phase,
                                [&rig] { rig.agree(map::DeleteVolume{rig.source}); });
  });
}

TEST_CASE("a deleted snapshot is swept only when the disk has the state without it") {
  in_each_phase([](StateCopyRig& rig, io::Duration phase) {
    const VolumeId snapshot = rig.take(rig.source, "snapshot");
    rig.write_blocks(0, 4);
    rig.check_state_comes_first(rig.source, phase, [&] { rig.agree(map::DeleteVolume{snapshot}); });
  });
}

TEST_CASE("a deleted snapshot gets merged blocks only when the disk has the state without it") {
  in_each_phase([](StateCopyRig& rig, io::Duration phase) {
    const VolumeId lower = rig.take(rig.source, "lower");
    rig.write_blocks(8, 12);
    rig.agree(map::DeleteVolume{rig.take(rig.source, "upper")});
    rig.check_state_comes_first(rig.source, phase, [&] { rig.agree(map::DeleteVolume{lower}); });
  });
}

TEST_CASE("a volume is trimmed only when the disk has the state with its new size") {
  in_each_phase([](StateCopyRig& rig, io::Duration phase) {
    map::UpdateVolume shrink;
    shrink.volume = rig.source;
    shrink.size_bytes = 4 * limits::block_bytes;
    shrink.shrink_ok = true;
    rig.check_state_comes_first(rig.source, phase, [&] { rig.agree(shrink); });
  });
}

TEST_CASE("a new attachment writes only when the disk has the state that fences the old one") {
  StateCopyRig rig;
  rig.write_blocks(0, 1);
  for (int round = 0; round < 3; ++round) {
    const uint64_t before = rig.control.map().index;
    rig.give(0, rig.source);
    rig.write_blocks(0, 1);
    CHECK_GT(rig.state_index_of_primary(), before);
  }
}

TEST_CASE("an epoch is activated only when the primary's disk has the state with that epoch") {
  in_each_phase([](StateCopyRig& rig, io::Duration phase) {
    rig.world.run_for(seconds(2));
    rig.take(rig.clients[1].volume_id, "other");  // the pause between two copies begins
    rig.world.run_for(phase);
    const map::DiskSet before = rig.control.map().sets.begin()->second;
    rig.agree(map::SetEvict{before.id, before.epoch, before.acting.back()});
    const uint64_t begun = rig.control.map().index;
    REQUIRE_GT(rig.control.map().sets.at(before.id).epoch, before.epoch);
    REQUIRE(rig.world.run_until([&] { return rig.control.map().sets.at(before.id).activated; },
                                seconds(10)));
    CHECK_GE(rig.state_index_of_primary(), begun);
  });
}

TEST_CASE("a write that waits for the state on its disk says so") {
  StateCopyRig rig;
  rig.write_blocks(0, 1);
  rig.world.run_for(seconds(2));
  for (const ServerProcess& process : rig.servers)
    for (const std::string& path : process.paths) rig.world.disks().stall(path, seconds(2));
  rig.give(0, rig.source);
  std::string reasons;
  for (int ms = 100; ms < 2000; ms += 100)
    rig.world.at(milliseconds(ms), [&] {
      for (const ServerProcess& process : rig.servers)
        for (const auto& set : process.server->make_report().sets) reasons += set.waits_for;
    });
  rig.write_blocks(0, 1);
  rig.world.run_for(seconds(2));
  CHECK_MESSAGE(reasons.find("agreed state is being written") != std::string::npos, reasons);
}

TEST_CASE("a frozen volume is read only when the disk has the state with the freeze") {
  in_each_phase([](StateCopyRig& rig, io::Duration phase) {
    rig.world.run_for(phase);
    rig.end_client(rig.clients[0], Death::process);
    rig.control.detach(rig.source, rig.clients[0].id);
    rig.freeze(rig.source);
    const uint64_t frozen = rig.control.map().index;
    rig.give(0, rig.source);
    CHECK_NE(rig.look(0, 0).second, 0);
    CHECK_GE(rig.state_index_of_primary(), frozen);
  });
}

TEST_CASE("a discard of nothing is answered only when the disk has the state of the volume") {
  StateCopyRig rig;
  rig.write_blocks(0, 1);
  for (const char* name : {"first", "second", "third"}) {
    rig.take(rig.source, name);
    const uint64_t taken = rig.control.map().index;
    REQUIRE(rig.world.run_until([&] { return rig.servers[0].member->map().index >= taken; },
                                seconds(10)));
    rig.discard(0, 100, 1);
    CHECK_GE(rig.state_index_of_primary(), taken);
  }
}

}  // namespace sp::sim
