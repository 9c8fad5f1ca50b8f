// Hosts of machines, as the driver of a cloud treats them: a machine moves from one to the other
// while it writes, and its disk goes back to a snapshot of before it had another template.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <map>
#include <optional>
#include <string>

#include "hypervisor.h"
#include "stage.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

struct Cloud {
  explicit Cloud(uint64_t seed) : cluster(seed, setup()) {
    REQUIRE_EQ(cluster.start(), "");
    cluster.stop_work();
    first.emplace(cluster, 4);
    second.emplace(cluster, 5);
    const auto made = ask("VolumeCreate", R"({"name":"","template":"work","size":33554432})");
    REQUIRE_EQ(made.error, "");
    disk = made.data["name"].text_or_empty();
    volume = cluster.newest_map()->cluster.volume_last;
  }
  static ClusterSetup setup() {
    ClusterSetup setup = one_volume();
    setup.management = 2;
    setup.keep_log = false;
    return setup;
  }
  // Again where it is not known what became of it.
  Management::Answer ask(const std::string& path, const std::string& json) {
    std::optional<Management::Answer> answer;
    for (int tries = 0; tries < 10; ++tries) {
      answer.reset();
      cluster.management.call({"POST", "MultiCluster/" + path, json, false}, 100,
                              [&](const auto& given) { answer = given; });
      REQUIRE(cluster.world.run_until([&] { return answer.has_value(); }, 300s));
      if (answer->kind != Management::Answer::Kind::unknown && answer->error != "tryAgain") break;
    }
    return *answer;
  }
  Management::Answer reassign(const char* what, const Hypervisor& host) {
    return ask("VolumesReassignWait",
               fmt::format(R"([{{"volume":"{}","{}":["{}"]}}])", disk, what, host.id));
  }
  // Something ends a moment from now, in the middle of the next request, and comes back.
  void break_something(io::Random& random) {
    const uint64_t kind = random.below(3), which = random.below(3);
    cluster.world.at(std::chrono::microseconds(random.below(8000)), [this, kind, which] {
      using Death = io::SimHost::Death;
      if (kind == 0) cluster.end_server(cluster.nodes[which], Death::power);
      if (kind == 1) cluster.end_beacon(cluster.nodes[which], Death::process);
      if (kind == 2)
        cluster.management.end(cluster.management.processes()[which % 2], Death::process);
    });
    cluster.world.at(1500ms, [this, which] {
      cluster.start_beacon(cluster.nodes[which]);
      cluster.start_server(cluster.nodes[which]);
      cluster.management.start(cluster.management.processes()[which % 2]);
    });
  }
  void wait_for_move() {
    REQUIRE(cluster.world.run_until([this] { return cluster.newest_map()->moves.empty(); }, 120s));
  }

  Cluster cluster;
  std::optional<Hypervisor> first, second;
  std::string disk;
  VolumeId volume = 0;
};

TEST_CASE("an attachment that has outlived its sp-block is ready only with the new device") {
  Cloud cloud(1);
  Hypervisor& host = *cloud.first;
  const auto row = [&] { return *cloud.cluster.newest_map()->attachment(cloud.volume, host.id); };
  const auto attach = [&] {
    return cloud.ask(
        "VolumesReassignWait",
        fmt::format(R"({{"attachTimeout":3,"reassign":[{{"volume":"{}","rw":[{}]}}]}})", cloud.disk,
                    host.id));
  };
  REQUIRE_EQ(attach().error, "");
  const uint32_t generation = row().generation;
  CHECK_EQ(attach().error, "");

  host.end();
  host.slow = true;
  host.start();
  REQUIRE(cloud.cluster.world.run_until([&] { return host.device != nullptr; }, 60s));
  CHECK(row().state == map::AttachmentState::requested);  // for those who only wait or look
  CHECK_NE(attach().text.find("is not ready yet"), std::string::npos);
  host.finish_device();
  CHECK_EQ(attach().error, "");

  host.end();  // and nobody has noticed yet
  CHECK_NE(attach().text.find("is not ready yet"), std::string::npos);
  host.slow = false;
  host.start();
  CHECK_EQ(attach().error, "");
  CHECK(host.device != nullptr);
  CHECK_EQ(row().generation, generation);  // another one would fence those who have it open
}

TEST_CASE("a machine moves between hosts, writes at both, and loses nothing") {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    Cloud cloud(seed);
    io::SeededRandom random(seed);
    Hypervisor *from = &*cloud.first, *to = &*cloud.second;
    REQUIRE_EQ(cloud.reassign("rw", *from).error, "");
    from->start_machine(cloud.volume);
    for (int round = 0; round < 3; ++round, std::swap(from, to)) {
      cloud.break_something(random);
      REQUIRE_EQ(cloud.reassign("rw", *to).error, "");
      to->start_machine(cloud.volume);
      from->goes_on();
      to->goes_on();
      cloud.cluster.world.run_for(2s);

      cloud.break_something(random);
      const auto early = cloud.reassign("detach", *from);
      CHECK_EQ(early.error, "busy");
      CHECK_NE(early.text.find("is open at"), std::string::npos);
      from->goes_on();
      from->stop_machine();
      cloud.cluster.world.run_for(2s);
      CHECK(from->device != nullptr);  // what was declined is not done later

      REQUIRE_EQ(cloud.reassign("detach", *from).error, "");
      CHECK(from->device == nullptr);
      to->goes_on();
    }
    from->stop_machine();
    Linearizability& history = cloud.cluster.history;
    const uint64_t asked = history.next();
    for (const auto& [block, stamp] : from->content(cloud.volume, history.blocks(cloud.volume)))
      history.read({cloud.volume, block}, stamp, asked, history.next());
    CHECK_GT(history.writes(), 300);
    CHECK_EQ(history.check().value_or(""), "");
    CHECK_EQ(cloud.cluster.check_now(), "");
  }
}

TEST_CASE("a disk goes back to a snapshot of before it had another template, and keeps that") {
  for (const bool has_arrived : {false, true}) {
    CAPTURE(has_arrived);
    Cloud cloud(4);
    Hypervisor& host = *cloud.first;
    const std::string place = cloud.cluster.newest_map()->templates.at("work").place_all;
    REQUIRE_EQ(
        cloud
            .ask("VolumeTemplateCreate",
                 fmt::format(R"({{"name":"other","placeAll":"{}","replication":2,"diskSets":4}})",
                             place))
            .error,
        "");
    const auto work = [&] {
      host.start_machine(cloud.volume);
      host.goes_on();
      host.stop_machine();
    };
    REQUIRE_EQ(cloud.reassign("rw", host).error, "");
    work();
    const auto before = host.content(cloud.volume, cloud.cluster.history.blocks(cloud.volume));
    REQUIRE_EQ(cloud.ask("VolumeSnapshot/" + cloud.disk, R"({"name":"early"})").error, "");
    work();
    const std::string pace = has_arrived ? "" : R"(,"bw":200000)";
    REQUIRE_EQ(cloud.ask("SpVolumeMove/" + cloud.disk, R"({"template":"other")" + pace + "}").error,
               "");
    if (has_arrived) cloud.wait_for_move();
    REQUIRE_EQ(cloud.reassign("detach", host).error, "");
    REQUIRE_EQ(cloud.cluster.newest_map()->moves.empty(), has_arrived);

    REQUIRE_EQ(cloud.ask("VolumeRevert/" + cloud.disk, R"({"toSnapshot":"early"})").error, "");
    REQUIRE_EQ(cloud.reassign("rw", host).error, "");
    const std::vector<uint64_t> blocks = cloud.cluster.history.blocks(cloud.volume);
    auto expected = before;
    for (const uint64_t block : blocks) expected.try_emplace(block, 0);
    CHECK(host.content(cloud.volume, blocks) == expected);
    cloud.wait_for_move();
    CHECK_EQ(cloud.cluster.newest_map()->volumes.at(cloud.volume).template_name, "other");
    CHECK(host.content(cloud.volume, blocks) == expected);
  }
}

// Shows each volume under a name that no other one may have, as links in a folder do.
struct NamingHost : Hypervisor {
  using Hypervisor::Hypervisor;
  void present(const Item& item, std::unique_ptr<client::BlockDevice> given,
               Presented done) override {
    names[item.name] = item.volume;
    if (device) others.push_back(std::move(device));
    Hypervisor::present(item, std::move(given), std::move(done));
  }
  void rename(const Item& item, const std::string& name, Done done) override {
    Status status;
    if (is_stuck)
      status = Error(Code::io, "stuck");
    else if (!names.emplace(name, item.volume).second)
      status = Error(Code::exists, "the name is taken");
    else
      names.erase(item.name);
    const auto both = std::make_shared<std::pair<Done, Status>>(std::move(done), status);
    process.host().reactor.post([both] { both->first.call_once(both->second); });
  }
  void resized(const Item& item, Done done) override {
    ++resizes;
    Hypervisor::resized(item, std::move(done));
  }

  std::map<std::string, uint64_t> names;
  std::vector<std::unique_ptr<client::BlockDevice>> others;
  bool is_stuck = false;
  int resizes = 0;
};

TEST_CASE("two attached volumes swap their names, and grow although a rename fails") {
  Cloud cloud(1);
  NamingHost host(cloud.cluster, 3);
  const auto update = [&](const std::string& volume, const char* json) {
    REQUIRE_EQ(cloud.ask("VolumeUpdate/" + volume, json).error, "");
  };
  for (const char* name : {"a", "b"}) {
    cloud.disk = name;
    const auto json = fmt::format(R"({{"name":"{}","template":"work","size":33554432}})", name);
    REQUIRE_EQ(cloud.ask("VolumeCreate", json).error, "");
    REQUIRE_EQ(cloud.reassign("rw", host).error, "");
  }
  const auto before = host.names;
  host.is_stuck = true;
  update("a", R"({"rename":"t"})");
  update("b", R"({"rename":"a"})");
  update("t", R"({"rename":"b"})");
  update("a", R"({"size":67108864})");
  cloud.cluster.world.run_for(3s);
  CHECK_EQ(host.resizes, 1);
  host.is_stuck = false;
  cloud.cluster.world.run_for(5s);
  CHECK(host.names ==
        std::map<std::string, uint64_t>{{"a", before.at("b")}, {"b", before.at("a")}});
}

}  // namespace
}  // namespace sp::sim
