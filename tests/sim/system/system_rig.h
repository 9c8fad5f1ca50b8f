// Several simulated clusters in one world, joined into a system. name() gives their names.
#pragma once
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdlib>
#include <deque>
#include <set>

#include "block_host.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "member_links.h"
#include "mgmt/requests/core.h"
#include "mgmt/system/move_progress.h"
#include "platform/base/probe.h"
#include "platform/base/spoil.h"

namespace sp::sim {

inline const auto& departures_of(const sim::Management::Process& process) {
  return process.service->api().core().shared<mgmt::MoveProgress>().departures;
}

// How often each thing has happened, so that a reader sees what the runs have covered.
using Tally = std::map<std::string, uint64_t>;

class SystemRig {
 public:
  using Answer = Management::Answer;
  using Death = io::SimHost::Death;
  static constexpr auto patience = std::chrono::seconds(120);

  // A volume in use, with the number under which the history knows it.
  struct Disk {
    std::string id;  // "~GLOBALID"
    VolumeId book = 0;
    size_t host = 0;
  };

  static ClusterSetup setup_of(uint32_t nodes) {
    ClusterSetup setup;
    setup.storage_nodes = nodes;
    setup.copies = static_cast<uint8_t>(nodes);
    setup.min_copies = nodes == 1 ? 1 : 2;
    setup.management = std::min(nodes, 2u);
    setup.client_nodes = 1;
    setup.clients_on_storage = true;
    setup.clients_per_node = 0;
    setup.volumes = 0;
    setup.sets = 4;
    setup.node_keys = setup.node_keys_on_storage = true;
    setup.log_entries_kept = 2000;
    setup.keep_log = false;
    if (std::getenv("SP_TEST_LOG") != nullptr)
      setup.line_sink = [](std::string_view line) { fmt::print("{}\n", line); };
    return setup;
  }

  SystemRig(uint64_t seed, size_t count, const ClusterSetup& setup = setup_of(3),
            bool joined = true) {
    for (size_t i = 0; i < count; ++i) {
      Cluster& cluster = start_cluster(
          i == 0 ? std::make_unique<Cluster>(seed, setup)
                 : std::make_unique<Cluster>(member(0), static_cast<uint32_t>(i), setup));
      // Else each member would be simulated in full while all later ones start.
      for (Cluster::Node& node : cluster.nodes)
        if (!node.server) cluster.end_node(node, Death::process);
      hosts.emplace_back(cluster, static_cast<NodeId>(setup.storage_nodes), member(0));
    }
    for (size_t i = 1; i < count && joined; ++i) join(i);
    if (joined) until_filled();
    // One after the other, because beacons that start together need much memory for a moment.
    for (size_t i = 0; i < count && !setup.clients_on_storage; ++i) {
      start_member(i);
      world().run_for(std::chrono::milliseconds(250));
    }
  }
  ~SystemRig() {
    hosts.clear();
    while (!clusters_.empty()) clusters_.pop_back();
  }

  // One more cluster, of one node. It has no host, does not join, and does not count in size().
  // Returns its place, for member() and for requests.
  size_t add_spare() {
    const size_t place = clusters_.size();
    ++spares_;
    start_cluster(std::make_unique<Cluster>(member(0), static_cast<uint32_t>(place), setup_of(1)));
    return place;
  }

  size_t size() const { return clusters_.size() - spares_; }
  Cluster& member(size_t i) { return *clusters_.at(i); }
  io::SimWorld& world() { return member(0).world; }
  const map::Map& map(size_t i) {
    static const map::Map none;
    const map::Map* const newest = member(i).newest_map();
    return newest != nullptr ? *newest : none;
  }
  static std::string name(size_t i) { return i == 0 ? "simulated" : fmt::format("m{}", i); }

  void join(size_t i, const std::string& as = "") {
    const std::string card = api::to_json(ok(get(i, "SpSystemCard")));
    const api::Value added =
        ok(post(0, "SpSystemAdd",
                fmt::format(R"({{"card":{},"as":"{}"}})", card, as.empty() ? name(i) : as)));
    ok(post(i, "SpSystemJoin",
            fmt::format(R"({{"invitation":{}}})", api::to_json(added["invitation"]))));
    until([&] { return map::directory_members(map(0)).size() == i + 1; });
  }
  void until_filled() {
    for (size_t i = 0; i < size(); ++i)
      until([&] {
        return map::directory_members(map(i)).size() == size() && map::is_filled(map(i));
      });
  }

  // Time passes only here, so that what must always hold is checked all the time.
  bool within(io::Duration time, const std::function<bool()>& condition) {
    for (const io::Instant end = world().now() + time; !condition();) {
      if (world().now() >= end) return false;
      world().run_for(std::chrono::milliseconds(2));
      check_one_owner();
      for (const auto& [owner, work] : each_turn) work();
    }
    return true;
  }
  void until(const std::function<bool()>& condition) {
    if (!within(patience, condition)) FAIL("never true. ", open_moves());
  }
  void pass(io::Duration time) {
    within(time, [] { return false; });
  }

  // One try at the active service, as a driver makes it.
  Answer ask(size_t i, Management::Call call) { return await(send(i, std::move(call))); }
  // Its two halves, so that a test can act in between.
  using Pending = std::shared_ptr<std::optional<Answer>>;
  Pending send(size_t i, Management::Call call) {
    call.careful = false;
    auto answer = std::make_shared<std::optional<Answer>>();
    member(i).management.call(std::move(call), 10,
                              [answer](const Answer& given) { *answer = given; });
    return answer;
  }
  Answer await(const Pending& answer) {
    REQUIRE(within(std::chrono::minutes(10), [&] { return answer->has_value(); }));
    return answer->value_or(Answer());
  }
  // Repeated while it may succeed later.
  Answer call(size_t i, const Management::Call& request) {
    for (const io::Instant end = world().now() + io::Duration(patience);;) {
      Answer answer = ask(i, request);
      if (world().now() > end || (!may_succeed_later(answer) && answer.error != "tryAgain"))
        return answer;
      pass(std::chrono::milliseconds(200));
    }
  }
  Answer get(size_t i, const std::string& path) { return call(i, Management::get(path)); }
  Answer post(size_t i, const std::string& path, const std::string& json = "{}") {
    return call(i, Management::post(path, json));
  }
  static api::Value ok(const Answer& answer) {
    REQUIRE_MESSAGE(answer.ok(), answer.error, ": ", answer.text);
    return answer.data;
  }

  // Returns "~GLOBALID". `more` are further members of the request, each with a comma before it.
  std::string create(size_t i, const std::string& volume, const std::string& more = "",
                     const std::string& prefix = "MultiCluster/") {
    const std::string json =
        fmt::format(R"({{"name":"{}","template":"work","size":33554432{}}})", volume, more);
    return "~" + ok(post(i, prefix + "VolumeCreate", json))["globalId"].text_or_empty();
  }
  Answer reassign(size_t host, const std::string& id, const char* what,
                  const std::string& more = "", const char* kind = "volume") {
    return post(
        host, "MultiCluster/VolumesReassignWait",
        fmt::format(R"([{{"{}":"{}","{}":[{}]{}}}])", kind, id, what, hosts[host].client, more));
  }
  Disk use(size_t host, const std::string& id) {
    ok(reassign(host, id, "rw"));
    hosts[host].run(id, ++books_);
    Disk disk{id, books_, host};
    goes_on(disk);
    return disk;
  }
  void goes_on(const Disk& disk) {
    const auto completed = [&] {
      const auto& work = hosts[disk.host].at(disk.id).work;
      REQUIRE_MESSAGE(work != nullptr, disk.id, " has lost its device, and got another");
      return work->completed();
    };
    const uint64_t enough = completed() + 20;
    until([&] { return completed() >= enough; });
    REQUIRE_EQ(hosts[disk.host].at(disk.id).work->failure(), "");
  }
  // Ends the work, reads the volume back, and judges all reads and writes.
  void verify(const Disk& disk) {
    BlockHost& host = hosts[disk.host];
    if (auto& work = host.at(disk.id).work) {
      work->stop();
      until([&] { return host.at(disk.id).work->idle(); });
      CHECK_EQ(work->failure(), "");
      work.reset();
    }
    Linearizability& history = member(0).history;
    const uint64_t asked = history.next();
    for (const auto& [key, stamp] : host.content(disk.id, disk.book))
      history.read(key, stamp, asked, history.next());
    REQUIRE_EQ(history.check().value_or(""), "");
  }

  struct Snapshot {
    std::string id;
    VolumeId book = 0;
    uint64_t asked = 0, taken = 0;
  };
  Snapshot snapshot(size_t i, const Disk& disk, const std::string& json = "{}") {
    const uint64_t asked = member(0).history.next();
    const api::Value made = ok(post(i, "MultiCluster/VolumeSnapshot/" + disk.id, json));
    return {"~" + made["snapshotGlobalId"].text_or_empty(), disk.book, asked,
            member(0).history.next()};
  }
  void verify(const Snapshot& taken) {
    ok(reassign(0, taken.id, "ro", "", "snapshot"));
    CHECK_EQ(member(0).history.judge_cut(hosts[0].content(taken.id, taken.book), taken.asked,
                                         taken.taken),
             "");
    ok(reassign(0, taken.id, "detach", "", "snapshot"));
  }

  Answer move(size_t i, const std::string& id, size_t to, const std::string& more = "") {
    return post(i, "MultiCluster/SpVolumeMove/" + id,
                fmt::format(R"({{"to":"{}"{}}})", name(to), more));
  }
  const map::Volume* row_in(size_t i, const std::string& id) {
    for (const auto& [serial, row] : map(i).volumes)
      if ("~" + api::global_id(map(i), serial) == id && api::is_shown(map(i), serial)) return &row;
    return nullptr;
  }
  bool is_in_phase(size_t i, map::DeparturePhase phase) {
    return std::ranges::any_of(map(i).departures,
                               [&](const auto& row) { return row.second.phase == phase; });
  }
  bool is_any_in_phase(map::DeparturePhase phase) {
    for (size_t i = 0; i < size(); ++i) {
      if (is_in_phase(i, phase)) return true;
    }
    return false;
  }
  void until_moved(const std::string& id, size_t to) {
    until([&] { return row_in(to, id) != nullptr; });
    until_at_rest();
  }
  // No move has left anything behind.
  void until_at_rest() {
    until([this] { return open_moves().empty(); });
  }
  std::string open_moves() {
    std::string text;
    for (size_t i = 0; i < size(); ++i) {
      const map::Map& now = map(i);
      const auto is_open = [](const auto& row) {
        return row.second.phase == map::ArrivalPhase::expected;
      };
      const auto is_hidden = [](const auto& row) { return row.second.transit != 0; };
      if (now.index == 0 || !now.departures.empty() || !now.forwards.empty() ||
          std::ranges::any_of(now.arrivals, is_open) || std::ranges::any_of(now.volumes, is_hidden))
        text += fmt::format("{} has {} departures and {} forwards; ", name(i),
                            now.departures.size(), now.forwards.size());
      for (Management::Process& process : member(i).management.processes()) {
        if (!process.up || now.departures.empty()) continue;
        for (const auto& [id, news] : departures_of(process)) text += news.waits_for;
      }
    }
    return text;
  }

  void end_member(size_t i, Death death = Death::power) {
    for (Cluster::Node& node : member(i).nodes) member(i).end_node(node, death);
  }
  void start_member(size_t i) {
    for (Cluster::Node& node : member(i).nodes) member(i).start_node(node);
  }
  Management::Process* active_service(size_t i) {
    const auto& active = map(i).cluster.active_mgmt;
    return active ? member(i).management.of_node(active->node) : nullptr;
  }

  MemberNet net;
  std::map<std::string, std::function<void()>> each_turn;  // further checks, by their owner
  std::deque<BlockHost> hosts;                             // one in each member

 private:
  Cluster& start_cluster(std::unique_ptr<Cluster> created) {
    Cluster& cluster = *clusters_.emplace_back(std::move(created));
    // Spoiling touches all of each receive buffer, and many nodes have very many connections.
    spoil_freed_buffers(cluster.setup.clients_on_storage);
    net.clusters.push_back(&cluster);
    cluster.management.make_links = [this](Management::Process& process) {
      return std::make_shared<SimLinks>(net, *process.host);
    };
    cluster.management.set_patient(false);
    REQUIRE_EQ(cluster.start(), "");
    until([&] { return map(cluster.place).node_keys.size() == cluster.setup.storage_nodes; });
    return cluster;
  }

  // Servers of two clusters must never both be ready to answer a client for one volume.
  void check_one_owner() {
    std::map<map::GlobalId, size_t> serving;
    for (size_t i = 0; i < size(); ++i) {
      member(i).each_serving([&](const std::string& server, const map::Map& known) {
        for (const auto& [key, row] : known.attachments) {
          if (row.device == map::mover_device || map::is_in_doubt(known, row.volume)) continue;
          const size_t first =
              serving.try_emplace(map::born_of(known, row.volume), i).first->second;
          if (first != i) FAIL(server, " of ", name(i), " serves a volume of ", name(first));
        }
      });
    }
  }

  std::vector<std::unique_ptr<Cluster>> clusters_;
  size_t spares_ = 0;  // the last of the clusters
  VolumeId books_ = 0;
};

// The number in an environment variable. `make soak` asks for more than the usual tests.
inline uint64_t count_asked(const char* name, uint64_t usual) {
  const char* const text = std::getenv(name);
  return text == nullptr ? usual : std::stoull(text);
}

// Runs the seeds that SP_TEST_FIRST_SEED and SP_TEST_SEEDS ask for, and prints their tally.
inline Tally run_seeds(uint64_t usual_count, const std::function<void(uint64_t, Tally&)>& run) {
  const uint64_t first = count_asked("SP_TEST_FIRST_SEED", 1);
  Tally tally{{"runs", count_asked("SP_TEST_SEEDS", usual_count)}};
  for (uint64_t seed = first; seed < first + tally["runs"]; ++seed) {
    CAPTURE(seed);
    run(seed, tally);
  }
  for (size_t i = 0; i < probes_known(); ++i)
    if (probe_text(i).focus == "sim_system")
      tally[fmt::format("probe {}", probe_text(i).name)] = probe_hits[i];
  std::string text;
  for (const auto& [what, times] : tally) text += fmt::format(" {} {};", times, what);
  MESSAGE("tally:", text);
  return tally;
}

}  // namespace sp::sim
