#include "sim/laws/codes.h"

#include <algorithm>
#include <iterator>

#include "api/findings.h"
#include "source_tree.h"

namespace sp::sim::laws {

namespace {

// The simulator lacks the cause, so another test sees the code. `comes` and `goes` are words of
// its two checks.
struct CodeElsewhere {
  std::string code, test, comes, goes;
};

const std::vector<CodeElsewhere> codes_elsewhere = {
    {"STATE-LOST", "system/wrecks_rescue.sh", "told STATE-LOST", "cured"},
    {"STATE-OLD", "system/wrecks_rescue.sh", "told STATE-OLD", "cured"},
    {"STATE-DIR-FULL", "unit/mgmt/disk_warnings_test.cc", "has 900 MiB of free space",
     R"("STATE-DIR-FULL"), "")"},
    {"CANNOT-START", "unit/mgmt/leaving_test.cc", R"("CANNOT-START")["nodes"])",
     R"("CANNOT-START").is_null())"},
    {"HOST-DOWN", "sim/cluster/client_hosts_test.cc", "HOST-DOWN: host",
     R"(find("HOST-DOWN"), std::string::npos)"},
    {"PLAN-HELD", "system/dr_test.sh", "the advice while a host waits", "behind an open gate"},
    {"AUDIT-LOST", "system/audit_test.sh", "cannot write its audit log", R"(!= *"audit log"*)"},
    {"CERTIFICATE", "system/https_test.sh", "cannot load the certificate", "! warns CERTIFICATE"},
    {"NOT-HARDENED", "unit/mgmt/leaving_test.cc", "NOT-HARDENED", "note().is_null()"},
    {"NO-IO-URING", "unit/mgmt/disk_warnings_test.cc", "uses epoll", R"("NO-IO-URING"), "")"},
    {"JOB-FAILING", "unit/mgmt/jobs_test.cc", "CHECK(is_in_status())", "CHECK(!is_in_status())"},
    {"TRASH-EMPTIED", "unit/mgmt/trash_test.cc", "to free space: c", R"("TRASH-EMPTIED") ==)"},
    {"STATE-COPY", "unit/mgmt/findings_test.cc", "warning STATE-COPY", ".lines.empty()"},
    {"DRIVE-WORN", "unit/mgmt/drives_test.cc", "warning DRIVE-WORN", R"(findings(bench), "")"},
    {"DRIVE-FAILING", "system/health_test.sh", "DRIVE-FAILING drive ONE", "is findings ''"},
    {"DRIVE-HOT", "system/health_test.sh", "DRIVE-HOT drive ONE", "is findings ''"},
    {"DRIVE-BY-KERNEL", "unit/mgmt/drives_test.cc", "the kernel drives K on node 2",
     R"(findings(bench), "")"},
    {"TOKEN-ENDS", "unit/mgmt/tokens_test.cc", "were in use have expired",
     R"(CHECK_FALSE(mentions(bench.call("GET", "SpStatus"), "TOKEN-ENDS")))"},
    {"TOKEN-DESTROYS", "unit/mgmt/locks_test.cc", "has ended the policy or the locks",
     R"(CHECK(bench.harm() == ""))"},
    {"STRIPES-LOST", "unit/mgmt/erasure_test.cc", "STRIPES-LOST", R"(finds("STRIPES-"))"},
    {"STRIPES-WRONG", "unit/mgmt/erasure_test.cc", "STRIPES-WRONG", R"(finds("STRIPES-"))"},
    {"TARGET-ALONE", "unit/mgmt/targets_test.cc", "warning TARGET-ALONE", R"("0 of 2, critical)"},
    {"TARGET-TROUBLE", "unit/mgmt/targets_test.cc", "warning TARGET-TROUBLE", R"("2 of 2");)"},
    {"SECRET-LOCKED", "system/secrets_test.sh", "== *SECRET-LOCKED*", "!= *sealed*"},
    {"MEMBER-UNREACHABLE", "unit/mgmt/system_test.cc", R"("MEMBER-UNREACHABLE") !=)",
     R"("MEMBER-UNREACHABLE") ==)"},
    {"MOVE-WAITS", "sim/system/moves_test.cc", "CHECK(move_waits())", "CHECK_FALSE(move_waits())"},
    {"MOVE-STALLED", "unit/mgmt/drivers_test.cc", "waits for free space", R"("MOVE-STALLED"))"},
    {"SAFEGUARD", "sim/system/safeguards_test.cc", "is left out",
     R"(!status_says(rig, "SAFEGUARD"))"},
    // Needs a real kernel whose ublk devices cannot grow. `make soak` runs it in a guest.
    {"DEVICE-SMALL", "system/device_events.sh", "wait_for is_called_small", "! is_called_small"},
};

std::vector<SimulatedCode> simulated_codes() {
  std::vector<SimulatedCode> all;
  for (const auto* rows : {&codes_of_nodes, &codes_of_networks, &codes_of_disks, &codes_of_data})
    all.insert(all.end(), rows->begin(), rows->end());
  return all;
}

Status comes_and_goes(Case& one, const SimulatedCode& row) {
  const auto is_absent = [&row](const Health& health) {
    return health.is_ok() && health.find(row.code) == nullptr;
  };
  SP_CHECK(one.await_health("it does not begin well", is_absent, std::chrono::seconds(30)));
  Sighting sighting(one, row.code);
  SP_CHECK(row.run(sighting));
  if (!sighting.has_come()) return broken("the row does not wait for its finding");
  return one.await_health("it does not go", is_absent, std::chrono::minutes(15));
}

}  // namespace

Status Sighting::comes(DiskId disk) {
  has_come_ = true;
  const auto is_it = [&](const Finding& finding) {
    return finding.code == code_ &&
           (disk == 0 || (finding.disks.contains(disk) && !finding.nodes.empty()));
  };
  return one.await_health(
      "it does not come",
      [&](const Health& health) { return std::ranges::any_of(health.findings, is_it); },
      std::chrono::minutes(2));
}

Status Sighting::post(const std::string& path, const std::string& json) {
  SP_CHECK(one.post(path, json));
  return {};
}

void with_load(ClusterSetup& setup) { setup.volumes = plain_setup().volumes; }

TEST_CASE("codes: each has one row") {
  std::multiset<std::string> rows;
  for (const SimulatedCode& row : simulated_codes()) rows.insert(row.code);
  for (const CodeElsewhere& row : codes_elsewhere) rows.insert(row.code);
  for (const api::FindingCode code : api::finding_codes())
    CHECK_MESSAGE(rows.erase(api::code_text(code)) == 1, api::code_text(code));
  for (const std::string& code : rows) FAIL_CHECK("there is no code ", code);
}

TEST_CASE("codes: the tests that rows name have their checks") {
  for (const CodeElsewhere& row : codes_elsewhere) {
    std::ifstream file(test::source_tree() / "tests" / row.test);
    const std::string text{std::istreambuf_iterator<char>(file), {}};
    const size_t comes = text.find(row.comes);
    CHECK_MESSAGE(text.find(row.goes, comes) != std::string::npos, row.code);
  }
}

TEST_CASE("codes: each comes and goes") {
  for (const SimulatedCode& row : simulated_codes()) {
    ClusterSetup setup = plain_setup();
    setup.volumes = 0;
    if (row.shape) row.shape(setup);
    judge("codes: " + row.code, setup, [&row](Case& one) { return comes_and_goes(one, row); });
  }
}

}  // namespace sp::sim::laws
