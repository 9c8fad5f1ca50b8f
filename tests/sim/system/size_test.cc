// A system with many names. Each member has one node, with a real beacon, server and management
// service. SP_TEST_MEMBERS and SP_TEST_ROWS (of each member) give the size.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

constexpr size_t commands_open_max = 128, cut_volumes_max = 256;

void agree(SystemRig& rig, size_t i, const std::vector<map::Command>& commands) {
  size_t open = 0;
  for (const map::Command& command : commands) {
    ++open;
    rig.active_service(i)->service->member().command(
        command, [&open](const Result<uint64_t>& index) {
          CHECK_MESSAGE(index.ok(), (index.ok() ? "" : index.error().message()));
          --open;
        });
    REQUIRE(rig.world().run_until([&] { return open < commands_open_max; }, 60s));
  }
  REQUIRE(rig.world().run_until([&] { return open == 0 && rig.map(i).cuts.empty(); }, 60s));
}

std::string idle_name(size_t member, uint64_t number) {
  return fmt::format("m{}-v{}", member, number);
}

// Half of the rows are volumes, and each has a snapshot.
void fill(SystemRig& rig, size_t i, uint64_t volumes) {
  std::vector<map::Command> commands;
  commands.reserve(volumes);
  for (uint64_t number = 0; number < volumes; ++number)
    commands.emplace_back(map::CreateVolume{idle_name(i, number), 1u << 20, "work"});
  agree(rig, i, commands);
  std::vector<map::OpenCut> cuts;
  for (const auto& [id, row] : rig.map(i).volumes) {
    if (cuts.empty() || cuts.back().items.size() == cut_volumes_max) cuts.emplace_back();
    cuts.back().items.push_back({id, row.name + "@s"});
  }
  agree(rig, i, {cuts.begin(), cuts.end()});
}

TEST_CASE("a large system finds each name, also while a member is down, and moves a volume") {
  const size_t members = count_asked("SP_TEST_MEMBERS", 5);
  const uint64_t volumes = count_asked("SP_TEST_ROWS", 2000) / 2;
  ClusterSetup setup = SystemRig::setup_of(1);
  setup.disk_bytes = uint64_t{16} << 30;  // for the copies of the state
  setup.disk_slots = 8192;
  setup.snapshot_bytes = 128u << 20;
  SystemRig rig(1, members, setup);
  const io::Instant begun = rig.world().now();
  for (size_t i = 0; i < members; ++i) fill(rig, i, volumes);
  const auto entries = [&] {
    size_t sum = 0;
    for (size_t i = 0; i < members; ++i) sum += rig.map(i).directory.size();
    return sum;
  };
  const uint64_t names = members * volumes * 2;
  rig.until([&] { return entries() == names * map::registrars_max; });
  MESSAGE(fmt::format("{} names of {} members are listed after {} simulated seconds", names,
                      members, (rig.world().now() - begun) / 1s));

  io::SeededRandom draws(1);
  const auto look_up = [&](size_t askers) {
    const size_t owner = draws.below(members);
    const std::string name = idle_name(owner, draws.below(volumes));
    return std::pair(owner, rig.get(draws.below(askers), "MultiCluster/Volume/" + name));
  };
  for (int i = 0; i < 500; ++i) SystemRig::ok(look_up(members).second);

  const auto disk = rig.use(0, rig.create(1, "disk"));
  SystemRig::ok(rig.move(0, disk.id, 2));
  rig.until([&] { return rig.map(1).departures.empty(); });
  REQUIRE(rig.row_in(2, disk.id) != nullptr);
  rig.verify(disk);

  const size_t down = members - 1;
  rig.end_member(down);
  for (int i = 0; i < 200; ++i) {
    const auto [owner, answer] = look_up(down);
    CHECK_EQ(answer.error, owner == down ? "clusterUnreachable" : "");
  }
}

}  // namespace
}  // namespace sp::sim
