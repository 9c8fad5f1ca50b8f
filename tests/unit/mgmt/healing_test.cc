// Self-healing: the job, the command and sp-status together, over the real state.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/heal_rules.h"
#include "cluster/map/rooms.h"
#include "two_rooms.h"

namespace sp::mgmt::test {

namespace {

// The delay is a minute. Nodes 1 to 4 have the disks 10, 11 to 40, 41, of 1000 MiB each.
struct HealBench : StateBench {
  using Disks = std::vector<DiskId>;
  explicit HealBench(bool has_rooms = false)
      : StateBench(has_rooms ? map::level_of_rooms : feature_level_least) {
    if (has_rooms) form_two_rooms(*this);
    post("SpHealingSet", R"({"afterSeconds":60})");
    fill(100);
  }

  // So much is stored, in three copies. Each disk reports what it has now.
  void fill(uint64_t size_mib) {
    std::map<DiskId, uint64_t> used;
    for (const auto& [id, set] : member.row.sets) {
      stored->usage.sets[id] = (size_mib << 20) / 64;
      for (const DiskId disk : set.acting) used[disk] += stored->usage.sets[id];
    }
    member.report_list.clear();
    for (const auto& [id, disk] : member.row.disks) {
      member::ServiceReport& row = member.report_list.emplace_back();
      row.service = disk.server;
      row.report.disks = {{id, 1000 * 256, used[id] / 4096}};
    }
  }
  void happen(const map::Command& command) {
    agree(command);
    api->map_changed();
  }
  void pass(int seconds) { world.run_for(std::chrono::seconds(seconds)); }
  void fail_disk(DiskId id) {
    happen(map::DiskFailed{.disk = id, .start_id = id / 10U, .why = "broken"});
    activate_all();
  }
  void return_disk(DiskId id, uint64_t uuid = 0) {
    map::Disk row = state::test::disk(id, state::test::server(id / 10));
    if (uuid != 0) row.uuid = uuid;
    happen(map::DiskReturned{.disk = row, .start_id = id / 10U});
    activate_all();
  }
  void fail_node(NodeId node) {
    happen(map::NodeDown{node});
    activate_all();
  }
  void return_node(NodeId node) {
    const ServiceId id = state::test::server(node);
    const auto first = static_cast<DiskId>(node * 10);
    happen(map::NodeUp{node});
    happen(state::test::service_up(
        id, node, {state::test::disk(first, id), state::test::disk(first + 1, id)}));
    activate_all();
  }
  void add_node(NodeId node) {
    happen(state::test::put_node(node));
    return_node(node);
    const auto first = static_cast<DiskId>(node * 10);
    happen(map::UpdatePlacementGroup{.name = "ssd", .add = {first, DiskId(first + 1)}});
    recover();
    fill(100);
  }
  void recover() {
    complete_recoveries();
    happen(map::SetHealing{});
  }

  size_t targets(DiskId disk) const {
    return std::ranges::count_if(member.row.sets, [disk](const auto& row) {
      return std::ranges::count(row.second.target, disk) > 0;
    });
  }
  bool is_whole() const {
    return std::ranges::all_of(member.row.sets, [this](const auto& row) {
      return row.second.acting.size() == 3 && !map::is_crowded(member.row, row.second.acting);
    });
  }
  size_t proposed() const {
    return std::ranges::count_if(
        member.commands, [](const map::Command& command) { return command.is<map::HealDisks>(); });
  }
  bool healed(DiskId disk) const { return map::is_healed(member.row, disk); }
  std::string waits_for(const char* which = "down") {
    return std::string(data("GET", "SpHealing")[which]["waitsFor"].text_or_empty());
  }
  // The findings HEALING, one after the other.
  std::string said() {
    std::string text;
    const Value status = data("GET", "SpStatus");
    for (const Value& finding : status["warnings"].elements())
      if (finding["code"].text_or_empty() == "HEALING")
        text += fmt::format("{}{}: {}", text.empty() ? "" : " | ",
                            finding["severity"].text_or_empty(), finding["text"].text_or_empty());
    return text;
  }
  void code() {
    happen(map::SetCoding{1, 2, 1000, map::coding_bytes_per_second});
    recover();
  }
  void count_coded(uint64_t size_mib) {
    member.report_list[0].report.news.coding.groups = {
        {.group = 1, .sets = 64, .blocks_coded = size_mib * 256}};
  }
  void add_template(const std::string& name, uint8_t copies, const Disks& disks) {
    happen(map::UpdatePlacementGroup{.name = name, .add = disks});
    map::PutTemplate command = state::test::put_template(name);
    command.row.place_all = name;
    command.row.copies = copies;
    command.row.min_copies = std::min<uint8_t>(copies, 2);
    happen(command);
    recover();
    fill(100);
  }
  size_t targets_of(GroupId group, DiskId disk) const {
    return std::ranges::count_if(member.row.sets, [&](const auto& row) {
      return row.first.group == group && std::ranges::count(row.second.target, disk) > 0;
    });
  }
};

}  // namespace

TEST_CASE_FIXTURE(HealBench, "healing: a disk that stays down is rebuilt after the delay") {
  fail_disk(20);
  pass(59);
  CHECK_EQ(proposed(), 0);
  CHECK_EQ(waits_for(), "delay");
  CHECK_EQ(data("GET", "SpHealing")["down"]["secondsLeft"].integer_or_zero(), 2);
  CHECK_EQ(said(), "");
  pass(2);
  CHECK_EQ(targets(20), 0);
  CHECK_EQ(said(), "note: the copies of disk 20 are being rebuilt on other disks");
  // A disk set begins its recovery only after its new epoch is active.
  for (auto& [id, set] : member.row.sets) set.recovering.clear();
  CHECK_EQ(said(), "note: the copies of disk 20 are being rebuilt on other disks");
  recover();
  CHECK(is_whole());
  CHECK_EQ(said(), "note: the copies of disk 20 were rebuilt on other disks");
  pass(600);
  CHECK_EQ(proposed(), 1);
  post("DiskForget/20");
  CHECK_EQ(said(), "");
}

TEST_CASE_FIXTURE(HealBench, "healing: a disk that fails later does not delay the first one") {
  fail_disk(20);
  pass(30);
  fail_node(2);
  pass(40);
  CHECK(healed(20));
  CHECK_FALSE(healed(21));
  pass(21);
  CHECK(healed(21));
}

TEST_CASE_FIXTURE(HealBench, "healing: the disks of a node are one command, there and back") {
  const size_t share = targets(20);
  fail_node(2);
  pass(40);
  CHECK_EQ(waits_for(), "delay");
  pass(21);
  CHECK_EQ(last_command<map::HealDisks>(*this).disks, (Disks{20, 21}));
  recover();
  CHECK(is_whole());
  return_node(2);
  pass(59);
  CHECK_EQ(waits_for("back"), "delay");
  pass(2);
  CHECK_EQ(proposed(), 2);
  CHECK(member.row.disk_care.empty());
  CHECK_EQ(targets(20), share);
  CHECK_EQ(targets(21), share);
  CHECK(is_whole());  // the copies that leave stay until the new ones are complete
}

TEST_CASE_FIXTURE(HealBench, "healing: a disk that returns early keeps its sets, and counts anew") {
  const auto before = member.row.sets;
  fail_disk(20);
  pass(50);
  return_disk(20);
  recover();
  pass(1);
  fail_disk(20);
  pass(50);
  return_disk(20);
  pass(600);
  CHECK_EQ(proposed(), 0);
  for (const auto& [id, set] : before) CHECK_EQ(member.row.sets.at(id).target, set.target);
}

TEST_CASE_FIXTURE(HealBench, "healing: a disk that fails again at once does not stop its rebuild") {
  fail_disk(20);
  pass(61);
  for (int round = 0; round < 5; ++round) {
    return_disk(20);
    pass(30);
    fail_disk(20);
  }
  CHECK_EQ(proposed(), 1);
  CHECK_EQ(targets(20), 0);
}

TEST_CASE_FIXTURE(HealBench, "healing: another disk under the number of a healed one is used") {
  fail_disk(20);
  pass(61);
  return_disk(20, 4711);
  post("SpHealingSet", R"({"healing":false})");
  pass(61);
  CHECK(targets(20) > 0);
  recover();
  CHECK(is_whole());
}

TEST_CASE_FIXTURE(HealBench, "healing: the drain of an administrator is never undone") {
  bool is_first = false;
  SUBCASE("before the disk fails") { is_first = true; }
  SUBCASE("after it was healed") {}
  if (is_first) post("DiskSoftEject/20");
  fail_disk(20);
  pass(61);
  CHECK_EQ(proposed(), is_first ? 0 : 1);
  post("DiskSoftEject/20");
  return_disk(20);
  pass(600);
  CHECK_EQ(targets(20), 0);
  agreed.refused(map::HealDisks{{20}, true, 1}, Code::stale, "not a healed disk");
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits for a paused drain, unless that disk is empty") {
  post("DiskSoftEject/20");
  SUBCASE("with copies") {
    post("DiskSoftEjectPause/20");
    fail_disk(20);
    pass(600);
    CHECK_EQ(proposed(), 0);
    CHECK_EQ(waits_for(), "paused");
  }
  SUBCASE("empty") {
    recover();
    post("DiskSoftEjectPause/20");
    fail_disk(20);
    fail_disk(30);
    pass(61);
    CHECK(healed(30));
  }
}

TEST_CASE_FIXTURE(HealBench, "healing: two nodes of one rack are one fault set") {
  add_node(5);
  for (const NodeId id : {4, 5}) {
    map::PutNode put = state::test::put_node(id);
    put.node.fault_set = "rack";
    happen(put);
  }
  recover();
  fail_node(4);
  fail_node(5);
  pass(61);
  CHECK_EQ(last_command<map::HealDisks>(*this).disks, (Disks{40, 41, 50, 51}));
  recover();
  CHECK(is_whole());
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits for maintenance, and the delay begins at its end") {
  post("MaintenanceSet", R"({"nodeId":2,"duration":600})");
  fail_node(2);
  pass(300);
  CHECK_EQ(said(), "note: the copies of disks 20, 21 are not rebuilt: node 2 is in maintenance");
  pass(355);
  CHECK_EQ(proposed(), 0);
  pass(10);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits for the maintenance of another node") {
  post("MaintenanceSet", R"({"nodeId":3,"duration":600})");
  fail_disk(20);
  pass(300);
  CHECK_EQ(waits_for(), "maintenance");
  agreed.refused(map::HealDisks{{20}, false, member.time().now_ms}, Code::refused,
                 "in maintenance");
  post("MaintenanceComplete", R"({"nodeId":3})");
  pass(1);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits for a third fault set") {
  fail_node(2);
  pass(61);
  recover();
  fail_node(3);
  pass(600);
  CHECK_EQ(proposed(), 1);
  CHECK_EQ(waits_for(), "placement");
  agreed.refused(map::HealDisks{{30, 31}, false, 1}, Code::refused, "template t has too few");
  return_node(2);
  pass(130);
  recover();
  pass(61);
  CHECK(healed(30));
  recover();
  CHECK(is_whole());
}

TEST_CASE_FIXTURE(HealBench, "healing: within one rack it keeps the copies on three nodes") {
  for (const NodeId id : {1, 2, 3, 4}) {
    map::PutNode put = state::test::put_node(id);
    put.node.fault_set = "rack";
    happen(put);
  }
  recover();
  fail_node(2);
  pass(61);
  CHECK(healed(20));
  recover();
  fail_node(3);
  pass(600);
  CHECK_EQ(proposed(), 1);
  CHECK_EQ(waits_for(), "placement");
  return_node(3);
  recover();
  fail_disk(30);
  pass(61);
  CHECK(healed(30));
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits until the copies fit") {
  fill(2000);
  fail_node(2);
  pass(600);
  CHECK_EQ(proposed(), 0);
  CHECK(said().starts_with(
      "warning: the copies of disks 20, 21 are not rebuilt: disk 10 would be 100 % full"));
  fill(1500);
  pass(61);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: it does not count down to a rebuild that cannot begin") {
  fail_node(2);
  CHECK_EQ(waits_for(), "delay");
  fill(2000);
  pass(11);
  CHECK_EQ(waits_for(), "space");
  fill(100);
  pass(50);
  recover();
  fail_node(3);
  CHECK_EQ(waits_for(), "placement");
}

TEST_CASE_FIXTURE(HealBench, "a disk that is down is not taken into use again") {
  const auto cancel = [this](const char* json) {
    return call("POST", "DiskSoftEjectCancel/20", json);
  };
  fail_disk(20);
  pass(61);
  CHECK(mentions(cancel("{}"), "disk 20 is down, so it cannot be used again"));
  CHECK_EQ(targets(20), 0);
  SUBCASE("unless by force") { CHECK_EQ(cancel(R"({"force":true})").status, 200); }
  SUBCASE("until it is back") {
    return_disk(20);
    CHECK_EQ(cancel("{}").status, 200);
  }
  CHECK_GT(targets(20), 0);
}

TEST_CASE_FIXTURE(HealBench, "a drain that waits for a disk says so, and promises no time") {
  const auto drain = [this] { return data("GET", "SpDisksDraining").elements().at(0); };
  fail_disk(30);
  const std::string why = "its copies cannot leave while disk 30 is down";
  CHECK_EQ(post("DiskSoftEject/20")["note"].text_or_empty(), "the drain waits: " + why);
  complete_recoveries();
  fill(100);
  happen(map::SetHealing{});
  CHECK_EQ(drain()["waitsFor"].text_or_empty(), why);
  CHECK_EQ(drain()["secondsLeft"].integer_or_zero(), 0);
  return_disk(30);
  CHECK_EQ(drain()["waitsFor"].text_or_empty(), "");
  recover();
  CHECK(drain()["empty"].boolean_or_false());
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits until the objects fit") {
  fill(1000);
  for (member::ServiceReport& service : member.report_list) {
    member::DiskReport& disk = service.report.disks[0];
    disk.objects_used = disk.blocks_used / 10;  // 9600 on average
    disk.objects_total = 12'500;
  }
  fail_node(2);
  pass(600);
  CHECK_EQ(proposed(), 0);
  CHECK(said().find("% full of objects") != std::string::npos);
  for (member::ServiceReport& service : member.report_list)
    service.report.disks[0].objects_total = 20'000;
  pass(61);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: the objects of an earlier drain count as on their way") {
  add_node(5);
  fill(1000);
  for (member::ServiceReport& service : member.report_list) {
    member::DiskReport& disk = service.report.disks[0];
    disk.objects_used = disk.blocks_used / 10;  // 7680 on average
    disk.objects_total = 13'000;
  }
  SUBCASE("one node fits") {
    fail_node(2);
    pass(600);
    CHECK(healed(20));
  }
  SUBCASE("two do not") {
    post("DiskSoftEject/30");
    post("DiskSoftEject/31");
    fail_node(2);
    pass(600);
    CHECK(said().find("% full of objects") != std::string::npos);
  }
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits while the free space is not known") {
  SUBCASE("a set does not answer") {
    stored->usage.missing = "disk set 1 of group 1: silent";
    stored->usage.sets.clear();
  }
  SUBCASE("a disk has not reported") { member.report_list.pop_back(); }
  fail_disk(20);
  pass(600);
  CHECK_EQ(waits_for(), "uncounted");
  stored->usage.missing.clear();
  fill(100);
  pass(61);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench,
                  "healing: a disk that returns gets no share that would not fit on it") {
  fail_disk(20);
  pass(61);
  recover();
  fill(1000);
  member.report_list[2].report.disks = {{20, 100 * 256, 0}};
  return_disk(20);
  pass(600);
  CHECK_EQ(waits_for("back"), "space");
  CHECK_EQ(targets(20), 0);
}

TEST_CASE_FIXTURE(HealBench, "healing: columns are rebuilt, or stay if their disks return first") {
  add_node(5);
  code();
  const auto before = member.row.bands;
  fail_node(2);
  pass(61);
  CHECK_EQ(waits_for(), "uncounted");
  count_coded(20'000);
  pass(61);
  CHECK_EQ(waits_for(), "space");
  count_coded(100);
  pass(61);
  REQUIRE(healed(20));
  SUBCASE("rebuilt") {
    recover();
    CHECK(map::columns_on(member.row, 20).empty());
  }
  SUBCASE("returned") {
    return_node(2);
    pass(61);
    size_t kept = 0;
    for (const auto& [id, band] : before)
      for (size_t i = 0; i < band.columns.size(); ++i)
        if (band.columns[i] / 10 == 2) kept += member.row.bands.at(id).wanted[i] == band.columns[i];
    CHECK(kept >= 24);  // of about 26
    recover();
  }
  for (const auto& [id, band] : member.row.bands)
    CHECK_EQ(map::why_not_whole(member.row, band), "");
  CHECK(is_whole());
}

TEST_CASE_FIXTURE(HealBench, "healing: two columns of a band never get one fault set") {
  code();
  count_coded(100);
  fail_node(2);
  pass(600);
  CHECK_EQ(waits_for(), "placement");
  agreed.refused(map::HealDisks{{20, 21}, false, 1}, Code::refused, "template t has too few");
}

TEST_CASE_FIXTURE(HealBench, "healing: the time of day does not change the delay") {
  fail_disk(20);
  pass(10);
  host.set_wall_offset_ms(86'400'000);
  pass(10);
  CHECK_EQ(proposed(), 0);
  host.set_wall_offset_ms(-86'400'000);
  pass(41);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: a service that becomes active continues the count") {
  const ServiceId self{ServiceKind::mgmt, 1, 1}, other{ServiceKind::mgmt, 3, 1};
  happen(state::test::service_up(other, 8));
  happen(map::ServiceDown{self, 7});
  happen(state::test::service_up(self, 7));
  fail_disk(20);
  pass(62);
  CHECK_EQ(proposed(), 0);
  happen(map::ServiceDown{other, 8});
  pass(5);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: the count begins again after a long time without a quorum") {
  fail_disk(20);
  pass(50);
  member.has_lease = false;
  pass(600);
  member.has_lease = true;
  pass(55);
  CHECK_EQ(proposed(), 0);
  pass(10);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: a command that is lost is proposed again") {
  fail_disk(20);
  member.refuse_next = Error(Code::timed_out, "no leader");
  pass(63);
  CHECK_EQ(proposed(), 2);
  CHECK(healed(20));
}

TEST_CASE("healing: it can be turned off") {
  HealBench bench;
  bench.post("SpHealingSet", R"({"healing":false})");
  bench.fail_disk(20);
  bench.pass(1830);
  CHECK_EQ(bench.proposed(), 0);
  CHECK_EQ(bench.said(), "note: the copies of disk 20 are not rebuilt: healing is turned off");
  bench.post("SpHealingSet", R"({"healing":true})");
  bench.pass(1);
  CHECK(bench.healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: only the settings that are given change") {
  post("SpHealingSet", R"({"moveRate":2097152,"splitting":false})");
  const Value shown = data("GET", "SpHealing");
  CHECK(shown["healing"].boolean_or_false());
  CHECK_FALSE(shown["splitting"].boolean_or_false());
  CHECK_EQ(shown["afterSeconds"].integer_or_zero(), 60);
  CHECK_EQ(shown["moveRate"].integer_or_zero(), 2 << 20);
  post("SpHealingSet", R"({"afterSeconds":0})");
  CHECK_EQ(data("GET", "SpHealing")["afterSeconds"].integer_or_zero(), 1800);
  for (const char* wrong : {R"({"moveRate":5})", R"({"afterSeconds":-1})", R"({"heal":true})"})
    CHECK_EQ(error("POST", "SpHealingSet", wrong), "invalidParam");
}

TEST_CASE_FIXTURE(HealBench, "healing: the outages of a disk that never catches up add up") {
  fail_disk(20);
  pass(40);
  return_disk(20);
  pass(100);
  fail_disk(20);
  pass(15);
  CHECK_FALSE(healed(20));
  pass(10);
  CHECK(healed(20));
}

TEST_CASE_FIXTURE(HealBench, "healing: a template that cannot be healed holds up no other") {
  add_template("single", 1, {10, 20});
  add_template("narrow", 3, {10, 20, 30});
  const size_t single = targets_of(2, 20);
  fail_disk(20);
  pass(65);
  CHECK_EQ(targets_of(1, 20), 0);
  CHECK_EQ(targets_of(3, 20), 16);
  CHECK_EQ(waits_for(), "onlyCopy");
  CHECK(said().find("template narrow has too few") != std::string::npos);
  happen(map::UpdatePlacementGroup{.name = "narrow", .add = {40}});
  pass(65);
  CHECK_EQ(targets_of(3, 20), 0);
  CHECK_EQ(targets_of(2, 20), single);
  return_disk(20);
  pass(65);
  CHECK_FALSE(member.row.disk_care.contains(20));
}

TEST_CASE_FIXTURE(HealBench,
                  "healing: a second disk that is down gets no copies, and delays none") {
  fail_disk(20);
  pass(30);
  fail_disk(30);
  const size_t before = targets(30);
  pass(35);
  CHECK_EQ(targets(20), 0);
  CHECK_LE(targets(30), before);
  CHECK_FALSE(healed(30));
  pass(30);
  recover();
  CHECK(is_whole());
}

TEST_CASE_FIXTURE(HealBench, "healing: a set that is down stays, and the others are rebuilt") {
  const Disks gone = member.row.sets.at({1, 0}).target;
  for (const DiskId disk : gone)
    happen(map::DiskFailed{.disk = disk, .start_id = disk / 10U, .why = "broken"});
  pass(65);
  CHECK_EQ(member.row.sets.at({1, 0}).target, gone);
  for (const auto& row : member.row.sets) {
    const Disks& target = row.second.target;
    CHECK_EQ(std::ranges::find_first_of(target, gone) != target.end(),
             map::is_down(member.row, row.second));
  }
  return_disk(gone[0]);
  pass(5);
  CHECK_EQ(targets(gone[1]), 0);
}

TEST_CASE_FIXTURE(HealBench, "healing: it waits while half of the disks are down") {
  for (const DiskId disk : {10, 20, 30, 40})
    happen(map::DiskFailed{.disk = disk, .start_id = disk / 10U, .why = "broken"});
  pass(600);
  CHECK_EQ(proposed(), 0);
  CHECK_EQ(waits_for(), "faultSets");
}

TEST_CASE("healing: it can be kept off while the level is raised, and so can splitting") {
  HealBench bench;
  bench.post("SpFeatureLevelRaise", R"({"level":12,"healing":false,"splitting":false})");
  CHECK(bench.member.row.cluster.healing_off);
  CHECK(bench.member.row.cluster.splitting_off);
}

TEST_CASE("healing: a lost room does not hold up the other, and its copies stay its own") {
  HealBench bench(true);
  for (const NodeId node : {3, 4}) bench.fail_node(node);
  const size_t kept = bench.targets(30);
  bench.pass(70);
  CHECK_EQ(bench.proposed(), 0);
  CHECK_EQ(bench.said(),
           "warning: the copies of disks 30, 31, 40, 41 are not rebuilt: room west is down, and "
           "copies never leave their room");
  bench.fail_disk(20);
  bench.pass(70);
  CHECK(bench.healed(20));
  CHECK_EQ(bench.targets(20), 0);
  CHECK_EQ(bench.targets(21), 64);
  CHECK_EQ(bench.targets(30), kept);
  bench.recover();
  for (const auto& [id, set] : bench.member.row.sets) CHECK_EQ(set.acting.size(), 2);
}

TEST_CASE("healing: the maintenance of a room is a note, and does not hold up the other") {
  HealBench bench(true);
  bench.post("SpRoomMaintenanceSet/west", R"({"duration":600})");
  for (const NodeId node : {3, 4}) bench.fail_node(node);
  bench.pass(70);
  CHECK_EQ(bench.said(),
           "note: the copies of disks 30, 31, 40, 41 are not rebuilt: room west is in maintenance");
  bench.fail_disk(20);
  bench.pass(70);
  CHECK(bench.healed(20));
}

TEST_CASE("healing: a room without a spare node waits, although the other room has one") {
  HealBench bench(true);
  map::PutNode spare = state::test::put_node(6);
  spare.node.room = "east";
  bench.happen(spare);
  bench.return_node(6);
  bench.happen(map::UpdatePlacementGroup{.name = "ssd", .add = {60, 61}});
  bench.recover();
  bench.fill(100);
  for (const NodeId node : {2, 4}) bench.fail_node(node);
  bench.pass(70);
  CHECK(bench.healed(20));
  CHECK_FALSE(bench.healed(40));
  CHECK_NE(bench.said().find("in room west"), std::string::npos);
}

}  // namespace sp::mgmt::test
