// Exports, portals, hosts and shares: what is refused, and what moves when.
#include "unit/consensus/state/targets.h"

#include <filesystem>
#include <fstream>

namespace sp::state::test {

using namespace sp::map;

TEST_CASE_FIXTURE(Targets, "the command that says that a node is down moves all that it had") {
  for (VolumeId volume = 1; volume <= 6; ++volume) done(exporting(volume));
  const NodeId node = service_of_client(owner(1)).node;
  const uint32_t before = generation(1);
  done(SetReservation{{1, 1, 1, 1, "a", {{"a", 5}}}, owner(1), before});
  done(NodeDown{node});
  std::map<ClientId, int> counts;
  for (VolumeId volume = 1; volume <= 6; ++volume) ++counts[owner(volume)];
  CHECK_EQ(counts.size(), 2u);
  CHECK_EQ(counts.begin()->second, 3);
  CHECK(map().attachment(1, at(node)) == nullptr);
  CHECK(generation(1) > before);
  CHECK(counts.contains(map().portals.at(portal(node)).holder));
  CHECK_EQ(map().reservations.at(1).holder, "a");
  refused(SetReservation{{1, 2}, at(node), before}, Code::stale, "does not own");
}

TEST_CASE_FIXTURE(Targets, "a service that is just back gets nothing while others could") {
  done(exporting(1));
  done(MoveExport{1, at(1)});
  start(1);
  CHECK(owner(1) != at(1));
  CHECK(map().portals.at(portal(1)).holder != at(1));
  for (VolumeId volume = 2; volume <= 5; ++volume) done(exporting(volume));
  for (VolumeId volume = 2; volume <= 5; ++volume) CHECK(owner(volume) != at(1));
  refused(ReturnHome{at(1), start_of(1) - 1}, Code::stale, "not up");
  done(ReturnHome{at(1), start_of(1)});
  done(exporting(6));
  CHECK_EQ(owner(6), at(1));
  const auto moves = balance_exports(map());
  REQUIRE_EQ(moves.size(), 1u);
  CHECK_EQ(moves[0].to, at(1));
}

TEST_CASE_FIXTURE(Targets, "an exported volume is nobody else's, also while it has no owner") {
  done(exporting(1));
  SUBCASE("served") {}
  SUBCASE("without a service") {
    for (NodeId node = 1; node <= 3; ++node) stop(node);
    CHECK_EQ(owner(1), 0);
  }
  const std::string named = "exported by target group 'g'";
  refused(DeleteVolume{1}, Code::refused, named);
  refused(TrashVolume{1, 1, 2}, Code::refused, named);
  refused(reassign(1, {4}), Code::refused, named);
  refused(reassign(1, {4}, {}, true), Code::refused, named);
  refused(ReassignBeside{{{1, {4}}}}, Code::refused, named);
  refused(Reassign{{{1, {}, {4}}}, true}, Code::refused, named);
  refused(Reassign{{{1, {}, {}, {}, true}}, true}, Code::refused, named);
  refused(PutShare{{1, "s", "10.2.0.1", 24, "::/0"}}, Code::refused, named);
  done(Reassign{{{1, {}, {4}}}});
  done(DeleteExport{1});
  done(reassign(1, {3}));
  refused(exporting(1), Code::refused, "attached read-write at client 3");
  PutExport forced = exporting(1);
  forced.force = true;
  done(forced);
  CHECK(map().attachment(1, 3) == nullptr);
}

TEST_CASE_FIXTURE(Targets, "an owner cannot be talked out of its attachment") {
  done(exporting(1));
  refused(reassign(1, {}, {owner(1)}), Code::refused, "exported");
  refused(OfferDetach{{{1, {}, {}, {owner(1)}}}}, Code::refused, "exported");
  refused(AttachmentGone{1, owner(1), generation(1)}, Code::refused, "exported");
}

TEST_CASE_FIXTURE(Targets, "a reservation that is asked for twice is kept once") {
  done(exporting(1));
  const SetReservation set{{1, 1, 1, 0, "", {{"a", 5}}}, owner(1), generation(1)};
  done(set);
  CHECK(apply(set).changes.empty());
  refused(SetReservation{{1, 1}, owner(1), generation(1)}, Code::stale, "changed meanwhile");
  done(DeleteExport{1});
  CHECK(map().reservations.empty());
}

TEST_CASE_FIXTURE(Targets, "targets keep their names, and a number does not soon come again") {
  done(create_volume("v-1"));
  done(exporting(1));
  done(exporting(7));
  CHECK_EQ(map().exports.at(1).name, "iqn.2026-01.internal.sp.7:v-1");
  CHECK_EQ(map().exports.at(7).name, "iqn.2026-01.internal.sp.7:v-1.7");
  done(DeleteExport{1});
  done(exporting(2));
  CHECK_EQ(map().exports.at(2).number, 3u);
  refused(NameTargets{"iqn.2020-01.example"}, Code::refused, "by its name");
  refused(NameTargets{"IQN 1"}, Code::invalid, "iqn.YYYY-MM");
}

TEST_CASE_FIXTURE(Targets, "an export that is made again has the name that its hosts know") {
  done(RaiseFeatureLevel{9});
  done(create_volume("v-1"));
  for (const VolumeId volume : {1, 7, 2}) done(exporting(volume));
  done(UpdateVolume{.volume = 2, .rename = "renamed"});
  for (const VolumeId volume : {1, 7, 2}) done(DeleteExport{volume});
  for (const VolumeId volume : {7, 1, 2}) done(exporting(volume));
  CHECK_EQ(map().exports.at(1).name, "iqn.2026-01.internal.sp.7:v-1");
  CHECK_EQ(map().exports.at(7).name, "iqn.2026-01.internal.sp.7:v-1.7");
  CHECK_EQ(map().exports.at(2).name, "iqn.2026-01.internal.sp.7:v-2");
  CHECK(map().volumes.at(2).tags.empty());
  for (const VolumeId volume : {1, 7, 2}) done(DeleteExport{volume});
  done(create_volume("V_2"));  // takes the place of the renamed one
  done(exporting(8));
  done(exporting(2));
  CHECK_EQ(map().exports.at(8).name, "iqn.2026-01.internal.sp.7:v-2");
  CHECK_EQ(map().exports.at(2).name, "iqn.2026-01.internal.sp.7:renamed");
  for (const VolumeId volume : {8, 2}) done(DeleteExport{volume});
  done(NameTargets{"iqn.2020-01.example"});
  done(exporting(1));
  CHECK_EQ(map().exports.at(1).name, "iqn.2020-01.example:v-1");
}

TEST_CASE_FIXTURE(Targets, "no address floats that is something else's") {
  PutNode node = put_node(4);
  node.node.address = "10.0.0.4:4100";
  done(node);
  refused(AddPortal{"g", "10.0.0.4", 3260}, Code::exists, "address of node 4");
  refused(AddPortal{"g", "10.1.0.1", 3261, 0, at(2)}, Code::exists, "portal 10.1.0.1:3260");
  refused(AddPortal{"g", "10.1.0.1", 3261, 0, at(2), true}, Code::exists, "floats");
  refused(PutShare{{1, "s", "::ffff:10.1.0.100", 0, "::/0"}}, Code::exists, "portal");
  for (const char* ip : {"", "0.0.0.0", "::", "224.0.0.1", "10.1.0.0/24", "host", "10.1.0.256"})
    refused(AddPortal{"g", ip, 3260}, Code::invalid, "IP address of one host");
  done(AddPortal{"g", "10.0.0.4", 3260, 0, at(4)});
  CHECK(map().portals.at("10.0.0.4:3260").fixed);
  CHECK_EQ(map().portals.at("10.0.0.4:3260").holder, 0);
  CHECK_EQ(map().portals.at(portal(1)).prefix, 24);
  done(AddPortal{"g", "FD00:0::1", 3260, 64});
  CHECK(map().portals.at("[fd00::1]:3260").holder != map().portals.at("10.1.0.100:3260").holder);
  done(NodeDown{4});
  refused(RemoveNode{4}, Code::refused, "cannot be removed");
}

TEST_CASE_FIXTURE(Targets, "hosts have names and secrets that their protocol can use") {
  refused(PutTargetHost{"iqn.2026-01.EXAMPLE:host"}, Code::exists, "exists");
  refused(PutTargetHost{"web 1"}, Code::invalid, "NQN");
  refused(PutTargetHost{"iqn.a", true, {}, "secret"}, Code::invalid, "needs a user");
  refused(PutTargetHost{"iqn.a", true, "u", "same", "t", "same"}, Code::invalid, "different");
  refused(PutTargetHost{"nqn.a", true, {}, "secret"}, Code::invalid, "gen-dhchap-key");
  refused(PutTargetHost{"nqn.a", true, {}, {}, {}, {}, {"10.0.0.0/33"}}, Code::invalid, "network");
  done(PutTargetHost{"nqn.a"});
  refused(PutExport{1, "g", {"nqn.a"}}, Code::invalid, "does not speak iscsi");
  done(exporting(1));
  refused(DeleteTargetHost{"iqn.2026-01.example:Host"}, Code::refused, "unexport");
  refused(DeleteTargetGroup{"g"}, Code::refused, "unexport");
}

TEST_CASE_FIXTURE(Targets, "a physical block has one sector or eight") {
  PutExport put = exporting(1);
  for (const int bytes : {0, 1024, 8192}) {
    put.physical_block_bytes = static_cast<uint16_t>(bytes);
    refused(put, Code::invalid, "512 or 4096");
  }
  put.physical_block_bytes = 512;
  done(put);
}

TEST_CASE_FIXTURE(Targets, "a share goes to the service of another node, under a new generation") {
  done(PutShare{{1, "home", "10.2.0.1", 24, "10.2.0.0/24"}});
  CHECK_EQ(owner(1), 0);
  done(up(1, Protocol::nfs));
  done(up(2, Protocol::nfs));
  const uint32_t before = generation(1);
  done(NodeDown{1});
  CHECK_EQ(owner(1), target_client(Protocol::nfs, 2));
  CHECK(generation(1) > before);
  refused(MoveExport{1, 0}, Code::refused, "no other service");
  refused(DeleteVolume{1}, Code::refused, "share 'home'");
}

TEST_CASE("the copy of the state for people has no secret, and is whole without") {
  std::string folder = (std::filesystem::temp_directory_path() / "secrets_XXXXXX").string();
  REQUIRE(mkdtemp(folder.data()) != nullptr);
  const std::string file = folder + "/state.db";
  Targets world;
  world.done(PutTargetHost{"iqn.a", true, "user-of-a", "known-to-nobody"});
  world.done(Targets::exporting(1));
  world.done(SetReservation{{1, 1, 1, 1, "a", {{"a", 5}}}, world.owner(1), world.generation(1)});
  {
    const auto state = State::open(file);
    REQUIRE((*state)->restore(world.state().snapshot()).ok());
    const PutTargetHost other{"iqn.b", true, "user-of-b", "known-to-nobody-else"};
    REQUIRE((*state)->apply(world.map().index + 1, other).status.ok());
  }
  std::ifstream in(file, std::ios::binary);
  const std::string content(std::istreambuf_iterator<char>(in), {});
  CHECK(content.find("user-of-b") != std::string::npos);
  CHECK(content.find("known-to-nobody") == std::string::npos);
  CHECK(State::open(file).ok());
  std::filesystem::remove_all(folder);
}

TEST_CASE_FIXTURE(Targets, "a thousand exports move in one command that fits into a message") {
  stop(2), stop(3);
  for (VolumeId volume = 7; volume < 1007; ++volume) {
    done(create_volume("many" + std::to_string(volume)));
    done(exporting(volume));
  }
  start(2);
  const Applied applied = apply(NodeDown{1});
  Writer changes;
  for (const Change& change : applied.changes) encode(changes, change);
  MESSAGE("bytes of changes: ", changes.size());
  CHECK(changes.size() < limits::message_body_bytes_max / 4);
  CHECK_EQ(owner(1006), at(2));
}

}  // namespace sp::state::test
