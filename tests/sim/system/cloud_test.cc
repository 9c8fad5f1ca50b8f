// A cloud works on members of one node, while their services die and their links fail. Such a run
// is cheap, so many seeds can search the races between calls and moves. chaos_test.cc has the
// variables.
#include "member_rebuild.h"
#include "roaming_machine.h"
#include "scratch_volumes.h"

namespace sp::sim {
namespace {

void disturb_small_member(SystemRig& rig, io::SeededRandom& draws) {
  using Death = SystemRig::Death;
  const size_t i = draws.below(rig.size());
  Cluster& cluster = rig.member(i);
  Cluster::Node& node = cluster.node(1);
  Management::Process& management = cluster.management.processes().front();
  const auto hang = std::chrono::milliseconds(draws.below(uint64_t{50} << draws.below(8)));
  switch (draws.below(8)) {
    case 0: rig.end_member(i); break;
    case 1: cluster.end_beacon(node, Death::process); break;
    case 2: cluster.end_server(node, Death::process); break;
    case 3: cluster.management.end(management, Death::process); break;
    case 4: management.host->pause(hang); break;
    case 5: node.server->host->pause(hang); break;
    case 6: node.beacon.host->pause(hang); break;
    default: rig.world().net().partition({node.ip});
  }
  rig.pass(hang);
  rig.world().net().heal();
  rig.start_member(i);
  cluster.tend();
}

// The source of a move is rebuilt near the hand-over. The cloud rests before, because a rebuild may
// lose the changes of the last second.
void rebuild_source(SystemRig& rig, const std::string& id, io::SeededRandom& draws) {
  rig.until_at_rest();
  rig.pass(state_on_disks_within);
  size_t source = 0;
  while (rig.row_in(source, id) == nullptr) ++source;
  rig.move(source, id, (source + 1 + draws.below(rig.size() - 1)) % rig.size());
  rig.within(std::chrono::seconds(5), [&] {
    return rig.is_in_phase(source, map::DeparturePhase::held) ||
           rig.is_in_phase(source, map::DeparturePhase::handed_over);
  });
  rig.pass(std::chrono::milliseconds(draws.below(uint64_t{8} << draws.below(7))));
  rig.end_member(source);
  rig.net.lost_steps = {"move"};  // so that the doubt lasts
  REQUIRE_EQ(rebuild_stopped(rig.member(source), draws.number() | 1), "");
}

void run_cloud(uint64_t seed, Tally& tally) {
  io::SeededRandom draws(seed);
  ClusterSetup setup = SystemRig::setup_of(1);
  setup.keep_deleted = std::chrono::hours(draws.below(2));
  Refusals refusals;
  SystemRig rig(seed, 2 + draws.below(4), refusals.listening(setup));
  RoamingMachine machine(rig, rig.hosts, seed, tally);
  ScratchVolumes scratch(rig, seed, tally);
  rig.each_turn["refusals"] = [&] { REQUIRE_EQ(refusals.first(), ""); };
  rig.net.is_lossy = draws.below(3) == 0;
  rig.world().set_buggify(draws.below(3) == 0);
  for (int round = 0; round < 12; ++round) {
    if (round % 4 == 1 && seed % 2 == 0) {
      machine.script().suspend();
      scratch.script().suspend();
      rebuild_source(rig, machine.id, draws);
      ++tally["sources rebuilt"];
      machine.script().resume();
      scratch.script().resume();
    }
    rig.pass(std::chrono::milliseconds(draws.below(5000)));
    rig.net.lost_steps.clear();
    const auto phase =
        draws.below(2) == 0 ? map::DeparturePhase::held : map::DeparturePhase::handed_over;
    rig.within(std::chrono::seconds(2), [&] { return rig.is_any_in_phase(phase); });
    rig.pass(std::chrono::milliseconds(draws.below(20)));
    disturb_small_member(rig, draws);
  }
  rig.net.is_lossy = false;
  rig.world().set_buggify(false);
  scratch.script().suspend();
  machine.finish();
  rig.until_at_rest();
  // A member that has just started counts as unreachable, and nothing is missing meanwhile.
  for (size_t i = 0; i < rig.size(); ++i)
    rig.until([&] { return rig.get(i, "MultiCluster/VolumesList").ok(); });
  scratch.verify();
  for (size_t i = 0; i < rig.size(); ++i) CHECK(rig.map(i).shadows.empty());
}

TEST_CASE("a cloud fails over, migrates, renames and deletes volumes while they move") {
  Tally tally = run_seeds(3, run_cloud);
  CHECK_GT(tally["failovers of a virtual machine"], 0);
  CHECK_GT(tally["scratch volumes deleted"], 0);
}

}  // namespace
}  // namespace sp::sim
