// The copies, votes and management services that sp-setup chooses for each shape of a cluster.
#include "tools/setup/shape.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <random>

#include "cluster/map/rooms.h"
#include "tools/setup/change.h"

namespace sp::setup {
namespace {

std::string diskless(int id, const std::string& room = "", const std::string& rack = "") {
  return fmt::format("node n{0} 10.0.0.{0} 2 {1}\n{2}", id, rack,
                     room.empty() ? "" : "room " + room + "\n");
}
std::string server_in(int id, const std::string& room = "", const std::string& rack = "") {
  return diskless(id, room, rack) + "drive /a /a 1 ssd\n";
}
std::string witness_at(int id) { return diskless(id) + "witness\n"; }
const std::string two_servers = server_in(1) + server_in(2);
const std::string two_rooms =
    server_in(1, "east") + server_in(2, "east") + server_in(3, "west") + server_in(4, "west");

// A cluster that carries out its plans.
struct Grown {
  Grown() { view.summary.cluster.feature_level = map::level_of_rooms; }

  // Each returns the text of the plan, or of the refusal.
  std::string create(const std::string& facts) {
    return follow([&] { return plan_cluster(file, *parse_facts(facts)); });
  }
  std::string add(const std::string& facts) {
    return follow([&] { return plan_addition(file, *parse_facts(facts), view, {}); });
  }
  std::string retire(const std::string& name) {
    return follow([&] { return plan_retirement(file, view, use, {name}, false); });
  }

  std::string follow(const auto& plan) {
    const Result<Layout> layout = plan();
    if (!layout.ok()) return layout.error().message();
    file = layout->file;
    const Result<Layout> again = plan();  // after an interruption
    REQUIRE(again.ok());
    CHECK(layout_text(*again) == layout_text(*layout));
    CHECK(again->file.text() == file.text());
    file = layout->final_file.value_or(file);
    for (const PlacedDrive& placed : layout->drives) {
      view.disks[std::to_string(placed.first_id)] = {placed.first_id, placed.node, "/a", true};
      view.groups["all"].disks.push_back(placed.first_id);
    }
    for (const NewTemplate& row : layout->templates)
      view.templates.push_back({row.name, "all", "all", "all", static_cast<uint32_t>(row.copies)});
    start_nodes();
    return layout_text(*layout);
  }

  void start_nodes() {
    for (auto& entry : view.nodes) entry.second = {entry.second.id, "", "", "removed", "", false};
    use.keys.clear();
    for (const auto& [id, node] : file.config().nodes) {
      const std::string key = std::to_string(id);
      view.nodes[key] = {id, node.name, node.address + ":4700", "up", "", node.voting,
                         0,  node.room};
      use.keys.push_back({id, "voter,server,mgmt,target,client", "enrolled"});
      if (node.mgmt) view.services.mgmt[key] = {id, "running", 0, {}};
    }
  }

  // The numbers of the nodes that have a duty, as in "124".
  std::string holders(bool cli::NodeConfig::*duty) const {
    std::string numbers;
    for (const auto& [id, node] : file.config().nodes)
      if (node.*duty) numbers += std::to_string(id);
    return numbers;
  }
  std::string voters() const { return holders(&cli::NodeConfig::voting); }
  std::string managers() const { return holders(&cli::NodeConfig::mgmt); }

  ConfigText file = ConfigText::of_new_cluster("c", "00000000000000aa");
  ClusterView view;
  ClusterUse use;
};

using doctest::Contains;
doctest::String plan_of(const std::string& facts) { return Grown().create(facts).c_str(); }
doctest::String text_of(const std::string& text) { return text.c_str(); }

TEST_CASE("one server keeps two copies if it has two drives, whatever their partitions") {
  CHECK(plan_of(server_in(1) + "drive /b /b 1 ssd\n") == Contains("default all 2\nmin-copies 1\n"));
  CHECK(plan_of(server_in(1) + "drive /b /b 1 ssd\n") != Contains("warning"));
  for (const char* drives :
       {"drive /a /a 2 ssd\n", "drive /a1 /a1 1 ssd a\ndrive /a2 /a2 1 ssd a\n"})
    CHECK(plan_of(diskless(1) + drives) ==
          Contains("default all 1\nmin-copies 1\nremark warning: a single drive"));
  const std::string hard_disks = "drive /a /a 1 hdd\ndrive /b /b 1 hdd\njournal /j\n";
  CHECK(plan_of(diskless(1) + hard_disks) == Contains("only server share /j"));
  CHECK(plan_of(diskless(1) + hard_disks + diskless(2) + hard_disks) != Contains("share /j"));
}

TEST_CASE_FIXTURE(Grown, "a witness votes beside two servers, and manages nothing") {
  const doctest::String plan = text_of(create(two_servers + diskless(3) + witness_at(4)));
  CHECK(plan == Contains("witness 4\n"));
  CHECK(plan == Contains("default all 2\nmin-copies 1\n"));
  CHECK(plan != Contains("warning"));
  CHECK(voters() == "124");
  CHECK(managers() == "12");
  CHECK(text_of(add(witness_at(5))) == Contains("second witness"));
  CHECK(text_of(add(server_in(4))) == Contains("is the witness"));
  CHECK(text_of(add(witness_at(4))) != Contains("vote"));
}

TEST_CASE("a shape that would not do what it promises is refused") {
  const std::string west = server_in(3, "west") + server_in(4, "west") + witness_at(9);
  for (const auto& [facts, words] : std::vector<std::pair<std::string, const char*>>{
           {server_in(1) + witness_at(2), "would have one server"},
           {two_servers + server_in(3) + witness_at(4), "would have 3 servers"},
           {two_servers + witness_at(3) + witness_at(4), "one witness"},
           {diskless(5) + two_servers + witness_at(4), "server with drives first"},
           {two_rooms, "need a witness"},
           {two_rooms + server_in(5) + witness_at(6), "n5 has disks, so it needs"},
           {two_rooms + server_in(5, "north") + witness_at(6), "names a third room"},
           {server_in(1, "east") + server_in(2, "east") + witness_at(6), "would have: east."},
           {server_in(1, "east") + west, "room east keeps two copies"},
           {server_in(1, "east", "a") + server_in(2, "east", "a") + west, "room east keeps"},
           {server_in(1, "east", "a") + server_in(2, "east", "b") + west, "all 4\nmin-copies 2"}}) {
    const Contains expected(words);
    CHECK(plan_of(facts) == expected);
  }
  for (const char* facts : {"witness\ndrive /a /a 1 ssd", "room a\nwitness", "capacity 1"})
    CHECK_FALSE(parse_facts(diskless(1) + facts).ok());
}

TEST_CASE_FIXTURE(Grown, "a cluster grows from one server to three, and is told of its copies") {
  create(server_in(1) + "drive /b /b 1 ssd\n");
  view.summary.cluster.feature_level = map::level_of_rooms - 1;
  CHECK(text_of(add(server_in(2) + witness_at(9))) == Contains("need feature level 12"));
  view.summary.cluster.feature_level = map::level_of_rooms;
  CHECK(text_of(add(server_in(2) + witness_at(9))) != Contains("advice"));
  CHECK(voters() == "123");
  CHECK(text_of(add(server_in(3))) == Contains("run: sp-template update default --copies 3\n"));
  CHECK(text_of(add(server_in(4))) != Contains("--copies"));
  CHECK(text_of(retire("n9")) == Contains("vote 4\n"));
  CHECK(voters() == "124");
}

TEST_CASE_FIXTURE(Grown, "the second server votes only beside a witness or a third server") {
  CHECK(text_of(create(two_servers)) == Contains("all I/O depends on n1"));
  CHECK(text_of(add(witness_at(9))) == Contains("\nvote 2\n"));
  CHECK(text_of(retire("n9")) == Contains("unvote 2\nremark warning: without a witness"));
  CHECK(voters() == "1");
  CHECK(text_of(add(server_in(3))) == Contains("\nvote 2\n"));
  CHECK(voters() == "124");
}

TEST_CASE_FIXTURE(Grown, "the duties of a server pass on within its room") {
  create(two_rooms + witness_at(9));
  CHECK(text_of(add(server_in(6))) == Contains("Write --room east or --room west"));
  CHECK(text_of(add(server_in(6, "north"))) == Contains("one of the two rooms"));
  CHECK(text_of(add(diskless(1, "west"))) == Contains("is in room east"));
  add(server_in(6, "east") + server_in(7, "west"));
  CHECK(voters() == "12345");
  retire("n4");
  CHECK(voters() == "12357");
  CHECK(managers() == "1237");
  CHECK(text_of(retire("n9")) == Contains("the loss of a room stops the other"));
  CHECK(voters() == "1237");
}

TEST_CASE("each room gets two votes and two management services, in a new or a converted cluster") {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  for (int round = 0; round < 12; ++round) {
    std::vector<std::string> rooms{"east", "east", "west", "west"};
    for (auto more = random() % 4; more > 0; --more) rooms.push_back(rooms[random() % 4]);
    std::shuffle(rooms.begin(), rooms.end(), random);
    const size_t old_count = random() % (rooms.size() + 1);
    std::string old, all;
    for (size_t index = 0; index < rooms.size(); ++index) {
      const int id = static_cast<int>(index + 1);
      if (index < old_count) old += server_in(id);
      all += index < old_count ? diskless(id, rooms[index]) : server_in(id, rooms[index]);
    }
    Grown cluster;
    all += witness_at(9);
    CAPTURE(all);
    if (old_count > 0) cluster.create(old);
    CHECK(text_of(old_count > 0 ? cluster.add(all) : cluster.create(all)) ==
          Contains(old_count > 0 ? "default --copies 4" : "default all 4"));
    std::map<std::string, size_t> votes, managers;
    for (const auto& entry : cluster.file.config().nodes) {
      votes[entry.second.room] += entry.second.voting;
      managers[entry.second.room] += entry.second.mgmt;
    }
    CHECK(votes == std::map<std::string, size_t>{{"", 1}, {"east", 2}, {"west", 2}});
    CHECK(managers[""] == 0);
    CHECK(std::min(managers["east"], managers["west"]) >= 2);
  }
}

TEST_CASE_FIXTURE(Grown, "a new drive must keep the data of its node below the planned fill") {
  create(two_servers);
  view.disks.at("201").used_bytes = 900;
  const auto check = [this](const std::string& capacity) {
    const Computer computer = parse_facts(diskless(2) + "drive /b /b 1 ssd\n" + capacity)->front();
    return check_new_drives_suffice(view, *plan_replacement(file, view, computer, {201}, {}));
  };
  CHECK(text_of(check("capacity 999").error().message()) == Contains("at least 1000 B"));
  CHECK(check("capacity 1000").ok());
  CHECK(check("").ok());
}

TEST_CASE_FIXTURE(Grown, "the listing has what sp.toml says, in any spelling") {
  create(diskless(1) + "drive /dev/sdb /dev/disk/by-id/x 2 ssd\n");
  file = *ConfigText::parse(
      file.text() +
          "[host]\nstate_dir = '/s p'\n[ node . 2 ]\nname = 'b'\n"
          "address = 'fd00::2'\nroom = 'r'\nserver.1.disks = [\n'/c', # '/d'\n]\n",
      "f");
  CHECK(listing_text(file) ==
        "id 00000000000000aa\nkey_file /etc/sp/key\ntoken_file /etc/sp/token\nhost_state_dir /s p\n"
        "node 1 n1 10.0.0.1\nmanage 1 yes\ndisk 1 /dev/disk/by-id/x-part1\n"
        "disk 1 /dev/disk/by-id/x-part2\nnode 2 b fd00::2\nroom 2 r\ndisk 2 /c\n"
        "drive 1 /dev/sdb /dev/disk/by-id/x,2\n");
}

}  // namespace
}  // namespace sp::setup
