#include "tools/check/judge.h"

#include <doctest/doctest.h>

#include <fmt/format.h>

#include <algorithm>

#include "tools/check/delivery.h"

using namespace sp;
using namespace sp::check;

namespace {

// Disk 10 is on node 1. `counted`: the findings that the service has.
Hardware with_findings(const std::string& warnings, int counted = 1) {
  Hardware hardware;
  hardware.status =
      api::parse_json(
          fmt::format(R"({{"warnings":[{}],"figures":{{"findings":[{{"count":{}}}]}}}})", warnings,
                      counted))
          .value();
  hardware.nodes = api::parse_json(R"({"1":{"id":1,"status":"up"}})").value();
  hardware.services = api::parse_json(R"({"servers":{"1":{"nodeId":1}}})").value();
  hardware.disks = api::parse_json(R"({"10":{"id":10,"serverId":1,"generationLeft":-1}})").value();
  return hardware;
}

CareFacts at_noon() {
  CareFacts facts;
  facts.now_s = 1'800'000'000;
  return facts;
}

}  // namespace

TEST_CASE("a disk and its node have each finding that lists them, whatever its code") {
  for (const auto& row :
       {std::pair{R"("severity":"note","code":"JOURNAL")", "OK"},
        {R"("severity":"warning","code":"STATE-COPY")", "WARNING STATE-COPY"},
        {R"("severity":"warning","code":"NEW","urgent":true)", "CRITICAL NEW"},
        {R"("severity":"critical","code":"DISK-FULL")", "CRITICAL DISK-FULL"},
        {R"("severity":"critical","code":"SETS-DOWN")", "CRITICAL [SC] SETS-DOWN"}}) {
    const Hardware hardware =
        with_findings(fmt::format(R"({{{},"nodes":[2,1],"disks":[20,10]}})", row.first));
    CHECK(judge_disk(hardware, 10).kind() == row.second);
    CHECK(judge_node(hardware, 1).kind() == row.second);
  }
}

TEST_CASE("a finding about another disk is none, unless findings are missing from the list") {
  const std::string other =
      R"({"severity":"warning","code":"DISK-ERRORS","text":"disk 10","nodes":[11],"disks":[101]})";
  CHECK(judge_disk(with_findings(other), 10).exit_code() == 0);
  CHECK(judge_node(with_findings(other), 1).exit_code() == 0);
  CHECK(judge_disk(with_findings(other, 2), 10).exit_code() == exit_unknown);
}

TEST_CASE("a site is late beyond its objective, and critical beyond four of them") {
  for (const auto& pair : {std::pair{900, 0}, {901, 1}, {3600, 1}, {3601, 2}}) {
    CareFacts facts = at_noon();
    facts.lags = {{"rome", "web", false, pair.first, 900}};
    CHECK(judge_sites(facts).exit_code() == pair.second);
  }
}

TEST_CASE("a site is missed after ten minutes, if anything is sent there") {
  CareFacts facts = at_noon();
  facts.sites = {{"rome", true, facts.now_s - 600, "refused"}, {"oslo", false, 0, ""}};
  CHECK(judge_sites(facts).exit_code() == 0);
  ++facts.now_s;
  CHECK(judge_sites(facts).kind() == "WARNING SiteUnreachable");
}

TEST_CASE("a plan needs a test that has passed, where it stands by") {
  CareFacts facts = at_noon();
  facts.plans = {{"shop", true, facts.now_s - 100, 100, true, "rome"}};
  CHECK(judge_sites(facts).exit_code() == 0);
  facts.plans[0].test_passed = false;
  CHECK(judge_sites(facts).kind() == "WARNING PlanUntested");
  facts.plans[0].test_passed = true;
  ++facts.now_s;
  CHECK(judge_sites(facts).kind() == "WARNING PlanUntested");
  facts.plans[0].tested_s = facts.now_s + 86400;  // by a clock that was ahead
  CHECK(judge_sites(facts).kind() == "WARNING PlanUntested");
  facts.plans[0].stands_by = false;
  CHECK(judge_sites(facts).exit_code() == 0);
  facts.plans[0].attached_unowned = 1;
  CHECK(judge_sites(facts).kind() == "CRITICAL [SC] TwoOwners");
}

TEST_CASE("lost protection, bad copies, unknown sites and plans at risk each have their alarm") {
  CareFacts facts = at_noon();
  facts.lapses = {{"web", "it had policy 'gold'"}};
  CHECK(judge_care(facts).kind() == "WARNING CareEnded");
  facts.unknown_sites = {"oslo"};
  facts.sites = {{"rome", false, 0, "", {"web differs"}}};
  facts.plans = {{.name = "shop", .risks = {"web has no complete point at rome"}}};
  CHECK(judge_sites(facts).kind() == "CRITICAL PlanAtRisk SiteCopyBad SiteUnknown");
}

TEST_CASE("the brake is critical, and the limit of snapshots is warned of") {
  CareFacts facts = at_noon();
  facts.rows = limits::layers_max * 79 / 100;
  CHECK(judge_care(facts).exit_code() == 0);
  facts.rows = limits::layers_max * 81 / 100;
  facts.last_run = CareFacts::Run{facts.now_s, true, ""};
  CHECK(judge_care(facts).kind() == "CRITICAL CareBrake SnapshotsNearLimit");
}

TEST_CASE("a name begins neither a line, nor performance data, nor a header") {
  const Verdict verdict = verdict_of(Level::warning, "X", "a|b=1\r\nBcc: \xc3\xbc");
  CHECK(text_of(verdict, {}) ==
        "WARNING - a/b=1  Bcc: \xc3\xbc\nWARNING X: a/b=1  Bcc: \xc3\xbc\n");
  const std::string mail = mail_of(verdict, "ops", "c\nCc: y");
  CHECK(
      mail.starts_with("To: ops\nSubject: WARNING c Cc: y: a/b=1  Bcc: ?"
                       "?\nAuto-Submitted"));
  CHECK(mail.find("\nBcc") == std::string::npos);
}

TEST_CASE("thousands of long findings make a short output of whole characters") {
  std::string name = "x";
  for (int i = 0; i < 1000; ++i) name += "\xc3\xbc";
  Verdict verdict;
  for (int i = 0; i < 6000; ++i) verdict.add(Level::warning, "CareLate", name);
  const std::string text = text_of(verdict, {});
  CHECK(std::ranges::count(text, '\n') == 52);
  CHECK(std::ranges::count(text, '\xc3') == std::ranges::count(text, '\xbc'));
  CHECK(text.ends_with("and 5950 more\n"));
}

TEST_CASE("failed deliveries are critical until one succeeds, or Alertmanager restarts") {
  std::string baseline;
  const auto level_after = [&baseline](int messages, int tries, int failed, int started = 1) {
    Verdict verdict;
    baseline = judge_delivery(
        fmt::format("alertmanager_notifications_total{{integration=\"email\"}} {}\n"
                    "alertmanager_notification_requests_total{{integration=\"email\"}} {}\n"
                    "alertmanager_notification_requests_failed_total{{integration=\"email\"}} {}\n"
                    "process_start_time_seconds 1.79000000{}e+09\n",
                    messages, tries, failed, started),
        baseline, verdict);
    return verdict.level();
  };
  CHECK(level_after(0, 0, 0) == Level::ok);
  CHECK(level_after(1, 4, 4) == Level::critical);
  CHECK(level_after(1, 4, 4) == Level::critical);
  CHECK(level_after(1, 6, 5) == Level::ok);
  CHECK(level_after(1, 6, 5) == Level::ok);
  CHECK(level_after(2, 7, 6) == Level::critical);
  SUBCASE("a restart") { CHECK(level_after(1, 1, 1, 2) == Level::critical); }
  SUBCASE("a restart without failures") { CHECK(level_after(0, 0, 0, 2) == Level::ok); }
  SUBCASE("without a baseline") {
    baseline.clear();
    CHECK(level_after(2, 7, 6) == Level::warning);
  }
}
