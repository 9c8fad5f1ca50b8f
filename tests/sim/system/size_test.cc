// A system with many names, and one with many nodes. All beacons and management services are real.
// SP_TEST_MEMBERS (4 or more) gives the size, with SP_TEST_ROWS or SP_TEST_NODES (of each member).
// SP_TEST_LOOKUPS and SP_TEST_MOVES give the work. Counts and simulated times are checked. CPU
// times are only printed, and lack HTTPS: tests/bench/members_bench.sh measures that.
#include "large_loads.h"
#include "sim/pools.h"
#include "sim/scale/turn_meter.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

double in_ms(io::Duration time) { return std::chrono::duration<double, std::milli>(time).count(); }

// The changes that the other members have made to their directories for this one.
uint64_t changes_for(LargeSystem& rig, size_t owner) {
  uint64_t sum = 0;
  for (size_t i = 0; i < rig.size(); ++i)
    if (i != owner) sum += rig.map(i).directory_shares.at(rig.member(owner).cluster_id).revision;
  return sum;
}

// A lookup asks three registrars and the owner, and passes the call on. A claim writes to three
// registrars, and reads them twice.
void count_requests(LargeSystem& rig) {
  uint64_t lookup = 0, claim = 0;
  for (int i = 0; i < 12; ++i) {
    const std::string name = fmt::format("new{}", i);
    const uint64_t changes = changes_for(rig, 1);
    rig.take_requests();
    rig.create(1, name);
    rig.pass(20ms);
    claim = std::max(claim, rig.take_requests() + changes_for(rig, 1) - changes);
    SystemRig::ok(rig.get(0, "MultiCluster/Volume/" + name));
    lookup = std::max(lookup, rig.take_requests());
  }
  CHECK_EQ(lookup, 5);
  CHECK_EQ(claim, 9);
  note_cost(rig, fmt::format("a lookup takes {} requests at most, and a claim {}", lookup, claim));
}

// The other members stand still, so each request that is counted comes from member 0. Its clock
// may send news during one try, but not during all.
void ask_for_status(LargeSystem& rig) {
  const auto summaries_in = [](const api::Value& status) {
    return static_cast<size_t>(std::ranges::count_if(
        status["system"]["members"].elements(),
        [](const api::Value& member) { return !member["summary"].is_null(); }));
  };
  const auto status = [&rig] { return SystemRig::ok(rig.get(0, "SpStatus")); };
  rig.until([&] {
    rig.pass(250ms);
    return summaries_in(status()) == rig.size();
  });
  for (size_t i = 1; i < rig.size(); ++i) rig.management(i).host->pause(200ms);
  TurnMeter meter(rig.world(), false);
  const io::Instant since = rig.world().now();
  constexpr int tries = 4;
  int silent_tries = 0;
  for (int i = 0; i < tries; ++i) {
    rig.net.counts.clear();
    CHECK_EQ(summaries_in(status()), rig.size());
    silent_tries += rig.net.counts.empty() ? 1 : 0;
  }
  CHECK_GT(silent_tries, 0);
  CHECK_LT(in_ms(rig.world().now() - since), 200);
  note_cost(rig, fmt::format("the status of {} members takes {:.1f} ms of CPU", rig.size(),
                             in_ms(meter.of(*rig.management(0).host).cpu) / tries));
  rig.pass(200ms);
}

void look_up(LargeSystem& rig, uint64_t count) {
  rig.take_requests();
  const Lookups lookups(rig, count);
  CHECK_EQ(lookups.found.count, count);
  CHECK_LE(lookups.requests, 8 * count);
  note_cost(rig, fmt::format("{} lookups took {} requests, and {:.0f} simulated ms at most", count,
                             lookups.requests, in_ms(lookups.found.longest)));
}

void look_up_without(LargeSystem& rig, size_t down, uint64_t count) {
  rig.end_member(down);
  const io::Instant known_to_all = rig.world().now() + io::Duration(7s);
  const Lookups first(rig, count, down);
  // Of many members, some have not asked it yet. They wait for the word of those that watch it.
  if (rig.size() > 13) rig.until([&] { return rig.world().now() >= known_to_all; });
  const Lookups later(rig, count + 1, down);
  REQUIRE_GT(first.unreachable.count, 0);
  REQUIRE_GT(later.unreachable.count, 0);
  CHECK_LT(in_ms(first.unreachable.longest), 5500);
  CHECK_LT(in_ms(std::max(first.found.longest, later.found.longest)), 100);
  CHECK_LT(in_ms(later.unreachable.longest), 100);
  note_cost(rig, fmt::format("with a member down, {} lookups succeed; {} for that member fail, in "
                             "{:.0f} simulated ms at first, and then in {:.0f}",
                             first.found.count + later.found.count,
                             first.unreachable.count + later.unreachable.count,
                             in_ms(first.unreachable.longest), in_ms(later.unreachable.longest)));
}

struct AtRest {
  double percent = 0;  // of a core
  double megabytes = 0;
};

// The memory of the service is what its end gives back.
AtRest management_at_rest(LargeSystem& rig, size_t i) {
  constexpr auto measured = 4s;
  AtRest rest;
  rig.pass(2s);
  {
    const TurnMeter meter(rig.world(), false);
    rig.pass(measured);
    rest.percent = 100 * in_ms(meter.of(*rig.management(i).host).cpu) / in_ms(measured);
  }
  const auto before = static_cast<double>(heap_bytes_in_use());
  rig.end_management(i);
  rest.megabytes = (before - static_cast<double>(heap_bytes_in_use())) / 1e6;
  rig.start_management(i);
  rig.until_active(i);
  return rest;
}

// One host writes in the member that joins, and one is a guest of another member.
void join_under_load(LargeSystem& rig, size_t i, const std::string& own, const std::string& far) {
  TimedWrites local(rig, i, own), guest(rig, 0, far);
  const TurnMeter meter(rig.world(), false);
  const io::Instant since = rig.world().now();
  const std::string card = api::to_json(SystemRig::ok(rig.get(i, "SpSystemCard")));
  const api::Value added = SystemRig::ok(rig.post(
      0, "SpSystemAdd", fmt::format(R"({{"card":{},"as":"{}"}})", card, SystemRig::name(i))));
  SystemRig::ok(rig.post(i, "SpSystemJoin",
                         fmt::format(R"({{"invitation":{}}})", api::to_json(added["invitation"]))));
  rig.until_listed(rig.size());
  const io::Duration took = rig.world().now() - since;
  const io::Duration longest = std::max(local.longest(), guest.longest());
  CHECK_LT(in_ms(took), 60'000);
  CHECK_LT(in_ms(longest), 20);
  note_cost(rig, fmt::format("a member with {} names has joined in {:.0f} simulated ms, and the "
                             "longest write took {:.1f}",
                             rig.map(i).volumes.size(), in_ms(took), in_ms(longest)));
  for (const size_t member : {i, size_t{1}}) {
    Cluster::Node& node = rig.member(member).node(1);
    for (const io::SimHost* const process :
         {rig.management(member).host, node.beacon.host, node.server->host})
      fmt::print("  {} of {}: {:.0f} ms of CPU, {:.0f} in its longest turn\n", process->name(),
                 member == i ? "the newcomer" : "another member", in_ms(meter.of(*process).cpu),
                 in_ms(meter.of(*process).longest));
  }
}

void leave_and_join(LargeSystem& rig, size_t i) {
  const std::string own = rig.create(i, "own"), far = rig.create(1, "far");
  const AtRest inside = management_at_rest(rig, i);
  SystemRig::ok(rig.post(0, "SpSystemLeave/" + SystemRig::name(i)));
  rig.until_listed(rig.size() - 1);
  const std::string lookup = "MultiCluster/Volume/" + LargeSystem::volume_name(i, 0);
  CHECK_EQ(rig.get(0, lookup).error, "objectDoesNotExist");
  note_cost(rig, "a member has left");
  const AtRest outside = management_at_rest(rig, i);
  CHECK_LT(inside.megabytes - outside.megabytes, 100);
  note_cost(rig, fmt::format("a management service at rest takes {:.2f} % of a core and {:.1f} MB "
                             "in the system, and {:.2f} % and {:.1f} MB outside",
                             inside.percent, inside.megabytes, outside.percent, outside.megabytes));
  join_under_load(rig, i, own, far);
  SystemRig::ok(rig.get(0, lookup));
}

// Each member with a server gives volumes with their snapshots to the next one.
void hand_over(LargeSystem& rig, uint64_t count) {
  constexpr size_t departures_open_max = 8;
  const size_t sources = rig.with_storage;
  REQUIRE_LE(count, sources * rig.volumes);
  const auto name_of = [sources](uint64_t n) {
    return LargeSystem::volume_name(n % sources, n / sources);
  };
  for (uint64_t n = 0; n < count; ++n) {
    rig.until([&] { return rig.map(n % sources).departures.size() < departures_open_max; });
    SystemRig::ok(rig.move(n % sources, name_of(n), (n + 1) % sources));
  }
  for (size_t i = 0; i < sources; ++i) rig.until([&] { return rig.map(i).departures.empty(); });
  for (uint64_t n = 0; n < count; ++n) {
    const api::Value row =
        SystemRig::ok(rig.get(n % (rig.size() - 1), "MultiCluster/Volume/" + name_of(n)))
            .elements()
            .at(0);
    CHECK_EQ(row["clusterName"].text_or_empty(), SystemRig::name((n + 1) % sources));
    CHECK_EQ(row["parentName"].text_or_empty(), name_of(n) + "@s");
    CHECK_EQ(rig.get(n % sources, "Volume/" + name_of(n)).error, "objectDoesNotExist");
  }
  note_cost(rig, fmt::format("{} volumes are handed over", count));
}

void move_in_use(SystemRig& rig) {
  const auto disk = rig.use(0, rig.create(1, "disk"));
  SystemRig::ok(rig.move(0, disk.id, 2));
  rig.until([&] { return rig.map(1).departures.empty(); });
  REQUIRE(rig.row_in(2, disk.id) != nullptr);
  rig.verify(disk);
}

TEST_CASE("a large system finds each name, changes its members, and moves volumes") {
  const uint64_t lookups = count_asked("SP_TEST_LOOKUPS", 500);
  LargeSystem rig(count_asked("SP_TEST_MEMBERS", 5), count_asked("SP_TEST_ROWS", 1000));
  note_cost(rig,
            fmt::format("{} names of {} members are listed", rig.rows_of_members(), rig.size()));
  ask_for_status(rig);
  count_requests(rig);
  look_up(rig, lookups);
  leave_and_join(rig, 2);
  look_up_without(rig, rig.size() - 1, std::max<uint64_t>(lookups / 20, 20 * rig.size()));
  move_in_use(rig);
  hand_over(rig, count_asked("SP_TEST_MOVES", 6));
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
