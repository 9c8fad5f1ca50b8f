// The order of an upgrade, and when it may continue.
#include "tools/setup/rolling.h"

#include <doctest/doctest.h>

namespace sp::setup {
namespace {

ClusterView running_cluster() {
  ClusterView view;
  view.summary.cluster = {11, 1000, NodeId{1}};
  view.nodes = {{"1", {1, "a", "[fd00::1]:4700", "up", "", true, 0}},
                {"2", {2, "b", "[fd00::2]:4700", "up", "", true, 0}},
                {"3", {3, "x", "[fd00::3]:4700", "removed", "", false, 0}},
                {"10", {10, "c", "[fd00::a]:4700", "up", "", true, 0}}};
  view.hosts = {
      {3007, "h", "fd00::9", "up"}, {3006, "y", "", "new"}, {3005, "1@rome", "fd00::8", "up"}};
  view.services.servers["2"] = {2, "running", 900, {}};
  return view;
}

std::string names_in_order(const ClusterView& view) {
  const auto turns = restart_order(view, "mine");
  if (!turns.ok()) return "refused";
  std::string names;
  for (const Turn& turn : *turns) names += turn.name;
  return names;
}

TEST_CASE("an unfinished node comes first, the active management last, and then the hosts") {
  ClusterView view = running_cluster();
  CHECK(names_in_order(view) == "bcah");
  CHECK(restart_order(view, "")->front().address == "fd00::2");
  CHECK(restart_order(view, "")->back().address == "fd00::9");
  view.nodes["1"].maintenance = "mine";
  CHECK(names_in_order(view) == "abch");
  view.nodes["2"].maintenance_until_s = 1001;
  CHECK(names_in_order(view) == "refused");
}

TEST_CASE("a node is not back while a service or a copy is missing") {
  ClusterView view = running_cluster();
  REQUIRE(check_is_back(view, 2, 900).ok());
  SUBCASE("beacon") { view.nodes["2"].status = "down"; }
  SUBCASE("server") { view.services.servers["2"].status = "down"; }
  SUBCASE("restart not seen") { view.services.servers["2"].started_s = 800; }
  SUBCASE("resync") { view.services.servers["2"].pending_disks = {201}; }
  SUBCASE("management") { view.services.mgmt["2"] = {2, "down", {}, {}}; }
  SUBCASE("copy") { view.summary.sets.degraded = 1; }
  SUBCASE("column") { view.summary.bands.degraded = 1; }
  CHECK_FALSE(check_is_back(view, 2, 900).ok());
}

}  // namespace
}  // namespace sp::setup
