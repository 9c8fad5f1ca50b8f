// What is said of the drives below the disks.
#include <doctest/doctest.h>

#include "fake_member.h"

using namespace sp;
using namespace sp::mgmt::test;

namespace {

wire::DriveNews a_drive(const std::string& serial, std::vector<DiskId> disks, uint16_t wear = 5) {
  return {serial, std::move(disks), wire::DriveWay::kernel, true, wear, int16_t{40}};
}

// Adds a report of the server that has the first of the drive's disks.
void report_drive(Bench& bench, wire::DriveNews drive) {
  member::ServiceReport& report = bench.member.report_list.emplace_back();
  report.service = bench.member.row.disks.at(drive.disks.front()).server;
  report.report.news.drives.all = {std::move(drive)};
}

std::string drive_findings(Bench& bench) {
  std::string text;
  const api::Value status = bench.data("GET", "SpStatus");
  for (const api::Value& one : status["warnings"].elements())
    if (one["code"].text_or_empty().starts_with("DRIVE-"))
      text += one["severity"].text_or_empty() + " " + one["code"].text_or_empty() + " " +
              one["text"].text_or_empty() + "\n";
  return text;
}

std::string drive_summary(Bench& bench) { return to_json(bench.data("GET", "SpStatus")["drives"]); }

std::string drive_below(Bench& bench, const char* disk) {
  return to_json(bench.data("GET", "DisksList")[disk]["drive"]);
}

constexpr char unknown_drive[] =
    R"({"way":"kernel","serial":"","health":"unknown","wearPercent":null,"celsius":null})";

}  // namespace

TEST_CASE("a drive with the disks of two servers counts once, and has one finding") {
  Bench bench;
  bench.member.report_list.clear();
  const ServiceId second{ServiceKind::server, 2, 2};
  bench.member.row.services[second] = {.id = second, .up = true};
  bench.member.row.disks.at(201).server = second;
  for (const DiskId disk : {200, 201}) {
    wire::DriveNews drive = a_drive("A", {disk}, 91);
    drive.worn = "91 % of its life is used";
    report_drive(bench, drive);
  }
  report_drive(bench, a_drive("A", {100, 101}));  // virtual drives of two nodes may have one number
  CHECK_EQ(drive_summary(bench),
           R"({"all":2,"direct":0,"highestWearPercent":91,"disksUnknown":2})");
  CHECK_EQ(drive_findings(bench),
           "warning DRIVE-WORN drive A on node 2, with disks 200, 201, is worn: 91 % of its life "
           "is used\n");
  CHECK_EQ(drive_below(bench, "201"),
           R"({"way":"kernel","serial":"A","health":"worn","wearPercent":91,"celsius":40})");
  CHECK_EQ(drive_below(bench, "300"), unknown_drive);
  bench.member.report_list.clear();
  report_drive(bench, a_drive("NEW", {200}));
  CHECK_EQ(drive_findings(bench), "");
}

TEST_CASE("health that is old, or comes from another server than the disk's, is unknown") {
  Bench bench;
  bench.member.report_list.clear();
  report_drive(bench, a_drive("A", {200}));
  member::ServiceReport& report = bench.member.report_list[0];
  REQUIRE_NE(drive_below(bench, "200"), unknown_drive);
  SUBCASE("an old report") { report.age_ms = 61'000; }
  SUBCASE("another server") { report.service.node = 3; }
  SUBCASE("a disk that is down") { bench.member.row.disks.at(200).up = false; }
  SUBCASE("a disk that is not there") { report.report.news.drives.all[0].disks = {999}; }
  CHECK_EQ(drive_below(bench, "200"), unknown_drive);
  CHECK_EQ(drive_summary(bench),
           R"({"all":0,"direct":0,"highestWearPercent":null,"disksUnknown":6})");
}

TEST_CASE("a disk on two drives shows the worse one, and silence is worse than health") {
  Bench bench;
  bench.member.report_list.clear();
  report_drive(bench, a_drive("A", {200}, 20));
  report_drive(bench, a_drive("B", {200}, 30));
  CHECK(drive_below(bench, "200").find(R"("B","health":"ok","wearPercent":30)") !=
        std::string::npos);
  bench.member.report_list[0].report.news.drives.all[0].is_known = false;
  CHECK(drive_below(bench, "200").find(R"("A","health":"unknown","wearPercent":null)") !=
        std::string::npos);
}

TEST_CASE("the way of a disk follows from its path, and for nvme: from the report") {
  Bench bench;
  bench.member.report_list.clear();
  const auto way = [&](const char* disk) {
    return bench.data("GET", "DisksList")[disk]["drive"]["way"].text_or_empty();
  };
  bench.member.row.disks.at(101).device = "memory:/dev/shm/a";
  for (const DiskId disk : {100, 200, 201, 300}) bench.member.row.disks.at(disk).device = "nvme:X";
  wire::DriveNews direct = a_drive("D", {100});
  direct.way = wire::DriveWay::direct;
  report_drive(bench, direct);
  for (const DiskId disk : {200, 300, 301}) {
    wire::DriveNews kept = a_drive("K" + std::to_string(disk), {disk});
    kept.why_kernel = "there is no IOMMU";
    report_drive(bench, kept);
  }
  CHECK_EQ(way("100") + " " + way("101") + " " + way("200") + " " + way("201"),
           "direct memory kernel unknown");
  CHECK_EQ(drive_summary(bench), R"({"all":4,"direct":1,"highestWearPercent":5,"disksUnknown":1})");
  CHECK_EQ(drive_findings(bench),
           "note DRIVE-BY-KERNEL the kernel drives K200 on node 2, K300 on node 3, though sp.toml "
           "asks for the direct way: there is no IOMMU\n");
}

TEST_CASE("a drive with the kernel is reported after sp-drive has forgotten the reason") {
  Bench bench;
  bench.member.report_list.clear();
  bench.member.row.disks.at(200).device = "nvme:K";
  report_drive(bench, a_drive("K", {200}));
  CHECK(drive_findings(bench).starts_with("note DRIVE-BY-KERNEL the kernel drives K on node 2"));
  bench.member.report_list[0].report.news.drives.all[0].way = wire::DriveWay::direct;
  CHECK_EQ(drive_findings(bench), "");
}

TEST_CASE("of many hot drives some are named, and a failing one comes first") {
  Bench bench;
  bench.member.report_list.clear();
  for (const auto& [id, disk] : bench.member.row.disks) {
    wire::DriveNews drive = a_drive("S" + std::to_string(id), {id});
    drive.hot = "80 C";
    if (id == 301) drive.failing = "it has become read-only";
    report_drive(bench, drive);
  }
  const std::string findings = drive_findings(bench);
  CHECK(
      findings.starts_with("warning DRIVE-FAILING drive S301 on node 3, with disk 301, is "
                           "failing: it has become read-only\n"
                           "warning DRIVE-HOT drive S100 on node 1, with disk 100, is hot: 80 C"));
  CHECK(
      findings.ends_with("is hot: 80 C\nwarning DRIVE-HOT 6 drives in all are hot: run "
                         "sp-drive list on the nodes\n"));
  CHECK_EQ(std::ranges::count(findings, '\n'), 7);
  CHECK(bench.call("GET", "SpStatus").body.find(R"("DRIVE-HOT","nodes":[3],"disks":[301])") !=
        std::string::npos);
}
