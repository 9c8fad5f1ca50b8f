// Hosts of NVMe/TCP and iSCSI at whole clusters: moments that drawn faults seldom hit, and the
// pauses that hosts see, in virtual time.
#include <doctest/doctest.h>

#include <optional>

#include "sim/cluster/target_services.h"
#include "sim/cluster_run.h"
#include "sim/workload/target_host.h"
#include "stage.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// Three storage nodes, each with a target service, and one export.
struct ExportRig {
  using Kind = HostPath::Command::Kind;
  using Verdict = target::Verdict;
  using Reply = std::shared_ptr<std::optional<HostPath::Answer>>;
  static constexpr map::Protocol protocols[] = {map::Protocol::nvmf, map::Protocol::iscsi};

  static ClusterSetup quiet() {
    ClusterSetup setup = one_volume();
    setup.work.think_mean = 10s;
    return setup;
  }
  explicit ExportRig(map::Protocol spoken, uint32_t networks = 2)
      : protocol(spoken), cluster(1, quiet()), services(cluster, {{spoken}, 3, networks}) {
    REQUIRE_EQ(cluster.start(), "");
    REQUIRE_EQ(services.set_up(), "");
    const auto made = services.add_export(protocol, "exported");
    REQUIRE(made.ok());
    volume = *made;
  }

  bool until(const std::function<bool()>& reached, io::Duration limit) {
    for (const auto end = cluster.world.now() + limit; !reached() && cluster.world.now() < end;) {
      run(cluster, 2ms);
      services.tend();
    }
    return reached();
  }

  // To the owner alone; by NVMe to a portal that does not float.
  std::unique_ptr<HostPath> path(uint32_t host) {
    const auto all = services.paths(volume, host);
    const bool nvmf = protocol == map::Protocol::nvmf;
    auto made = (nvmf ? open_nvmf_path : open_iscsi_path)(services.host(host).host(),
                                                          all[nvmf ? owner().node - 1u : 0], [] {});
    REQUIRE(until([&] { return made->state() == HostPath::State::serving; }, 5s));
    return made;
  }
  TargetServices::Process& owner() { return *services.owner_of(volume); }
  void pause_servers(io::Duration time) {
    for (auto& node : cluster.nodes)
      if (node.server) node.server->host->pause(time);
  }

  static Buffer sector(uint8_t fill) {
    Buffer buffer = Buffer::allocate(target::sector_bytes);
    std::ranges::fill(buffer.mutable_bytes(), std::byte{fill});
    return buffer;
  }
  static HostPath::Command write(uint8_t fill) {
    return {Kind::write, 0, target::sector_bytes, sector(fill)};
  }
  static HostPath::Command swap(uint8_t from, uint8_t to) {
    return {Kind::compare_and_write, 0, target::sector_bytes, sector(to), sector(from)};
  }
  static Reply begin(HostPath& by, const HostPath::Command& command, uint64_t* tag = nullptr) {
    const auto reply = std::make_shared<std::optional<HostPath::Answer>>();
    const uint64_t made =
        by.submit(command, [reply](HostPath::Answer answer) { *reply = std::move(answer); });
    if (tag != nullptr) *tag = made;
    return reply;
  }
  HostPath::Answer await(const Reply& reply) {
    REQUIRE(until([&] { return reply->has_value(); }, 10s));
    return **reply;
  }
  int content(HostPath& by) {
    const HostPath::Answer answer = await(begin(by, {Kind::read, 0, target::sector_bytes}));
    REQUIRE(answer.verdict == Verdict::done);
    return static_cast<int>(answer.data.bytes().front());
  }

  // Another host registers at the next owner. Then the earlier owner must not say that nobody is.
  void check_no_stale_report(HostPath& to_earlier) {
    const TargetServices::Process* const earlier = &owner();
    REQUIRE(until([&] { return &owner() != earlier; }, 5s));
    const auto to_next = path(1);
    const HostPath::Command add{.kind = Kind::reserve,
                                .request = {target::ReservationRequest::Action::add_key, 0, 7}};
    REQUIRE(await(begin(*to_next, add)).verdict == Verdict::done);
    if (to_earlier.state() == HostPath::State::serving)
      CHECK(await(begin(to_earlier, {Kind::keys})).verdict == Verdict::away);
    CHECK(await(begin(*to_next, {Kind::keys})).keys == std::vector<uint64_t>{7});
  }

  // How long a write takes that begins when `fault` has happened.
  io::Duration pause_after(const std::function<void()>& fault) {
    TargetHost host(services.host(0).host(), {protocol, services.paths(volume, 0)});
    run(cluster, 200ms);
    REQUIRE_NE(host.size_bytes(), 0);
    const io::Instant began = cluster.world.now();
    fault();
    run(cluster, 20ms);
    std::optional<Verdict> verdict;
    host.submit(write(1), [&](const HostPath::Answer& answer, bool) { verdict = answer.verdict; });
    REQUIRE(until([&] { return verdict.has_value(); }, 30s));
    CHECK(verdict == Verdict::done);
    CHECK_EQ(host.failure(), "");
    return cluster.world.now() - began;
  }

  map::Protocol protocol;
  Cluster cluster;
  TargetServices services;
  VolumeId volume = 0;
};

TEST_CASE("targets: a host goes on soon after a move, a killed service and a silent node") {
  for (const map::Protocol protocol : ExportRig::protocols) {
    CAPTURE(name_of(protocol));
    const io::Duration login = protocol == map::Protocol::iscsi ? 2s : 0s;
    ExportRig moved(protocol), killed(protocol);
    ExportRig silent(protocol,
                     1);  // at a portal that does not float, the keep-alive has to run out
    CHECK(moved.pause_after([&] { moved.services.move(moved.volume, 0); }) < login + 300ms);
    CHECK(killed.pause_after([&] {
      killed.services.end(killed.owner(), Cluster::Death::process);
    }) < login + 300ms);
    CHECK(silent.pause_after([&] {
      silent.cluster.end_node(silent.cluster.node(silent.owner().node), Cluster::Death::silent);
    }) < login + 3s);
  }
}

TEST_CASE("targets: a service that stood still drops the write that its host has given up") {
  for (const map::Protocol protocol : ExportRig::protocols) {
    CAPTURE(name_of(protocol));
    ExportRig rig(protocol);
    auto path = rig.path(0);
    const TargetServices::Process* const owner = &rig.owner();
    owner->host->pause(2s);
    for (auto& node : rig.cluster.nodes) node.beacon.host->pause(2100ms);
    ExportRig::begin(*path, ExportRig::write(1));
    run(rig.cluster, 1500ms);
    path.reset();
    run(rig.cluster, 3s);
    REQUIRE_EQ(&rig.owner(), owner);  // so no fence has kept it out
    CHECK_EQ(rig.content(*rig.path(1)), 0);
  }
}

TEST_CASE("targets: an abort is answered when the write is over") {
  ExportRig rig(map::Protocol::iscsi);
  const auto path = rig.path(0);
  rig.pause_servers(400ms);
  uint64_t tag = 0;
  ExportRig::begin(*path, ExportRig::write(1), &tag);
  run(rig.cluster, 50ms);
  bool over = false;
  path->abort(tag, [&](const HostPath::Answer&) { over = true; });
  run(rig.cluster, 300ms);
  CHECK_FALSE(over);
  CHECK(rig.until([&] { return over; }, 5s));
  CHECK(path->state() == HostPath::State::serving);
}

TEST_CASE("targets: what a connection has begun before its end comes before later commands") {
  for (const map::Protocol protocol : ExportRig::protocols) {
    CAPTURE(name_of(protocol));
    ExportRig rig(protocol);
    auto first = rig.path(0);
    const auto second = rig.path(1);
    rig.pause_servers(400ms);
    ExportRig::begin(*first, ExportRig::swap(0, 1));
    run(rig.cluster, 50ms);
    first.reset();
    run(rig.cluster, 50ms);
    CHECK(rig.await(ExportRig::begin(*second, ExportRig::swap(0, 2))).verdict ==
          target::Verdict::miscompare);
    CHECK_EQ(rig.content(*second), 1);
  }
}

TEST_CASE("targets: an owner that is cut off from the cluster tells no reservations") {
  ExportRig rig(map::Protocol::nvmf);
  const auto path = rig.path(0);
  rig.cluster.world.net().partition({rig.owner().host->ip(), rig.services.host(0).ip()});
  rig.check_no_stale_report(*path);
}

TEST_CASE("targets: a new owner waits for a server that still believes in the earlier one") {
  ExportRig rig(map::Protocol::nvmf);
  const auto node_of_first_block = [&rig] {
    const map::Map& map = *rig.cluster.newest_map();
    const map::DiskSet& set = map.sets.at(map::set_of(map, map.volumes.at(rig.volume), 0));
    return map.disks.at(set.acting.front()).server.node;
  };
  // The first node leads and manages, and has to go on.
  for (int more = 0; node_of_first_block() == 1; ++more)
    rig.volume = rig.services.add_export(rig.protocol, "more" + std::to_string(more)).value();
  const NodeId late = node_of_first_block();
  rig.services.move(rig.volume, late);
  REQUIRE(rig.until([&] { return rig.owner().node == late; }, 5s));
  const auto path = rig.path(0);
  rig.cluster.node(late).beacon.host->pause(500ms);
  rig.services.move(rig.volume, 1);
  rig.check_no_stale_report(*path);
}

TEST_CASE("targets: hosts of both protocols work through faults, and the run repeats itself") {
  RunOptions options;
  options.pins = {{Knob::targets, 3}, {Knob::nodes, 3},   {Knob::networks, 2}, {Knob::paths, 3},
                  {Knob::holds, 0},   {Knob::cameras, 0}, {Knob::admins, 0},   {Knob::rebuild, 0}};
  // Hosts that end each other's paths would do next to nothing. Portals at this port never move, so
  // none of their paths is lost before the first fault.
  std::string first;
  options.line_sink = [&first](std::string_view line) {
    for (const char* const words : {"tools: fault ", ":4421 why="})
      if (first.empty() && line.find(words) != line.npos) first = words;
  };
  const ClusterRunResult result = run_cluster(options);
  CHECK_EQ(result.failure, "");
  CHECK_EQ(first, "tools: fault ");
  CHECK_EQ(run_cluster(options).trace_hash, result.trace_hash);
}

TEST_CASE("targets: they give way to what they cannot be judged with, unless they are pinned") {
  uint32_t with_targets = 0;
  for (uint64_t seed = 1; seed <= 1000; ++seed) {
    const Knobs drawn(seed, {}), pinned(seed, {{Knob::targets, 2}});
    with_targets += drawn[Knob::targets] != 0 ? 1 : 0;
    CHECK((drawn[Knob::targets] == 0 || drawn[Knob::slots] == 0));
    CHECK_EQ(pinned[Knob::targets], 2);
    CHECK_EQ(pinned[Knob::slots], 0);
    CHECK_EQ(Knobs(seed, {{Knob::beyond, 1}})[Knob::targets], 0);
  }
  CHECK((with_targets > 150 && with_targets < 250));
}

}  // namespace
}  // namespace sp::sim
