// The plans by which disks, servers and nodes leave or return, also when they are repeated.
#include "tools/setup/change.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include "platform/base/versions.h"

namespace sp::setup {
namespace {

Computer computer_of(const std::string& facts) { return parse_facts(facts)->front(); }

bool has_text(const Result<Layout>& plan, const std::string& part) {
  const std::string text = plan.ok() ? layout_text(*plan) : plan.error().message();
  if (text.find(part) != std::string::npos) return true;
  MESSAGE(text);
  return false;
}

std::vector<std::string> paths_of(const ConfigText& file, NodeId node, uint8_t server = 1) {
  return file.config().nodes.at(node).servers.at(server).disks;
}

// Three of the four nodes vote and manage. Each has the disks N01 on /a and N02 on /b.
struct FourNodes {
  FourNodes() {
    std::string facts;
    for (NodeId id = 1; id <= 4; ++id) {
      facts += fmt::format("node n{0} 10.0.0.{0} 2\ndrive /a /a 1 ssd\ndrive /b /b 1 ssd\n", id);
      const std::string key = std::to_string(id);
      view.nodes[key] = {id, "n" + key, "10.0.0." + key + ":4700", "up", "", id < 4, 0};
      view.services.servers[key] = view.services.clients[key] = {id, "running", 0, {}};
      use.keys.push_back({id, "voter,server,mgmt,target,client", "enrolled"});
      add_disk(static_cast<DiskId>(id * 100 + 1), "/a");
      add_disk(static_cast<DiskId>(id * 100 + 2), "/b");
    }
    file = plan_cluster(file, *parse_facts(facts))->file;
  }
  void add_disk(DiskId id, const std::string& path) {
    view.disks[std::to_string(id)] = {id, id / 100U, path, true};
    view.groups["all"].disks.push_back(id);
  }
  Result<Layout> replace(const std::string& drive) const {
    return plan_replacement(file, view, computer_of("node n2 10.0.0.2 2\ndrive " + drive), {201},
                            {});
  }
  Result<Layout> retire(const std::string& name, bool is_dead = false) const {
    return plan_retirement(file, view, use, {name}, is_dead);
  }
  ConfigText file = ConfigText::of_new_cluster("c", "00000000000000aa");
  ClusterView view;
  ClusterUse use;
};

TEST_CASE_FIXTURE(FourNodes, "a new drive gets the groups of the old one, at each repetition") {
  view.groups["home"].disks = {201};
  const auto first = replace("/c /c 1 ssd");
  CHECK(has_text(first, "group all 203\ngroup home 203\nleave 2 201 /a\nrestart 2 1\n"));
  CHECK(paths_of(first->file, 2) == std::vector<std::string>{"/a", "/b", "/c"});
  CHECK(paths_of(*first->final_file, 2) == std::vector<std::string>{"/b", "/c"});
  file = first->file;
  CHECK(replace("/c /c 1 ssd")->final_file->text() == first->final_file->text());
  file = *first->final_file;
  add_disk(203, "/c");
  view.disks.erase("201");
  const auto last = replace("/c /c 1 ssd");
  CHECK(last->final_file->text() == file.text());
  CHECK(last->leaving.empty());
}

TEST_CASE_FIXTURE(FourNodes, "a new drive may have the path of a dead one, and keeps it") {
  CHECK(has_text(replace("/a /a 1 ssd"), "is disk 201 itself"));
  view.disks["201"].state = "down";
  CHECK(has_text(replace("/a /a 1 hdd"), "give --group all"));
  for (int run = 0; run < 2; ++run) {
    const auto plan = replace("/a /a 1 ssd");
    CHECK(has_text(plan, "drive 2 1 4711 203 /a"));
    CHECK(paths_of(*plan->final_file, 2) == std::vector<std::string>{"/a", "/b"});
    file = plan->file;
  }
}

TEST_CASE("a running cluster below the floor is refused, with the release to install first") {
  const auto check = [](uint32_t level, bool quorum = true) {
    return check_can_be_managed(*api::parse_json(
        fmt::format(R"({{"cluster":{{"quorum":{},"featureLevel":{}}}}})", quorum, level)));
  };
  CHECK(check(feature_level_least).ok());
  const Error refusal = check(feature_level_least - 1).error();
  CHECK(refusal.code() == Code::refused);
  CHECK_NE(refusal.message().find("install release 0.4.0"), std::string::npos);
  CHECK(check(0, false).error().code() == Code::unreachable);
}

TEST_CASE_FIXTURE(FourNodes, "a server ends with its last disk") {
  const auto plan = plan_disk_removal(file, view, {401, 402});
  CHECK(has_text(plan, "end 4 1\n"));
  CHECK(plan->final_file->config().nodes.at(4).servers.empty());
  CHECK(has_text(plan_disk_removal(file, view, {409}), "does not exist"));
}

TEST_CASE_FIXTURE(FourNodes, "disks spread over more servers, and gather again") {
  const auto two = plan_servers(file, view, "n2", 2);
  CHECK(has_text(two, "move 2 202 1 2\n"));
  CHECK(has_text(plan_servers(file, view, "n2", 3), "has 2 disks"));
  file = two->file;
  view.disks["202"].server_number = 1002;
  view.services.servers["1002"] = {2, "running", 0, {}};
  CHECK(layout_text(*plan_servers(file, view, "n2", 2)).find("move") == std::string::npos);
  CHECK(has_text(plan_servers(file, view, "2", 1), "end 2 2\nmove 2 202 2 1\n"));
}

TEST_CASE_FIXTURE(FourNodes, "the vote and the management of a node pass on, once") {
  const auto first = retire("n3");
  CHECK(has_text(first, "vote 4\nmanage 1\nmanage 2\nmanage 4\n"));
  CHECK(first->leaving == std::vector<DiskId>{301, 302});
  CHECK(!first->final_file->config().nodes.contains(3));
  CHECK(first->final_file->text().find("node 3") == std::string::npos);
  file = first->file;
  view.nodes["4"].voting = true;
  const auto again = retire("10.0.0.3");
  CHECK(layout_text(*again).find("vote") == std::string::npos);
  CHECK(again->final_file->text() == first->final_file->text());
}

TEST_CASE_FIXTURE(FourNodes, "a node that runs stays while another voter is down") {
  view.nodes["2"].status = "down";
  CHECK(has_text(retire("n3"), "n2 votes, and is down"));
}

TEST_CASE_FIXTURE(FourNodes,
                  "a node that has left is cleared, unless another one has its address") {
  view.nodes["3"].status = "removed";
  REQUIRE(file.remove_node(3).ok());
  CHECK(has_text(retire("3"), "left 3 n3 10.0.0.3 "));
  view.nodes["4"].address = view.nodes["3"].address;
  CHECK(layout_text(*retire("3")).find("left 3") == std::string::npos);
}

TEST_CASE_FIXTURE(FourNodes, "a node with volumes leaves only if it is dead") {
  use.attachments = {{"web", "a.b.c", "", "", 3}};
  CHECK(has_text(retire("n3"), "n3 has web attached"));
  CHECK(has_text(retire("n3", true), "n3 is up"));
  CHECK(users_text(view, use) == "own 3 web\n");
  view.nodes["3"].status = view.services.clients["3"].status = "down";
  CHECK(has_text(retire("n3", true), "detach 3 ~a.b.c 3 web\n"));
  CHECK(users_text(view, use).empty());
  use.portals = {{"10.1.0.3:3260", 3}};
  CHECK(has_text(retire("n3", true), "delete-portal 10.1.0.3:3260"));
  CHECK(has_text(retire("n9"), "no node or host"));
}

TEST_CASE_FIXTURE(FourNodes, "a reinstalled node keeps the disks that it has, under any path") {
  view.disks["201"].state = view.disks["202"].state = "down";
  const auto back = [this](const std::string& facts) {
    return plan_return(file, view, computer_of("node n2 10.0.0.2 2\n" + facts), {});
  };
  const auto moved = back("found 201 /x\n");
  CHECK(has_text(moved, "no drive has disk 202"));
  CHECK(moved->leaving.empty());
  CHECK(paths_of(*moved->final_file, 2) == std::vector<std::string>{"/b", "/x"});
  CHECK(paths_of(*back("found 201 /b\nfound 202 /a\n")->final_file, 2) == paths_of(file, 2));
  const auto renewed = back("drive /c /c 1 ssd\nfound 201 /a\n");
  CHECK(renewed->leaving == std::vector<DiskId>{202});
  file = renewed->file;
  add_disk(203, "/c");
  CHECK(back("found 201 /a\nfound 203 /c\n")->leaving == std::vector<DiskId>{202});
  CHECK(paths_of(*back("found 201 /b\ndrive /c /c 1 ssd\n")->final_file, 2) ==
        std::vector<std::string>{"/b", "/c"});
}

TEST_CASE("a path leaves its list in each spelling, and the comments stay") {
  const std::string head = ConfigText::of_new_cluster("c", "00000000000000aa").text() +
                           "[node.1]\nname = 'n1'\naddress = '10.0.0.1'\nmgmt = true\n";
  for (const auto& [before, after] :
       {std::pair("[node.1.server.1]\ndisks = ['/a', '/b'] # '/a'\n",
                  "[node.1.server.1]\ndisks = ['/b'] # '/a'\n"),
        {"server.1.disks = [\"/b\",\"/a\"]\n", "server.1.disks = [\"/b\"]\n"},
        {"[node.1.server.1]\r\ndisks = [\r\n '/b',\r\n '/a'\r\n]\r\n",
         "[node.1.server.1]\r\ndisks = [\r\n '/b',\r\n\r\n]\r\n"},
        {"[ node.1.server.1 ]\n# bay 3\ndisks = [\n'/a',\n]\n", "# bay 3\n"}}) {
    ConfigText file = *ConfigText::parse(head + before, "f");
    REQUIRE(file.remove_disk(1, "/a").ok());
    CHECK(file.text() == head + after);
  }
}

}  // namespace
}  // namespace sp::setup
