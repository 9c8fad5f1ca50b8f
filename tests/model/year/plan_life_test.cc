// A plan of sp-dr(8) while its volumes are renamed, deleted, restored and frozen.
#include <doctest/doctest.h>

#include "mgmt/system/departing.h"
#include "model/year/two_sites.h"
#include "tools/replicate/verbs.h"

namespace sp::year {
namespace {

constexpr char in_shop[] = R"("app":"shop")";
constexpr char first_machine[] = R"("app":"shop","vmid":"1")";
constexpr char second_machine[] = R"("app":"shop","vmid":"2")";

// The fail-over ends after it has made one volume.
void interrupt_fail_over(TwoSites& sites) {
  int made = 0;
  sites.rome.interrupts = [&made](const api::EncodedCall& call) {
    return call.path == "VolumeCreate" && ++made > 1;
  };
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "interrupted");
  sites.rome.interrupts = nullptr;
}

TEST_CASE("a fail-over takes the newest point of a machine whose volumes no plan has brought up") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "web", first_machine);
  const std::string first = sites.send_points(sites.berlin);
  sites.switch_to(sites.rome);
  sites.switch_to(sites.berlin);
  std::string disk = "web";
  SUBCASE("it was restored from a point of the first term") {
    sites.post(sites.berlin, "VolumeDelete/web");
    REQUIRE_EQ(trouble(sites.revert(sites.berlin, "vmid=1", first)), "");
  }
  SUBCASE("its disk was replaced") {
    sites.create(sites.berlin, disk = "new", first_machine);
    sites.send_points(sites.berlin);
    sites.post(sites.berlin, "VolumeDelete/web");
  }
  sites.write(sites.berlin, disk, 7);
  sites.send_points(sites.berlin);
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  CHECK(sites.read(sites.rome, disk) == 7);
}

TEST_CASE("rejoin saves a volume although an older snapshot has the name for that") {
  TwoSites sites("volume:db");
  sites.create(sites.berlin, "db");
  sites.post(sites.berlin, "VolumeSnapshot/db", R"({"name":"db@lost-1"})");
  sites.send_points(sites.berlin);
  sites.write(sites.berlin, "db", 2);
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  sites.berlin.interrupts = [](const auto& call) { return call.path.starts_with("VolumeDelete"); };
  CHECK_EQ(trouble(sites.rejoin(sites.berlin)), "interrupted");
  sites.berlin.interrupts = nullptr;
  REQUIRE_EQ(trouble(sites.rejoin(sites.berlin)), "");
  CHECK(sites.read(sites.berlin, "db") == 0);
  CHECK(sites.read(sites.berlin, "db@lost-1") == 1);
  CHECK(sites.read(sites.berlin, "db@lost-1.2") == 2);
  CHECK(sites.read(sites.berlin, "db@lost-1.3") == 0);
}

TEST_CASE("rejoin names all volumes that are still in use") {
  TwoSites sites("volume:web volume:db");
  for (const char* const name : {"web", "db"}) sites.create(sites.berlin, name);
  sites.send_points(sites.berlin);
  sites.post(sites.berlin, "VolumesReassign",
             R"([{"volume":"web","rw":[1]},{"volume":"db","rw":[1]}])");
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  const Status refused = sites.rejoin(sites.berlin);
  CHECK((fails_with(refused, "web is attached") && fails_with(refused, "db is attached")));
  sites.post(sites.berlin, "VolumesReassign",
             R"([{"volume":"web","detach":[1],"force":true},
                 {"volume":"db","detach":[1],"force":true}])");
  CHECK_EQ(trouble(sites.rejoin(sites.berlin)), "");
}

TEST_CASE("a switch does not leave a renamed volume behind, unless it is told to") {
  TwoSites sites("volume:web volume:db");
  for (const char* const name : {"web", "db"}) sites.create(sites.berlin, name);
  sites.switch_to(sites.rome);
  sites.post(sites.rome, "VolumeUpdate/web", R"({"rename":"web2"})");
  REQUIRE(fails_with(sites.switch_to(sites.berlin, sites.rome), "web2 would stay behind"));
  CHECK(sites.read(sites.rome, "db") == 1);
  CHECK_EQ(trouble(sites.switch_to(sites.berlin, sites.rome, {.partial = true})), "");
  CHECK(sites.read(sites.rome, "db") == 0);
  CHECK(sites.read(sites.rome, "web2") == 1);
}

TEST_CASE("a switch goes on without a machine that was deleted") {
  TwoSites sites("volume:web volume:db");
  for (const char* const name : {"web", "db"}) sites.create(sites.berlin, name);
  sites.switch_to(sites.rome);
  sites.post(sites.rome, "VolumeDelete/web");
  sites.switch_to(sites.berlin);
  CHECK(sites.read(sites.berlin, "db") == 1);
}

TEST_CASE("a switch is refused while a copy at the other site is known to be bad") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "web", first_machine);
  const std::string key = station::bad_copies_key("rome");
  sites.store(sites.berlin, station::state_bucket, {{key, R"({"vmid:1":"it differs"})"}});
  REQUIRE(fails_with(sites.switch_to(sites.rome, sites.berlin), "it differs"));
  sites.store(sites.berlin, station::state_bucket, {{key, R"({"vmid:9":"it differs"})"}});
  sites.switch_to(sites.rome);
}

TEST_CASE("a switch is refused while a volume moves to another member") {
  TwoSites sites("volume:web");
  sites.create(sites.berlin, "db");
  ModelCluster& berlin = sites.berlin.cluster;
  const mgmt::DepartureWish wish{berlin.map().find_volume("db")->id,
                                 sites.potsdam.cluster.map().cluster.id, "all"};
  const map::Departure move = mgmt::plan_departure(berlin.core(), wish, "", berlin.usage())->row;
  REQUIRE_EQ(trouble(berlin.apply(map::BeginDeparture{move})), "");
  sites.set_plan("shop", "volume:db");  // a volume of a plan begins no move
  REQUIRE(fails_with(sites.switch_to(sites.rome, sites.berlin), "db is being moved to another"));
  CHECK(sites.read(sites.berlin, "db") == 1);
  REQUIRE_EQ(trouble(berlin.apply(map::CancelDeparture{move.id})), "");
  REQUIRE_EQ(trouble(berlin.apply(map::EndDeparture{move.id, false})), "");
  sites.switch_to(sites.rome);
  CHECK(sites.read(sites.rome, "db") == 1);
  CHECK(sites.read(sites.berlin, "db") == 0);
}

TEST_CASE("an interrupted fail-over goes on although the sites group volumes differently") {
  TwoSites sites("tag:app=shop", "app");
  for (const char* const name : {"web", "db"}) sites.create(sites.berlin, name, in_shop);
  sites.send_points(sites.berlin);
  interrupt_fail_over(sites);
  CHECK_EQ(trouble(sites.fail_over(sites.rome)), "");
  CHECK(sites.read(sites.rome, "web") + sites.read(sites.rome, "db") == 2);
}

TEST_CASE("an interrupted fail-over notices that one of its points was deleted") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "db", first_machine);
  sites.create(sites.berlin, "web", second_machine);
  const std::string slot = sites.send_points(sites.berlin);
  interrupt_fail_over(sites);
  sites.post(sites.rome, "SnapshotDelete/berlin:web@vc-" + slot);
  CHECK(fails_with(sites.fail_over(sites.rome), "--partial"));
  CHECK_EQ(trouble(sites.fail_over(sites.rome, {.partial = true})), "");
  CHECK(sites.read(sites.rome, "db") == 1);
}

TEST_CASE("a fail-over after half of a switch does not start deleted machines") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "db", first_machine);
  sites.create(sites.berlin, "old", second_machine);
  sites.send_points(sites.berlin);
  sites.post(sites.berlin, "VolumeDelete/old");
  REQUIRE_EQ(trouble(sites.switch_to(sites.rome, sites.berlin)), "");
  ModelSite* at = &sites.rome;
  SUBCASE("at the destination") {}
  SUBCASE("at the site that has handed over") { at = &sites.berlin; }
  REQUIRE_EQ(trouble(sites.fail_over(*at)), "");
  CHECK(sites.read(*at, "db") == 1);
  CHECK(sites.read(*at, "old") == 0);
}

TEST_CASE("a machine that was restored from the last point of a switch can switch again") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "web", first_machine);
  sites.switch_to(sites.rome);
  std::string last;
  for (const auto& [id, row] : sites.rome.cluster.map().volumes)
    if (row.tags.contains("vc-final")) last = row.tags.at(care::tag::slot);
  sites.post(sites.rome, "VolumeDelete/web");
  REQUIRE_EQ(trouble(sites.revert(sites.rome, "vmid=1", "berlin:" + last)), "");
  sites.switch_to(sites.berlin);
  CHECK(sites.read(sites.berlin, "web") == 1);
}

TEST_CASE("a fail-over is refused before it begins if a snapshot has the name of a volume") {
  TwoSites sites("volume:web");
  sites.create(sites.berlin, "web");
  sites.send_points(sites.berlin);
  sites.create(sites.rome, "web");
  sites.post(sites.rome, "VolumeFreeze/web");
  CHECK(fails_with(sites.fail_over(sites.rome), "the name web is taken"));
  CHECK(dr::state_text(dr::Site::open(sites.rome, sites.plan)->ledger()) == "standby");
}

TEST_CASE("a test of a plan leaves a clone alone that was renamed") {
  TwoSites sites("volume:web");
  sites.create(sites.berlin, "web");
  sites.send_points(sites.berlin);
  REQUIRE_EQ(trouble(sites.rehearse(sites.rome, {.keep = true})), "");
  sites.post(sites.rome, "VolumeUpdate/web-drtest", R"({"rename":"rescued"})");
  CHECK_EQ(trouble(sites.rehearse(sites.rome)), "");
  CHECK(sites.read(sites.rome, "rescued") == 1);
  CHECK(sites.read(sites.rome, "web-drtest") == 0);
}

TEST_CASE("a test that cannot begin has not passed") {
  TwoSites sites("volume:web");
  sites.create(sites.berlin, "web");
  const std::string slot = sites.send_points(sites.berlin);
  const auto has_passed = [&sites] {
    return dr::tested_of(*dr::Site::open(sites.rome, sites.plan)).passed;
  };
  REQUIRE_EQ(trouble(sites.rehearse(sites.rome)), "");
  CHECK_FALSE(sites.rehearse(sites.rome, {.point = "2001-01-01T00:00:00Z"}).ok());
  REQUIRE(has_passed());
  sites.post(sites.rome, "SnapshotDelete/berlin:web@vc-" + slot);
  CHECK_FALSE(sites.rehearse(sites.rome, {.dry_run = true}).ok());
  CHECK(has_passed());
  CHECK_FALSE(sites.rehearse(sites.rome).ok());
  CHECK_FALSE(has_passed());
}

TEST_CASE("a fail-over does not start half of a machine that is split over two members") {
  TwoSites sites("vmid=1");
  sites.create(sites.berlin, "root", first_machine);
  sites.create(sites.potsdam, "data", first_machine);
  sites.pass(std::chrono::seconds(10));
  const std::string slot = sites.take_points(sites.berlin);
  sites.pass(std::chrono::seconds(1));
  REQUIRE(sites.take_points(sites.potsdam) == slot);
  for (ModelSite* const member : {&sites.berlin, &sites.potsdam})
    REQUIRE_EQ(trouble(sites.send(*member)), "");
  CHECK(fails_with(sites.fail_over(sites.rome), "in several members"));
  CHECK_EQ(trouble(sites.fail_over(sites.rome, {.partial = true})), "");
}

}  // namespace
}  // namespace sp::year
