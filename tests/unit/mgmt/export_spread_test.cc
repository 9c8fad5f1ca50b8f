// Exports return by themselves to target services that were down.
#include "mgmt/planning/export_spread.h"

#include "mgmt/requests/core.h"
#include "target_bench.h"

namespace sp::mgmt::test {
namespace {

using namespace std::chrono_literals;

// Four exports, which are all at node 1 because the service of node 2 is down.
struct SpreadBench : TargetBench {
  explicit SpreadBench(map::Protocol chosen = map::Protocol::iscsi) : protocol(chosen) {
    add_group(std::string(map::name_of(protocol)));
    for (const std::string name : {"a", "b", "c", "d"}) {
      post("VolumeCreate", "{'name':'" + name + "','size':1048576,'template':'t3'}");
      post("SpTargetExport", "{'volumes':['" + name + "'],'allHosts':true}");
    }
    fail_second();
  }
  ClientId service(NodeId node) const { return map::target_client(protocol, node); }
  void changed() {
    report();
    api->core().tell_followers({});
    api->map_changed();
  }
  void fail_second() {
    stop(protocol, 2);
    changed();
  }
  void start_second(bool takes_portal = true) {
    start_target(member.row, protocol, 2);
    if (takes_portal) REQUIRE(apply_really(member.row, map::ReturnHome{service(2), 7}).ok());
    changed();
  }
  // The names of the exports at node 2.
  std::string at_second_after(io::Duration time) {
    world.run_for(time);
    std::string names;
    for (const auto& [key, row] : member.row.exports)
      if (row.owner == service(2)) names += exported_name(member.row, key);
    return names;
  }
  const map::Protocol protocol;
};

TEST_CASE_FIXTURE(SpreadBench, "exports return one by one to a service that has stayed up") {
  start_second();
  CHECK(at_second_after(4min) == "");
  fail_second();
  start_second();
  CHECK(at_second_after(299s) == "");
  CHECK(at_second_after(12s) == "a");
  CHECK(at_second_after(1min) == "ab");
  const size_t commands = member.commands.size();
  CHECK(at_second_after(10min) == "ab");
  CHECK(member.commands.size() == commands);
}

TEST_CASE_FIXTURE(SpreadBench,
                  "an export that was moved by hand stays, and returns after a failure") {
  start_second();
  for (const std::string name : {"a", "b", "c"}) post("SpTargetMove/" + name, "{'node':2}");
  post("SpTargetMove/d");
  CHECK(at_second_after(6min) == "abcd");
  fail_second();
  CHECK(data("GET", "SpTargetExports").elements().at(0)["pinnedTo"].text_or_empty() == "2.1");
  start_second();
  CHECK(at_second_after(7min) == "abcd");

  post("SpTargetUnexport", "{'volumes':['a']}");
  post("SpTargetExport", "{'volumes':['a'],'allHosts':true}");
  CHECK(at_second_after(1min) == "bcd");
  CHECK(pairs_of(member.row, pins_bucket).size() == 3);
  post("SpTargetBalance");
  CHECK(pairs_of(member.row, pins_bucket).empty());
  CHECK(at_second_after(1min).size() == 2);
}

TEST_CASE_FIXTURE(SpreadBench,
                  "no export moves while that could disturb the hosts or the administrator") {
  std::function<void()> repair;
  bool takes_portal = true;
  SUBCASE("it is turned off") {
    member.row.buckets[settings_bucket] = {settings_bucket, 1, {{"spread-exports", "off"}}};
    repair = [this] { member.row.buckets.clear(); };
  }
  SUBCASE("a node is in maintenance") {
    member.row.maintenance[3] = {.node = 3, .until_ms = INT64_MAX};
    repair = [this] { member.row.maintenance[3].until_ms = 1; };  // its row stays
  }
  SUBCASE("the service reports a trouble") {
    news[service(2)].troubles = {{"the address is in use"}};
    repair = [this] { news.clear(); };
  }
  SUBCASE("the service has not taken its portal back") {
    takes_portal = false;
    repair = [this] { start_second(); };
  }
  SUBCASE("the service has no portal in a network of the hosts") {
    post("SpTargetPortalAdd", "{'group':'iscsi','address':'10.3.0.10/24'}");
    post("SpTargetPortalAdd", "{'group':'iscsi','address':'10.3.0.1','node':1}");
    repair = [this] {
      post("SpTargetPortalAdd", "{'group':'iscsi','address':'10.3.0.2','node':2}");
    };
  }
  start_second(takes_portal);
  CHECK(at_second_after(6min) == "");
  repair();
  changed();
  CHECK(at_second_after(6min) == "ab");
}

TEST_CASE("an NVMe export moves only to a service that its hosts are connected to") {
  SpreadBench bench(map::Protocol::nvmf);
  const auto connect = [&bench](NodeId node) {
    bench.news[bench.service(node)].sessions = {
        {.host = "nqn.x:host",
         .portal = "10.1.0." + std::to_string(node) + ":4420",
         .connections = 2}};
    bench.changed();
  };
  connect(1);
  bench.start_second();
  CHECK(bench.at_second_after(6min) == "");
  connect(2);
  CHECK(bench.at_second_after(1min) == "ab");
}

TEST_CASE_FIXTURE(SpreadBench,
                  "a service that does not serve a new export loses it, and gets no other") {
  member.changed = [this] {
    report();
    for (member::ServiceReport& one : member.report_list)
      if (one.service == service_of_client(service(2))) one.report.news.target.serving.clear();
    api->map_changed();
  };
  start_second();
  const size_t commands = member.commands.size();
  CHECK(at_second_after(10min) == "");
  CHECK(member.commands.size() == commands + 2);
  CHECK(call("GET", "SpJobs").body.find("iscsi 2.1 did not begin to serve 'a'") !=
        std::string::npos);
}

}  // namespace
}  // namespace sp::mgmt::test
