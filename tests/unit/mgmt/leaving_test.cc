// What ends with a node, and what the health says before a node is lost.
#include <fmt/format.h>

#include <doctest/doctest.h>

#include "token_bench.h"

namespace sp::mgmt::test {
namespace {

Value finding_of(const Value& status, const std::string& code) {
  for (const Value& finding : status["warnings"].elements())
    if (finding["code"].text_or_empty() == code) return finding;
  return {};
}

void add_spare_node(TokenBench& bench, int node) {
  bench.done(
      bench.first, "POST SpNodeAdd",
      fmt::format("{{'id':{0},'name':'n{0}','address':'10.0.0.{0}:4700','voting':false}}", node));
}

bool is_accepted(TokenBench& bench, const std::string& token) {
  return bench.outcome(token, "GET DisksList") == "ok";
}

bool is_left_behind(TokenBench& bench, const std::string& name) {
  return to_json(bench.done(bench.first, "GET SpSecurity")).find("still have " + name) !=
         std::string::npos;
}

TEST_CASE("the tokens of a removed node end with it, and no others, whatever their names") {
  TokenBench bench;
  bench.agree(map::RaiseFeatureLevel{map::level_of_token_computers});
  const auto create = [&bench](const std::string& members) {
    return bench.outcome(bench.first, "POST SpTokenCreate", "{'name':'new'," + members + "}");
  };
  CHECK(create("'role':'admin','computer':9") == "objectDoesNotExist");
  add_spare_node(bench, 9);
  CHECK(create("'role':'host','node':1,'computer':9") == "invalidParam");
  CHECK(create("'role':'host','node':9,'computer':9") == "ok");
  const std::string own = bench.token("spare", "'role':'admin','computer':9"),
                    other = bench.token("node-9", "'role':'admin','computer':1"),
                    cloud = bench.token("drivers-9", "'role':'volumes'");
  bench.done(own, "POST SpNodeRemove/9", "{}");
  CHECK(!is_accepted(bench, own));
  CHECK(is_accepted(bench, other));
  CHECK(is_accepted(bench, cloud));
  CHECK(!is_left_behind(bench, ""));
}

TEST_CASE("tokens from before level 12 belong to the computers in their names, if these existed") {
  TokenBench bench;
  for (const int node : {7, 8}) add_spare_node(bench, node);
  const std::string early = bench.token("node-7", "'role':'admin'"),
                    late = bench.token("metrics-8", "'role':'viewer'"),
                    alike = bench.token("node-08", "'role':'admin'"),
                    cloud = bench.token("drivers-9", "'role':'volumes'");
  CHECK(bench.outcome(bench.first, "POST SpTokenCreate",
                      "{'name':'new','role':'admin','computer':8}") != "ok");
  bench.done(bench.first, "POST SpNodeRemove/7", "{}");
  CHECK(!is_accepted(bench, early));
  CHECK(!is_left_behind(bench, "drivers-7"));
  bench.token("drivers-7", "'role':'volumes'");
  CHECK(is_left_behind(bench, "drivers-7"));

  bench.agree(map::RaiseFeatureLevel{map::level_of_token_computers});
  CHECK(is_left_behind(bench, "drivers-7"));
  add_spare_node(bench, 9);
  for (const char* call : {"POST SpNodeRemove/8", "POST SpNodeRemove/9"})
    bench.done(bench.first, call, "{}");
  CHECK(!is_accepted(bench, late));
  CHECK(is_accepted(bench, alike));
  CHECK(is_accepted(bench, cloud));
}

TEST_CASE("the status has a note while any point but the encryption of disks is open") {
  TokenBench bench;
  const std::string admin = bench.token("admin", "'role':'admin'");
  const auto note = [&] { return finding_of(bench.done(admin, "GET SpStatus"), "NOT-HARDENED"); };
  map::Map& map = bench.member.row;
  map.cluster.data_encrypted = map.cluster.node_keys_required = map.cluster.api_tls_required = true;
  for (const auto& [id, node] : map.nodes) map.sealings[1].wiped.push_back(id);
  CHECK(note()["severity"].text_or_empty() == "note");
  map.tokens.at(map::first_token_id).revoked_ms = 1;
  CHECK(note().is_null());
}

TEST_CASE("two votes among three nodes are a warning, or a note if the third may not vote") {
  Bench bench;
  map::Map& map = bench.member.row;
  for (const NodeId node : {1, 2}) map.services[{ServiceKind::mgmt, node, 1}].up = true;
  const auto warning = [&bench] {
    return finding_of(bench.data("GET", "SpStatus"), "SINGLE-POINT");
  };
  CHECK(warning().is_null());
  map.nodes.at(3).voting = false;
  CHECK(to_json(warning()["nodes"]) == "[1,2]");
  map.node_keys[3].roles = 0;
  CHECK(warning()["severity"].text_or_empty() == "note");
  map.node_keys.clear();
  map.nodes.at(3).voting = true;
  map.services.erase({ServiceKind::mgmt, 2, 1});
  map.services.erase({ServiceKind::mgmt, 3, 1});
  CHECK(warning()["text"].text_or_empty().starts_with("only node 1 runs sp-mgmt"));
}

TEST_CASE("a node that could not start again may not be stopped") {
  Bench bench;
  CHECK(bench.data("GET", "SpNodeCheckStop/2")["mayStop"].boolean_or_false());
  member::ServiceReport report;
  report.service = {ServiceKind::beacon, 2, 1};
  report.node.start_problem.text = "its key is missing";
  bench.member.report_list = {report};
  CHECK(to_json(finding_of(bench.data("GET", "SpStatus"), "CANNOT-START")["nodes"]) == "[2]");
  CHECK(!bench.data("GET", "SpNodeCheckStop/2")["mayStop"].boolean_or_false());
  CHECK(bench.data("GET", "SpNodeCheckStop/1")["mayStop"].boolean_or_false());
  bench.member.report_list[0].node.start_problem = {};
  CHECK(finding_of(bench.data("GET", "SpStatus"), "CANNOT-START").is_null());
}

TEST_CASE("a server is forgotten only when it is down and has no disk") {
  StateBench bench(11, {});
  const ServiceId spare{ServiceKind::server, 1, 2};
  bench.agree(state::test::service_up(spare, 7));
  const auto forget = [&bench](int server) {
    bench.call("POST", "SpServerForget/1", fmt::format(R"({{"server":{}}})", server));
  };
  forget(2);
  CHECK(bench.member.row.services.contains(spare));
  bench.agree(map::ServiceDown{spare, 7});
  forget(2);
  CHECK(!bench.member.row.services.contains(spare));
  const ServiceId used{ServiceKind::server, 1, 1};
  bench.agree(map::ServiceDown{used, bench.member.row.services.at(used).start_id});
  forget(1);
  CHECK(bench.member.row.services.contains(used));
}

}  // namespace
}  // namespace sp::mgmt::test
