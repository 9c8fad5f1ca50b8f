// The numbers, servers and groups that sp-setup chooses, and the sp.toml that it writes.
#include "tools/setup/layout.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace sp::setup {
namespace {

const std::string flash_drive = "drive /a /a 1 nvme\n";

std::string nodes_with(int first, int last, const std::string& drives, const char* rest = "2") {
  std::string facts;
  for (int id = first; id <= last; ++id)
    facts += fmt::format("node n{0} 10.0.0.{0} {1}\n{2}", id, rest, drives);
  return facts;
}

ConfigText empty_file() { return ConfigText::of_new_cluster("c", "00000000000000aa"); }
ConfigText file_with(const std::string& rest) {
  return *ConfigText::parse(
      empty_file().text() + "[node.1]\nname = 'n1'\naddress = '10.0.0.1'\nmgmt = true\n" + rest,
      "f");
}
Result<Layout> created(const std::string& facts, const ConfigText& file = empty_file()) {
  return plan_cluster(file, *parse_facts(facts));
}

bool says(const Result<Layout>& layout, const std::string& part) {
  const std::string text = layout.ok() ? layout_text(*layout) : layout.error().message();
  if (text.find(part) != std::string::npos) return true;
  MESSAGE(text);
  return false;
}

struct ThreeNodes {
  ThreeNodes() {
    for (NodeId id = 1; id <= 3; ++id) {
      const auto disk = static_cast<DiskId>(id * 100 + 1);
      view.nodes[std::to_string(id)] = {id, fmt::format("n{}", id), "", "up", "", true, 0};
      view.disks[std::to_string(disk)] = {disk, id, "/a", true};
      view.groups["all"].disks.push_back(disk);
    }
  }
  Result<Layout> add(const std::string& facts, const std::vector<std::string>& groups = {}) const {
    return plan_addition(file, *parse_facts(facts), view, groups);
  }
  void remove(NodeId id) { view.nodes[std::to_string(id)] = {id, "", "", "removed", "", false, 0}; }
  ConfigText file = created(nodes_with(1, 3, flash_drive))->file;
  ClusterView view;
};

TEST_CASE("every new cluster has the group all and the template default") {
  CHECK(says(created(nodes_with(1, 3, flash_drive)),
             "group all 101 201 301\ntemplate default all 3\n"));
  const std::string hard_disk = "drive /b /b 1 hdd\n";
  CHECK(says(created(nodes_with(1, 2, flash_drive + hard_disk)),
             "group all 101 102 201 202\ngroup hdd 102 202\ngroup ssd 101 201\n"
             "template ssd ssd 2\ntemplate hdd hdd 2\ntemplate default ssd 2\n"));
  CHECK(says(created(nodes_with(1, 3, hard_disk) + flash_drive),
             "template default hdd 3\nmin-copies 2\nremark"));
  CHECK(says(created(nodes_with(1, 2, hard_disk) + nodes_with(3, 3, flash_drive)),
             "template default all 3"));
}

TEST_CASE("NVMe drives get their own servers while there are cores, and a repetition keeps them") {
  const std::string drives = flash_drive + "drive /b /b 2 nvme\ndrive /c /c 1 nvme\n";
  const auto first = created(nodes_with(1, 1, drives, "8"));
  CHECK(says(first, "drive 1 1 4711 101 /a /a\ndrive 1 2 4712 102 /b /b1 /b2\ndrive 1 1 4711 104"));
  const auto again = created(nodes_with(1, 1, drives, "64"), first->file);
  CHECK(says(again, layout_text(*first)));
  CHECK(again->file.text() == first->file.text());
  CHECK(created(nodes_with(1, 1, flash_drive), first->file).error().code() == Code::refused);
}

TEST_CASE("a cluster that release 0.2.0 began keeps its one server and its one group") {
  const ConfigText old = file_with("[node.1.server.1]\ndisks = ['/b', '/a']\n");
  const auto again = created(nodes_with(1, 1, "drive /b /b 1 hdd\n" + flash_drive, "64"), old);
  CHECK(says(again, "drive 1 1 4711 102 /a /a\ngroup all 101 102\ntemplate default all 2\n"));
  CHECK(again->file.text() == old.text());
}

TEST_CASE("a drive for journals gets one part for each hard disk, also for disks in service") {
  const std::string drives = flash_drive + "drive /b /b 2 hdd\ndrive /c /c 1 hdd\n";
  const std::string facts = nodes_with(1, 1, drives + "journal /dev/nvme1n1\n");
  const auto first = created(facts);
  CHECK(says(first,
             "journal 1 /dev/nvme1n1 102=/dev/nvme1n1p1 103=/dev/nvme1n1p2 104=/dev/nvme1n1p3"));
  CHECK(first->file.config().nodes.at(1).journals.size() == 3);
  CHECK(created(facts, first->file)->file.text() == first->file.text());
  CHECK(says(created(nodes_with(1, 1, flash_drive + "journal /j\n")), "is for hard disks"));

  ThreeNodes cluster;
  const auto added = cluster.add(nodes_with(2, 2, "drive /a /a 1 hdd\njournal /j\n"));
  CHECK(says(added, "journal 2 /j 201=/j\n"));
  CHECK(added->file.config().nodes.at(2).journals == std::vector<std::string>{"/j"});
}

TEST_CASE_FIXTURE(ThreeNodes, "a drive with too few journals is cut again, if all are free to go") {
  const auto plan = [this](const std::string& holders) {
    return add(nodes_with(2, 2, "drive /c /c 1 hdd\njournal /j " + holders + "\n"));
  };
  CHECK(says(plan("-"), "\ncut 2 /j 1\n"));
  CHECK(says(plan("0 -"), "journal 2 /j 202=/j1\n"));
  CHECK(says(plan("201 0"), "journal 2 /j 202=/j2\n"));
  CHECK_FALSE(says(plan("201 0"), "cut "));
  CHECK(says(plan("201"), "journal 2 /j 201=/j1 202=/j2\n"));
  CHECK(says(plan("201"), "recut 2 /j 2 201\n"));
  CHECK(says(plan("201 -"), "holds a partition that is no journal; nothing was changed"));
  CHECK(says(plan("101"), "holds the journal of disk 101; nothing was changed"));
  view.disks.at("201").is_flash = false;
  CHECK(says(plan("0"), "recut 2 /j 2\n"));
  view.disks.at("201").state = "down";
  CHECK(says(plan("201"), "holds the journal of disk 201; nothing was changed"));
}

TEST_CASE("no rack gets the majority of the votes") {
  const std::string two =
      nodes_with(1, 3, flash_drive, "2 a") + nodes_with(4, 6, flash_drive, "2 b");
  CHECK(says(created(two), "3 copies need disks in 3 fault sets"));
  const auto three = created(two + nodes_with(7, 9, flash_drive, "2 c"));
  CHECK(says(three, "10.0.0.3:4700 no no a"));
  CHECK(says(three, "10.0.0.7:4700 yes yes c"));
}

TEST_CASE("a list of disks grows in each spelling, and all other text stays") {
  for (const std::string form : {"[node.1.server.1]\r\ndisks = [ # ]\r\n '/a'@, # '/a'\r\n]",
                                 "server.1 = { disks = [\"/a\"@] }\n# disks = [\"/a\"]\n"}) {
    const size_t at = form.find('@');
    ConfigText file = file_with(std::string(form).erase(at, 1));
    REQUIRE(file.add_disks(1, 1, {"/b"}).ok());
    CHECK(file.text() == file_with(std::string(form).replace(at, 1, ", \"/b\"")).text());
  }
}

TEST_CASE_FIXTURE(ThreeNodes, "the numbers of removed nodes and forgotten disks stay unused") {
  remove(4);
  file.add_note({207, 2, "/b", {"all"}});
  CHECK(says(add(nodes_with(9, 9, flash_drive) + nodes_with(2, 2, "drive /b /b 1 ssd\n")),
             "group all 501 208\n"));
  for (NodeId id = 5; id <= 62; ++id) remove(id);
  CHECK(says(add(nodes_with(9, 9, "drive /a /a 2 ssd\n")), "group all 4094 4095\n"));
  CHECK(says(add(nodes_with(8, 9, "")), "all 63 node numbers"));
}

TEST_CASE_FIXTURE(ThreeNodes, "an interrupted growth is planned in the same way again") {
  view.groups["fast"] = view.groups["all"];
  const auto first = add(nodes_with(4, 4, flash_drive));
  CHECK(says(first, "group all 401\ngroup fast 401\n"));
  file = first->file;
  view.disks["401"] = {401, 4, "/a", true};
  view.groups["all"].disks.push_back(401);
  const auto again = add(nodes_with(4, 4, flash_drive));
  CHECK(says(again, layout_text(*first)));
  CHECK(again->file.text() == file.text());
}

TEST_CASE_FIXTURE(ThreeNodes, "a hard disk joins no group of flash, and no group is guessed") {
  CHECK(says(add(nodes_with(4, 4, "drive /a /a 1 hdd\n")), "/a\ngroup hdd 401\nremark"));
  view.groups = {{"one", {{101, 201}}}, {"two", {{301}}}};
  CHECK(says(add(nodes_with(4, 4, flash_drive)), "--group"));
  CHECK(says(add(nodes_with(1, 4, flash_drive), {"two"}), "/a\ngroup two 301 401\n"));
}

TEST_CASE_FIXTURE(ThreeNodes, "new nodes vote only if the number of votes stays odd") {
  CHECK(says(add(nodes_with(4, 4, flash_drive)), ":4700 no no"));
  CHECK(says(add(nodes_with(4, 6, flash_drive)),
             "5:4700 yes no\nnode 6 n6 10.0.0.6 10.0.0.6:4700 no"));
  CHECK(says(add("node n1 10.0.0.9 2\n"), "is called n1 too"));
}

TEST_CASE("wrong facts are refused") {
  for (const char* text :
       {"", " ", "drive /a /a 1 ssd", "node a + 1", "node a 1 1\ndrive /a /a 0 ssd"})
    CHECK_FALSE(parse_facts(text).ok());
}

}  // namespace
}  // namespace sp::setup
