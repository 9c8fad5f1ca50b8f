// An honest sender, and all that can happen to it.
#include <cstdlib>

#include "backup/stream/catalogue.h"
#include "platform/base/probe.h"
#include "rig.h"

namespace sp::sites::test {
namespace {

using namespace std::chrono_literals;

// "HOW BLOCKS" of each outcome.
std::string sent(const Report& report) {
  if (const Status status = report.status(); !status.ok()) return status.error().message();
  std::string text;
  for (const Outcome& one : report.outcomes)
    text += (text.empty() ? "" : ", ") + one.how + " " + std::to_string(one.bytes / block);
  return text;
}

void change_something(Rig& rig, io::Random& random) {
  for (uint64_t n = 1 + random.below(4); n > 0; --n) {
    const char* const volume = std::array{"a", "b", "c"}[random.below(3)];
    const uint64_t first = random.below(1100), count = 1 + random.below(60);
    rig.write(volume, first, count,
              random.below(4) == 0 ? 0 : static_cast<uint8_t>(1 + random.below(255)));
  }
  if (random.below(5) == 0) rig.resize("b", 500 + random.below(600));
  if (random.below(4) != 0) rig.take("vm=1", {"a", "b"});
  if (random.below(2) != 0) rig.take("vm=2", {"c"});
}

void delete_a_point(Rig& rig, io::Random& random) {
  const care::Points points = points_in(rig.map(), [](const map::Volume&) { return true; });
  if (points.empty()) return;
  const care::Series& series =
      std::next(points.begin(), static_cast<ptrdiff_t>(random.below(points.size())))->second;
  for (const care::Row& row : series[random.below(series.size())].snapshots)
    (void)rig.call("SnapshotDelete/" + row.name);
}

void break_something(Rig& rig, io::Random& random) {
  sim::Cluster& cluster = rig.cluster;
  cluster.world.run_for(random.below(120) * 1ms);
  const uint64_t what = random.below(6);
  if (what == 0) return rig.kill(rig.sender);
  if (what == 1) return rig.kill(rig.receiver);
  if (what == 2) {
    auto& node = cluster.node(static_cast<NodeId>(1 + random.below(3)));
    cluster.end_server(node, io::SimHost::Death::power);
    cluster.world.run_for(2s);
    cluster.start_server(node);
  } else if (what == 3) {
    auto& process = cluster.management.processes()[random.below(2)];
    cluster.management.end(process, io::SimHost::Death::process);
    cluster.world.run_for(2s);
    cluster.management.start(process);
  } else if (what == 4) {
    rig.check_arrived();
    delete_a_point(rig, random);
  }
}

// SP_SITES_SEEDS: more of them.
TEST_CASE("whatever breaks, what has a name is whole and right, and the newest point arrives") {
  const char* const wish = std::getenv("SP_SITES_SEEDS");
  for (auto& hits : probe_hits) hits = 0;
  for (uint64_t seed = 1; seed <= (wish == nullptr ? 3 : std::strtoull(wish, nullptr, 10));
       ++seed) {
    CAPTURE(seed);
    Rig rig(seed);
    io::SeededRandom random(seed);
    for (const char* volume : {"a", "b", "c"}) rig.create(volume, 1100);
    for (int round = 0; round < 12; ++round) {
      CAPTURE(round);
      change_something(rig, random);
      if (!rig.connect(random.below(3) == 0 ? random.below(300'000) : UINT64_MAX).ok()) continue;
      rig.start();
      break_something(rig, random);
      (void)rig.finish();
      rig.hang_up();
      rig.check_arrived();
      if (random.below(2) == 0) rig.retain();
    }
    const std::string one = rig.take("vm=1", {"a", "b"}), two = rig.take("vm=2", {"c"});
    const Report last = rig.run();
    REQUIRE_MESSAGE(last.status().ok(), sent(last));
    CHECK(rig.find("berlin:a@" + one) != nullptr);
    CHECK(rig.find("berlin:c@" + two) != nullptr);
    rig.check_arrived();
    CHECK_EQ(rig.landings(), 0);
    CHECK_EQ(rig.map().attachments.size(), 1);  // of the cluster's own work
    CHECK_EQ(rig.cluster.check_now(), "");
  }
  for (size_t i = 0; i < probes_known(); ++i)
    if (probe_text(i).focus == "sim_sites") CHECK_MESSAGE(probe_hits[i] > 0, probe_text(i).name);
}

TEST_CASE("a copy that outlasts each link ends all the same, though newer points come") {
  Rig rig;
  rig.create("a", 1100);
  rig.write("a", 0, 1100, 1);
  const std::string first = rig.take("vm=1", {"a"});
  for (int link = 0; link < 2; ++link) {
    CHECK_FALSE(rig.run(1'200'000).status().ok());
    rig.check_arrived();
    rig.write("a", 5, 1, 2);
    rig.take("vm=1", {"a"});
    rig.retain();
  }
  CHECK(rig.find("berlin:a@" + first) == nullptr);
  CHECK_EQ(sent(rig.run()), "resumed 588, difference 1");
  rig.check_arrived();
}

TEST_CASE("the base stays until the next point is there, and no longer") {
  Rig rig;
  rig.create("a", 100);
  rig.write("a", 0, 100, 1);
  const std::string first = rig.take("vm=1", {"a"});
  CHECK_EQ(sent(rig.run()), "full 100");
  rig.write("a", 0, 10, 2);
  rig.take("vm=1", {"a"});
  rig.set_site("berlin", "accept = other");
  CHECK(rig.run().status().error().code() == Code::refused);
  rig.retain();
  rig.set_site("berlin", "accept = gold");
  CHECK_EQ(sent(rig.run()), "difference 10");
  rig.retain();
  CHECK(rig.find("a@" + first) == nullptr);
  CHECK_EQ(sent(rig.run()), "");
}

TEST_CASE("a snapshot that has lost data at the site is no base") {
  Rig rig;
  REQUIRE(rig.call("PlacementGroupUpdate/far", R"({"addDisks":[3]})").ok());
  REQUIRE(
      rig.call("VolumeTemplateCreate", R"({"name":"far","placeAll":"far","replication":1})").ok());
  rig.set_site("berlin", "accept = *\ntemplate = far");
  rig.create("a", 100);
  rig.write("a", 0, 100, 1);
  rig.take("vm=1", {"a"});
  CHECK_EQ(sent(rig.run()), "full 100");
  rig.check_arrived();
  rig.cluster.end_server(rig.cluster.node(3), io::SimHost::Death::process);
  rig.cluster.world.run_for(3s);
  REQUIRE(rig.call("PlacementGroupUpdate/far", R"({"addDisks":[1,2]})").ok());
  REQUIRE(rig.call("DiskIgnore/3", "{}").ok());
  for (const char* expected : {"full 100", "difference 10"}) {
    rig.write("a", 0, 10, static_cast<uint8_t>(*expected));
    rig.take("vm=1", {"a"});
    CHECK_EQ(sent(rig.run()), expected);
    rig.check_arrived();
  }
}

TEST_CASE("a point whose base loses data while it is sent arrives in full") {
  Rig rig;
  REQUIRE(rig.call("PlacementGroupUpdate/far", R"({"addDisks":[3]})").ok());
  REQUIRE(
      rig.call("VolumeTemplateCreate", R"({"name":"far","placeAll":"far","replication":1})").ok());
  rig.set_site("berlin", "accept = *\ntemplate = far");
  rig.create("a", 100);
  rig.write("a", 0, 100, 1);
  rig.take("vm=1", {"a"});
  REQUIRE_EQ(sent(rig.run()), "full 100");
  rig.check_arrived();
  rig.cluster.end_server(rig.cluster.node(3), io::SimHost::Death::process);
  rig.cluster.world.run_for(3s);
  REQUIRE(rig.call("PlacementGroupUpdate/far", R"({"addDisks":[1,2]})").ok());
  rig.write("a", 0, 10, 2);
  const std::string point = rig.take("vm=1", {"a"});
  REQUIRE(rig.connect().ok());
  SUBCASE("before its volume is made") {
    rig.overtaking = sim::Management::post("DiskIgnore/3", "{}");
    rig.start();
  }
  SUBCASE("while its writes wait") {
    rig.start();
    rig.cluster.world.run_for(3s);
    REQUIRE(rig.call("DiskIgnore/3", "{}").ok());
  }
  CHECK(rig.finish().status().ok());
  CHECK(rig.find("berlin:a@" + point) != nullptr);
  rig.check_arrived();
}

TEST_CASE("a backup that the sender cannot read does not keep a later one from being sent") {
  Rig rig;
  REQUIRE(rig.call("PlacementGroupUpdate/frail", R"({"addDisks":[3]})").ok());
  REQUIRE(rig.call("VolumeTemplateCreate", R"({"name":"frail","placeAll":"frail","replication":1})")
              .ok());
  rig.set_site("berlin", "accept = *\ntemplate = work");
  rig.create("a", 100, "frail");
  const auto back_up = [&rig](uint8_t value) {
    rig.write("a", 0, 100, value);
    REQUIRE(rig.call("VolumeSnapshot/a", R"({"tags":{"sp-to.rome":"1"}})").ok());
  };
  back_up(1);
  rig.cluster.end_server(rig.cluster.node(3), io::SimHost::Death::process);
  rig.cluster.world.run_for(3s);
  REQUIRE(rig.call("PlacementGroupUpdate/frail", R"({"addDisks":[1,2]})").ok());
  REQUIRE(rig.call("DiskIgnore/3", "{}").ok());
  back_up(2);
  const Report report = rig.run();
  REQUIRE_EQ(report.outcomes.size(), 2);
  CHECK_FALSE(report.outcomes.front().status.ok());
  CHECK(report.outcomes.back().status.ok());
  CHECK_EQ(report.outcomes.back().bytes, 100 * block);
}

// The volume "a" has copies on the disks 2 and 3. That on disk 3 misses the last write.
void outdate_a_copy(Rig& rig) {
  REQUIRE(rig.call("PlacementGroupUpdate/frail", R"({"addDisks":[2,3]})").ok());
  REQUIRE(rig.call("VolumeTemplateCreate",
                   R"({"name":"frail","placeAll":"frail","replication":2,"minCopies":1})")
              .ok());
  rig.set_site("berlin", "accept = *\ntemplate = work");
  rig.create("a", 100, "frail");
  rig.write("a", 0, 100, 1);
  rig.cluster.end_server(rig.cluster.node(3), io::SimHost::Death::process);
  rig.cluster.world.run_for(3s);
  rig.write("a", 0, 100, 2);
}

void leave_only_the_outdated_copy(Rig& rig) {
  rig.cluster.end_server(rig.cluster.node(2), io::SimHost::Death::process);
  rig.cluster.world.run_for(3s);
  rig.cluster.start_server(rig.cluster.node(3));
  rig.cluster.world.run_for(3s);
}

TEST_CASE("a difference from an outdated base has all blocks of the kept copy") {
  Rig rig;
  outdate_a_copy(rig);
  rig.take("vm=1", {"a"});
  REQUIRE_EQ(sent(rig.run()), "full 100");
  leave_only_the_outdated_copy(rig);
  REQUIRE(rig.call("DiskIgnore/2", R"({"keepDisk":3})").ok());
  rig.cluster.start_server(rig.cluster.node(2));
  for (const std::string expected : {"difference 100", "difference 10"}) {
    rig.cluster.world.run_for(3s);
    rig.write("a", 0, 10, 3);
    rig.take("vm=1", {"a"});
    CHECK_EQ(sent(rig.run()), expected);
  }
}

TEST_CASE("a point of which only an outdated copy is left is not sent") {
  Rig rig;
  outdate_a_copy(rig);
  const std::string outdated = rig.take("vm=1", {"a"});
  leave_only_the_outdated_copy(rig);
  bool runs_before = false;
  SUBCASE("the run begins after the loss") {}
  SUBCASE("the run waits for the disk") { runs_before = true; }
  REQUIRE(rig.connect().ok());
  if (runs_before) rig.start();
  rig.cluster.world.run_for(3s);
  REQUIRE(rig.call("DiskIgnore/2", R"({"keepDisk":3})").ok());
  rig.cluster.start_server(rig.cluster.node(2));
  if (!runs_before) rig.start();
  CHECK(sent(rig.finish()).find("outdated blocks") != std::string::npos);
  CHECK(rig.find("berlin:a@" + outdated) == nullptr);

  rig.write("a", 0, 100, 3);
  rig.take("vm=1", {"a"});
  CHECK_EQ(sent(rig.run()), "full 100");
  rig.check_arrived();
}

TEST_CASE("a point that the sender cannot read does not keep a newer one from being sent") {
  Rig rig;
  REQUIRE(rig.call("PlacementGroupUpdate/frail", R"({"addDisks":[3]})").ok());
  REQUIRE(rig.call("VolumeTemplateCreate", R"({"name":"frail","placeAll":"frail","replication":1})")
              .ok());
  rig.set_site("berlin", "accept = *\ntemplate = work");
  rig.create("a", 100);
  rig.create("b", 100, "frail");
  for (const char* volume : {"a", "b"}) rig.write(volume, 0, 100, 1);
  rig.take("vm=1", {"a", "b"});
  REQUIRE(rig.run().status().ok());
  rig.cluster.end_server(rig.cluster.node(3), io::SimHost::Death::process);
  rig.cluster.world.run_for(3s);
  REQUIRE(rig.call("PlacementGroupUpdate/frail", R"({"addDisks":[1,2]})").ok());
  REQUIRE(rig.call("DiskIgnore/3", "{}").ok());
  rig.write("a", 0, 10, 2);
  rig.take("vm=1", {"a", "b"});
  const Status status = rig.run().status();
  REQUIRE_FALSE(status.ok());
  CHECK(status.error().code() == Code::damaged);
  CHECK_EQ(rig.landings(), 0);

  rig.write("b", 0, 100, 3);
  rig.take("vm=1", {"a", "b"});
  CHECK_EQ(sent(rig.run()), "difference 110");
  rig.check_arrived();
}

TEST_CASE("a tag that is set twice at once keeps nobody waiting") {
  Rig rig;
  rig.create("a", 1);
  const VolumeId id = rig.find("a@" + rig.take("vm=1", {"a"}))->id;
  int good = 0;
  io::TaskGroup changes;
  for (const char* value : {"1", "2", "3", "4", "5", "6"})
    changes.add(rig.sender.home->tag_snapshot(id, {{"t", value}}),
                [&good](const Status& set) { good += set.ok() ? 1 : 0; });
  rig.cluster.world.run_for(5s);
  CHECK_EQ(good, 6);
}

TEST_CASE("a difference that broke off is begun anew when its base is gone") {
  Rig rig;
  rig.create("a", 1000);
  rig.write("a", 900, 10, 1);
  const std::string first = rig.take("vm=1", {"a"});
  CHECK_EQ(sent(rig.run()), "full 10");
  rig.write("a", 0, 600, 2);
  rig.write("a", 900, 10, 0);
  rig.take("vm=1", {"a"});
  CHECK_FALSE(rig.run(1'200'000).status().ok());
  rig.remove("a@" + first);
  CHECK_EQ(sent(rig.run()), "full 600");
  rig.check_arrived();
}

TEST_CASE("a transfer that broke off goes on, because its volume cannot be resized") {
  Rig rig;
  rig.create("a", 1000);
  rig.write("a", 0, 1000, 1);
  rig.take("vm=1", {"a"});
  CHECK_FALSE(rig.run(3'000'000).status().ok());
  rig.settle();
  const auto landing = std::ranges::find_if(rig.map().volumes, [](const auto& row) {
    return row.second.tags.contains(replicate::token_tag);
  });
  REQUIRE(landing != rig.map().volumes.end());
  CHECK_FALSE(rig.call("VolumeUpdate/" + landing->second.name, R"({"sizeAdd":4096})").ok());
  rig.settle();
  CHECK_NE(sent(rig.run()), "full 1000");
  rig.check_arrived();
}

TEST_CASE("a site hears that a machine is not deleted after all") {
  Rig rig;
  rig.create("a", 100);
  rig.write("a", 0, 10, 1);
  const std::string update = "SnapshotUpdate/a@" + rig.take("vm=1", {"a"});
  const auto is_gone_there = [&rig] {
    REQUIRE(rig.run().status().ok());
    rig.settle();
    return std::ranges::any_of(rig.map().volumes, [](const auto& pair) {
      return pair.second.tags.contains(care::tag::from) &&
             pair.second.tags.contains(care::tag::gone);
    });
  };
  CHECK_FALSE(is_gone_there());
  REQUIRE(rig.call(update, R"({"tags":{"sp-gone":"1"}})").ok());
  CHECK(is_gone_there());
  // It is restored from the trash, and its next point finds no room.
  REQUIRE(rig.call(update, R"({"tags":{"sp-gone":""}})").ok());
  rig.write("a", 0, 100, 2);
  rig.take("vm=1", {"a"});
  rig.set_site("berlin", "accept = *\nroom = 40k");
  CHECK_FALSE(rig.run().status().ok());
  rig.settle();
  for (const auto& [id, row] : rig.map().volumes) CHECK_FALSE(row.tags.contains(care::tag::gone));
}

TEST_CASE("a point is not sent when retention has deleted a newer one of its machine") {
  Rig rig;
  rig.create("a", 100);
  rig.write("a", 0, 10, 1);
  const std::string update = "SnapshotUpdate/a@" + rig.take("vm=1", {"a"});
  REQUIRE(rig.call(update, R"({"tags":{"sp-leftover":"1"}})").ok());
  CHECK_EQ(sent(rig.run()), "");
  rig.take("vm=1", {"a"});
  CHECK_EQ(sent(rig.run()), "full 10");
}

TEST_CASE("a site without room takes nothing more, and goes on when it has some") {
  Rig rig;
  rig.create("a", 1000);
  rig.write("a", 0, 1000, 1);
  rig.take("vm=1", {"a"});
  rig.set_site("berlin", "accept = *\nroom = 2500k");
  for (int session = 0; session < 2; ++session) {
    const Status status = rig.run().status();
    REQUIRE_FALSE(status.ok());
    CHECK(status.error().code() == Code::no_space);
  }
  rig.set_site("berlin", "accept = *\nroom = 5M");
  CHECK_EQ(sent(rig.run()), "resumed 488");
  rig.check_arrived();
}

TEST_CASE("the greatest lag goes first") {
  Rig rig;
  rig.set_site("rome", "at-once = 1");
  for (const auto& [name, age_s] : {std::pair{"a", 10}, {"b", 3000}, {"c", 500}}) {
    rig.create(name, 1);
    rig.take(std::string("vm=") + name, {name}, age_s);
  }
  std::string order;
  for (const Outcome& one : rig.run().outcomes) order += one.entity + " ";
  CHECK_EQ(order, "vm=b vm=c vm=a ");
}

TEST_CASE("either end bounds the bandwidth") {
  for (const char* site : {"rome", "berlin"}) {
    Rig rig;
    rig.create("a", 1024);
    rig.write("a", 0, 1024, 1);
    rig.take("vm=1", {"a"});
    rig.set_site(site, "accept = *\nbandwidth = 1M");
    REQUIRE(rig.connect().ok());
    const io::Instant begun = rig.cluster.world.now();
    rig.start();
    CHECK_EQ(sent(rig.finish()), "full 1024");
    CHECK(rig.cluster.world.now() - begun > 3950ms);
    CHECK(rig.cluster.world.now() - begun < 5s);
  }
}

TEST_CASE("a long copy keeps no other machine waiting") {
  Rig rig;
  rig.create("a", 2048);
  rig.create("b", 1);
  rig.write("a", 0, 2048, 1);
  const std::string large = rig.take("vm=1", {"a"});
  rig.set_site("rome", "bandwidth = 100k");
  REQUIRE(rig.connect().ok());
  rig.start();
  rig.cluster.world.run_for(5s);
  const std::string small = rig.take("vm=2", {"b"});
  REQUIRE(
      rig.cluster.world.run_until([&] { return rig.find("berlin:b@" + small) != nullptr; }, 3min));
  CHECK(rig.find("berlin:a@" + large) == nullptr);
}

TEST_CASE("a long run tries a machine again that has failed, and says that the site answers") {
  Rig rig;
  rig.create("a", 7000);
  rig.create("b", 1);
  rig.write("a", 0, 7000, 1);
  const std::string large = rig.take("vm=1", {"a"});
  const std::string small = rig.take("vm=2", {"b"});
  // The name of the volume that would receive it is taken.
  const std::string landing =
      replicate::landing_name("berlin:" + api::identity_of(rig.map(), *rig.find("b@" + small)));
  rig.create(landing, 1);
  rig.set_site("rome", "bandwidth = 64k");
  REQUIRE(rig.connect().ok());
  int heard = 0;
  rig.start({.heard = [&heard]() -> Task<> {
    ++heard;
    return Nothing();
  }});
  rig.cluster.world.run_for(1min);
  CHECK(heard > 0);
  CHECK(rig.find("berlin:b@" + small) == nullptr);
  REQUIRE(rig.call("VolumeDelete/" + landing).ok());
  CHECK(
      rig.cluster.world.run_until([&] { return rig.find("berlin:b@" + small) != nullptr; }, 6min));
  CHECK(rig.find("berlin:a@" + large) == nullptr);
  CHECK_EQ(sent(rig.finish()), "full 0, full 7000");
}

TEST_CASE("digests are equal for equal content however it came to be, and for no other") {
  Rig rig;
  const auto digest = [&rig](const char* volume) {
    const VolumeId id = rig.find(volume + ("@" + rig.take("vm=1", {volume})))->id;
    return rig.wait(digest_of(*rig.looker.home, id, [] {})).value();
  };
  rig.create("a", 10);
  rig.create("b", 10);
  rig.write("a", 1, 1, 7);
  rig.write("b", 2, 1, 7);
  CHECK_NE(digest("a"), digest("b"));
  rig.write("b", 1, 1, 7);
  rig.write("b", 2, 1, 0);
  CHECK_EQ(digest("a"), digest("b"));
  rig.resize("b", 11);
  CHECK_NE(digest("a"), digest("b"));
}

}  // namespace
}  // namespace sp::sites::test
