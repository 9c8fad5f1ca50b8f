// What a beacon says when nobody leads: which of the others are missing, and why.
#include "cluster.h"

using namespace sp;
using namespace sp::test;
using Death = io::SimHost::Death;

namespace {

// What management at the node is told in place of reports, once nobody leads.
Error told(Cluster& cluster, Cluster::Service& mgmt) {
  REQUIRE(cluster.run_until([&] { return cluster.view(mgmt.id.node).leader == 0; }, 10s));
  cluster.world.run_for(3s);  // connections are tried again
  std::optional<Error> error;
  mgmt.member->reports([&](const Result<std::vector<member::ServiceReport>>& reports) {
    REQUIRE_FALSE(reports.ok());
    error = reports.error();
  });
  REQUIRE(cluster.run_until([&] { return error.has_value(); }, 10s));
  return *error;
}

}  // namespace

TEST_CASE("without a quorum each beacon that is missing is named with its address") {
  Cluster cluster(3, 91);
  cluster.form();
  auto& mgmt = cluster.add_management(1);
  cluster.kill(2);
  cluster.kill(3, Death::power);
  const Error error = told(cluster, mgmt);
  CHECK(error.code() == Code::unreachable);
  CHECK_MESSAGE(error.message().find("beacon of node 2 at 10.0.0.2:4100") != std::string::npos,
                error.message());
  CHECK(error.message().find("beacon of node 3 at 10.0.0.3:4100") != std::string::npos);
}

TEST_CASE("where most beacons have lost their logs nobody is told to wait") {
  Cluster cluster(3, 92);
  cluster.form();
  auto& mgmt = cluster.add_management(1);
  for (const NodeId id : {2, 3}) {
    cluster.kill(id, Death::power);
    cluster.world.disks().wipe("log" + std::to_string(id));
    cluster.world.disks().wipe("snapshot" + std::to_string(id));
  }
  cluster.restart(2);
  cluster.restart(3);
  const Error error = told(cluster, mgmt);
  CHECK(error.code() == Code::damaged);
  CHECK_MESSAGE(
      error.message().find("2 of 3 voting beacons have lost their logs") != std::string::npos,
      error.message());
}
