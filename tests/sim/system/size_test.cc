// A system with many names, and one with many nodes. All beacons and management services are real.
// SP_TEST_MEMBERS gives the size, with SP_TEST_ROWS or SP_TEST_NODES (of each member).
#include <sys/resource.h>

#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

constexpr size_t commands_open_max = 128, cut_volumes_max = 256;
constexpr size_t members_with_storage = 3;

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

// A server holds a copy of the map, and its disk holds another. Lookups need neither.
void remove_storage(SystemRig& rig, size_t i) {
  Cluster::Node& node = rig.member(i).node(1);
  rig.member(i).end_server(node, SystemRig::Death::process);
  for (const std::string& path : node.server->paths) rig.world().disks().remove(path);
}

void note_cost(SystemRig& rig, const std::string& what) {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  fmt::print("{}: after {} simulated s and {} s of CPU, with {} MiB at most\n", what,
             rig.world().now().ns / 1'000'000'000, usage.ru_utime.tv_sec + usage.ru_stime.tv_sec,
             usage.ru_maxrss >> 10);
  std::fflush(stdout);
}

void move_in_use(SystemRig& rig) {
  const auto disk = rig.use(0, rig.create(1, "disk"));
  SystemRig::ok(rig.move(0, disk.id, 2));
  rig.until([&] { return rig.map(1).departures.empty(); });
  REQUIRE(rig.row_in(2, disk.id) != nullptr);
  rig.verify(disk);
}

TEST_CASE("a large system finds each name, also while a member is down, and moves a volume") {
  const size_t members = count_asked("SP_TEST_MEMBERS", 5);
  const uint64_t volumes = count_asked("SP_TEST_ROWS", 2000) / 2;
  ClusterSetup setup = SystemRig::setup_of(1);
  setup.disk_bytes = uint64_t{16} << 30;  // for the copies of the state
  setup.disk_slots = 8192;
  setup.snapshot_bytes = 128u << 20;
  SystemRig rig(1, members, setup);
  for (size_t i = 0; i < members; ++i) {
    fill(rig, i, volumes);
    if (i >= members_with_storage) remove_storage(rig, i);
    if (i % 8 == 7) note_cost(rig, fmt::format("{} members are filled", i + 1));
  }
  const auto entries = [&] {
    size_t sum = 0;
    for (size_t i = 0; i < members; ++i) sum += rig.map(i).directory.size();
    return sum;
  };
  const uint64_t names = members * volumes * 2;
  rig.until([&] { return entries() == names * map::registrars_max; });
  note_cost(rig, fmt::format("{} names of {} members are listed", names, members));

  io::SeededRandom draws(1);
  const auto look_up = [&](size_t askers) {
    const size_t owner = draws.below(members);
    const std::string name = idle_name(owner, draws.below(volumes));
    return std::pair(owner, rig.get(draws.below(askers), "MultiCluster/Volume/" + name));
  };
  for (int i = 0; i < 500; ++i) SystemRig::ok(look_up(members).second);

  move_in_use(rig);

  const size_t down = members - 1;
  rig.end_member(down);
  for (int i = 0; i < 200; ++i) {
    const auto [owner, answer] = look_up(down);
    CHECK_EQ(answer.error, owner == down ? "clusterUnreachable" : "");
  }
  note_cost(rig, "done");
}

// Only three nodes of each member have keys, since TLS between all beacons would not fit into
// memory. Such members refuse guests and moves.
TEST_CASE("a system of many nodes shows them all, and goes on without the leader of a member") {
  const size_t members = count_asked("SP_TEST_MEMBERS", 3);
  const auto nodes = static_cast<uint32_t>(count_asked("SP_TEST_NODES", 9));
  ClusterSetup setup = SystemRig::setup_of(3);
  setup.clients_on_storage = false;
  setup.client_nodes = nodes - setup.storage_nodes;
  SystemRig rig(2, members, setup);
  const auto nodes_up = [&rig] {
    const api::Value system = SystemRig::ok(rig.get(0, "SpSystem"));
    int64_t up = 0;
    for (const api::Value& member : system["members"].elements())
      up += member["summary"]["nodes"]["up"].integer_or_zero();
    return static_cast<size_t>(up);
  };
  rig.until([&] { return nodes_up() == members * nodes; });
  note_cost(rig, fmt::format("{} nodes of {} members are up", members * nodes, members));
  rig.create(2, "disk");
  rig.member(2).end_node(*rig.member(2).leader(), SystemRig::Death::power);
  rig.until([&] { return nodes_up() == members * nodes - 1; });
  for (size_t i = 0; i < members; i += 8) SystemRig::ok(rig.get(i, "MultiCluster/Volume/disk"));
  note_cost(rig, "done");
}

}  // namespace
}  // namespace sp::sim
