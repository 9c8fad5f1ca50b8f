// Two rooms: findings, planned work and templates, over the real state.
#include "two_rooms.h"

#include <fmt/format.h>

#include "cluster/map/protection.h"
#include "cluster/map/rooms.h"

namespace sp::mgmt::test {

namespace {

struct TwoRoomsBench : StateBench {
  TwoRoomsBench() : StateBench(map::level_of_rooms) { form_two_rooms(*this); }

  std::vector<Value> findings(std::string_view code) {
    std::vector<Value> found;
    const Value status = data("GET", "SpStatus");
    for (const Value& finding : status["warnings"].elements())
      if (finding["code"].text_or_empty() == code) found.push_back(finding);
    return found;
  }
  // There is one such finding, and it has these words.
  Value only(std::string_view code, const std::string& words) {
    const std::vector<Value> found = findings(code);
    REQUIRE_EQ(found.size(), 1);
    const std::string text = found[0]["text"].text_or_empty();
    CHECK_MESSAGE(text.find(words) != std::string::npos, text);
    return found[0];
  }
  void set_vote(NodeId node, bool voting) {
    post(fmt::format("SpNodeSetVoting/{}", node), fmt::format(R"({{"voting":{}}})", voting));
  }
  void cure(const Value& finding, const std::string& command) {
    CHECK_EQ(finding["cure"]["command"].text_or_empty(), command);
    post(finding["cure"]["path"].text_or_empty(), api::to_json(finding["cure"]["body"]));
  }
  // Empty if it may stop.
  std::string why_not_stop(const std::string& call) {
    const Value answer = data("GET", call);
    std::string text;
    for (const Value& reason : answer["reasons"].elements()) text += reason.text_or_empty() + "\n";
    CHECK_EQ(answer["mayStop"].boolean_or_false(), text.empty());
    return text;
  }
  bool refuses(const std::string& path, const std::string& json, std::string_view words) {
    const Response response = call("POST", path, json);
    CHECK_MESSAGE(mentions(response, words), response.body);
    return response.status >= 400;
  }
};

}  // namespace

TEST_CASE("two rooms: a healthy cluster has one note, and its lists show the rooms") {
  TwoRoomsBench bench;
  CHECK(bench.findings("ROOM-SETUP").empty());
  CHECK_EQ(bench.only("SINGLE-POINT", "one room or of the witness")["severity"].text_or_empty(),
           "note");
  const Value status = bench.data("GET", "SpStatus");
  REQUIRE_EQ(status["rooms"].elements().size(), 2);
  const Value& west = status["rooms"].elements()[1];
  CHECK_EQ(west["name"].text_or_empty(), "west");
  CHECK_EQ(west["voters"]["up"].integer_or_zero(), 2);
  CHECK_EQ(west["disks"]["all"].integer_or_zero(), 4);
  CHECK_EQ(west["space"]["capacity"].integer_or_zero(), int64_t{4} << 40);
  CHECK_EQ(bench.data("GET", "SpNodesList")["2"]["room"].text_or_empty(), "east");
  CHECK_EQ(bench.member.row.templates.at("t").min_copies, 2);
}

TEST_CASE("two rooms: the note names a template that needs three copies for a write") {
  TwoRoomsBench bench;
  bench.post("VolumeTemplateUpdate/t", R"({"minCopies":3})");
  bench.only("SINGLE-POINT", "stops the writes to template t");
  bench.create("v", R"("template":"t","size":1073741824)");
  CHECK_NE(bench.why_not_stop("SpRoomCheckStop/west").find("--min-copies"), std::string::npos);
}

TEST_CASE("two rooms: each cure of unequal votes works") {
  TwoRoomsBench bench;
  bench.set_vote(4, false);
  bench.cure(bench.only("ROOM-SETUP", "room east has 2 of the 4 votes"), "sp-node voting 4 yes");
  CHECK(bench.findings("ROOM-SETUP").empty());
  map::PutNode third = state::test::put_node(6);
  third.node.room = "east";
  bench.agree(third);
  bench.cure(bench.only("ROOM-SETUP", "room east has 3 of the 6 votes"), "sp-node voting 6 no");
  CHECK(bench.findings("ROOM-SETUP").empty());
}

TEST_CASE("two rooms: the witness must vote, and stand in neither room") {
  TwoRoomsBench bench;
  bench.set_vote(5, false);
  bench.cure(bench.only("ROOM-SETUP", "no node outside the two rooms votes"),
             "sp-node voting 5 yes");
  CHECK(bench.findings("ROOM-SETUP").empty());
  put_into_room(bench, 5, "west");
  bench.only("ROOM-SETUP", "the witness, node 5, is in room west");
  CHECK(bench.findings("SINGLE-POINT").empty());
  bench.set_vote(5, false);
  bench.only("ROOM-SETUP", "add a witness");
}

TEST_CASE("two rooms: a witness is too far from a round trip of 100 ms on") {
  TwoRoomsBench bench;
  for (auto& [id, node] : bench.member.row.nodes) node.address = fmt::format("10.0.0.{}:4700", id);
  member::ServiceReport& report = bench.member.report_list.emplace_back();
  report.service = {ServiceKind::beacon, 1, 1};
  report.node.networks.address = bench.member.row.nodes.at(1).address;
  report.node.networks.ways = {{2, 0, wire::WayState::good, 0, 100, 0},
                               {5, 0, wire::WayState::good, 0, 99'999, 0}};
  CHECK(bench.findings("ROOM-SETUP").empty());
  CHECK(bench.findings("NETWORK-SLOW").empty());
  report.node.networks.ways[1].round_trip_us = 100'000;
  bench.only("ROOM-SETUP", "between the witness, node 5, and node 1");
}

TEST_CASE("two rooms: each needs a management service") {
  TwoRoomsBench bench;
  bench.member.row.services.erase({ServiceKind::mgmt, 3, 1});
  bench.only("ROOM-SETUP", "only room east runs sp-mgmt");
}

TEST_CASE("two rooms: three copies are a fault across the rooms, and a choice within one") {
  TwoRoomsBench bench;
  bench.post("PlacementGroupUpdate/near", R"({"addDisks":[10,11,20,21]})");
  bench.post("VolumeTemplateCreate", R"({"name":"near","placeAll":"near","replication":2})");
  CHECK(bench.findings("ROOM-SETUP").empty());
  bench.only("SINGLE-POINT", "stops the writes to template near");
  bench.post("VolumeTemplateCreate",
             R"({"name":"old","placeAll":"ssd","replication":3,"diskSets":16})");
  bench.create("v", R"("template":"old","size":1073741824)");
  bench.complete_recoveries();
  CHECK_NE(bench.why_not_stop("SpRoomCheckStop/west").find("four copies"), std::string::npos);
  const auto protection = [&bench](const char* name) {
    return map::protection_of(bench.member.row, bench.member.row.templates.at(name).group);
  };
  CHECK_EQ(map::weakening(protection("t"), protection("old")),
           "3 copies instead of 4, and no protection against the loss of a room");
  bench.cure(bench.only("ROOM-SETUP", "template old spreads 3 copies over both rooms"),
             "sp-template update old --copies 4");
  CHECK(bench.findings("ROOM-SETUP").empty());
}

TEST_CASE("two rooms: a new template on the disks of both has four copies") {
  TwoRoomsBench bench;
  bench.post("PlacementGroupUpdate/near", R"({"addDisks":[10,11,20,21]})");
  bench.post("VolumeTemplateCreate", R"({"name":"near","placeAll":"near"})");
  bench.post("VolumeTemplateCreate", R"({"name":"both","placeAll":"ssd"})");
  CHECK_EQ(bench.member.row.templates.at("near").copies, 3);
  CHECK_EQ(bench.member.row.templates.at("both").copies, 4);
}

TEST_CASE("two rooms: a lost room is one finding") {
  TwoRoomsBench bench;
  bench.agree(map::NodeDown{4});
  CHECK(bench.findings("ROOM-DOWN").empty());
  bench.agree(map::NodeDown{3});
  const Value lost = bench.only("ROOM-DOWN",
                                "room west is down, with disks 30, 31, 40, 41, and "
                                "room east serves alone; nodes 3, 4 do not answer");
  CHECK(lost["urgent"].boolean_or_false());
  CHECK(bench.findings("FAULT-SETS-DOWN").empty());
  bench.only("NODE-DOWN", "one more voting node fails");
  for (const NodeId node : {3, 4}) bench.set_vote(node, false);
  CHECK(bench.findings("ROOM-SETUP").empty());
}

TEST_CASE("two rooms: one command puts a whole room into maintenance") {
  TwoRoomsBench bench;
  bench.create("v", R"("template":"t","size":1073741824)");
  CHECK(bench.refuses("SpRoomMaintenanceSet/north", R"({"duration":60})", "no node is in room"));
  CHECK(bench.refuses("SpRoomMaintenanceComplete/west", "", "is not in maintenance"));
  CHECK_EQ(bench.why_not_stop("SpRoomCheckStop/west"), "");
  bench.post("SpRoomMaintenanceSet/west", R"({"duration":600,"description":"power"})");
  CHECK_EQ(bench.member.row.maintenance.size(), 2);
  CHECK_EQ(bench.why_not_stop("SpNodeCheckStop/3"), "");
  for (const char* call : {"SpNodeCheckStop/1", "SpNodeCheckStop/5", "SpRoomCheckStop/east"})
    CHECK_NE(bench.why_not_stop(call), "");
  CHECK(bench.refuses("SpRoomMaintenanceSet/east", R"({"duration":60})", "may not be stopped"));
  for (const NodeId node : {3, 4}) bench.agree(map::NodeDown{node});
  bench.only("MAINTENANCE", "room west is in maintenance");
  CHECK(bench.findings("ROOM-DOWN").empty());
  bench.post("SpRoomMaintenanceComplete/west");
  CHECK(bench.member.row.maintenance.empty());
  bench.only("ROOM-DOWN", "room west");
}

TEST_CASE("two rooms: a room may stop only while the other one and the witness are complete") {
  TwoRoomsBench bench;
  bench.create("v", R"("template":"t","size":1073741824)");
  bench.agree(map::NodeDown{5});
  CHECK_NE(bench.why_not_stop("SpRoomCheckStop/west").find("bring node 5 back"), std::string::npos);
  bench.agree(map::NodeUp{5});
  bench.agree(map::DiskFailed{.disk = 30, .start_id = 3, .why = "broken"});
  CHECK_EQ(bench.why_not_stop("SpRoomCheckStop/west"), "");
  CHECK_NE(bench.why_not_stop("SpRoomCheckStop/east").find("disk 30 is offline"),
           std::string::npos);
  CHECK_NE(bench.why_not_stop("SpNodeCheckStop/4"), "");
  bench.post("SpRoomMaintenanceSet/east", R"({"duration":60,"force":true})");
}

TEST_CASE("two rooms: four copies go without erasure coding and without special places") {
  TwoRoomsBench bench;
  bench.post("PlacementGroupUpdate/near", R"({"addDisks":[10,11,20,21]})");
  CHECK(bench.refuses("SpTemplateErasure/t", R"({"scheme":"2+2"})", "across two rooms"));
  CHECK(
      bench.refuses("VolumeTemplateUpdate/t", R"({"placeTail":"near"})", "leave out --place-head"));
  CHECK(
      bench.refuses("VolumeTemplateUpdate/t", R"({"placeHead":"near"})", "leave out --place-head"));
  CHECK(bench.refuses("VolumeTemplateCreate", R"({"name":"u","placeAll":"near","replication":4})",
                      "two disks of room west"));
  CHECK(bench.refuses("VolumeTemplateCreate", R"({"name":"u","placeAll":"ssd","replication":5})",
                      "replication"));
  bench.post("VolumeTemplateCreate", R"({"name":"u","placeAll":"ssd","replication":4})");
}

TEST_CASE("two rooms: a fourth copy is refused with the advice to name the rooms") {
  StateBench bench(map::level_of_rooms);
  const std::string four = R"({"replication":4})";
  CHECK(mentions(bench.call("POST", "DryRun/VolumeTemplateUpdate/t", four),
                 "need exactly two rooms"));
  name_two_rooms(bench);
  bench.post("DryRun/VolumeTemplateUpdate/t", four);
}

TEST_CASE("two rooms: a drained disk gives its copies to its own room") {
  TwoRoomsBench bench;
  CHECK_FALSE(mentions(bench.call("GET", "SpDisksCheckRemoval/30"), "two in each room"));
  CHECK(mentions(bench.call("GET", "SpDisksCheckRemoval/30,31"), "two in each room"));
  bench.post("DiskSoftEject/30", R"({"force":true})");
  bench.complete_recoveries();
  for (const auto& [id, set] : bench.member.row.sets) {
    CHECK_EQ(std::ranges::count(set.target, 31), 1);
    CHECK_EQ(std::ranges::count_if(set.target, [](DiskId disk) { return disk < 30; }), 2);
  }
}

}  // namespace sp::mgmt::test
