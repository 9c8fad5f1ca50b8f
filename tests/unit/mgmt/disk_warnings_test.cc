// What is said of disks that work badly, and of data that no copy has whole.
#include "mgmt/status/disk_warnings.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "fake_member.h"

using namespace sp;
using namespace sp::mgmt::test;

namespace {

constexpr DiskId disk = 201;

// The reports of the server that has the disk.
member::ServiceReport& report_of(Bench& bench) {
  member::ServiceReport report;
  report.service = bench.member.row.disks.at(disk).server;
  report.report.news.disks.push_back({});
  report.report.news.disks[0].disk = disk;
  report.report.news.disks[0].state_index = 1;
  bench.member.report_list = {report};
  return bench.member.report_list[0];
}

std::string text_of(Bench& bench, const std::string& code) {
  std::string text;
  const api::Value status = bench.data("GET", "SpStatus");
  for (const api::Value& warning : status["warnings"].elements())
    if (warning["code"].text_or_empty() == code) text += warning["text"].text_or_empty() + "\n";
  return text;
}

}  // namespace

TEST_CASE("a slow disk that is needed, and one that has to be mended often, are named") {
  Bench bench;
  wire::DiskNews& news = report_of(bench).report.news.disks[0];
  CHECK_EQ(text_of(bench, "DISK-ERRORS"), "");
  news.latency_us = 3'000'000;  // a long queue is load
  CHECK_EQ(text_of(bench, "DISK-ERRORS"), "");
  news.verdict = {"it is slow", "it is needed"};
  CHECK_EQ(text_of(bench, "DISK-ERRORS"),
           "disk 201 on node 2 works badly: it is slow. It stays in use: it is needed\n");
  news.verdict = {};
  news.blocks_repaired = 250;
  CHECK(text_of(bench, "DISK-ERRORS").find("250 blocks were damaged") != std::string::npos);
}

TEST_CASE("a disk whose journal has failed is named, with the reason") {
  Bench bench;
  wire::DiskNews& news = report_of(bench).report.news.disks[0];
  news.journal.path = "/dev/nvme0n1p1";
  CHECK_EQ(text_of(bench, "JOURNAL"), "");
  news.journal.problem = "it answers nothing";
  CHECK_EQ(text_of(bench, "JOURNAL"),
           "disk 201 on node 2 works without its journal /dev/nvme0n1p1, so its writes are slow: "
           "it answers nothing. The server tests it again; 'sp-disk journal 201 /dev/nvme0n1p1' "
           "uses it at once\n");
}

TEST_CASE("a disk that is out is being tested, not retired") {
  Bench bench;
  map::Disk& row = bench.member.row.disks.at(disk);
  row.up = false;
  row.failure = "it answers nothing";
  map::DiskCare& care = bench.member.row.disk_care[disk];
  care.disk = disk;
  care.trial = map::Trial::out;
  CHECK_EQ(text_of(bench, "DISK-TESTED"),
           "disk 201 on node 2 is out of use while its server tests it: it answers nothing. After "
           "a repair, "
           "'sp-disk retest 201' tests it at once\n");
  CHECK_EQ(text_of(bench, "DISK-RETIRED"), "");
  // The alarm that asks for a new drive goes by this.
  const auto retired_in_figures = [&] {
    const api::Value answer = bench.data("GET", "SpFigures");
    std::string ids;
    for (const api::Value& one : answer["figures"]["disks"].elements())
      if (one["retired"].boolean_or_false()) ids += one["id"].text_or_empty();
    return ids;
  };
  CHECK_EQ(retired_in_figures(), "");
  care.trial = map::Trial::retired;
  CHECK_EQ(retired_in_figures(), "201");
  CHECK_EQ(text_of(bench, "DISK-TESTED"), "");
  CHECK_EQ(text_of(bench, "DISK-RETIRED"),
           "disk 201 on node 2 was retired: it answers nothing. If its drive is intact, 'sp-disk "
           "retest 201' brings it back\n");
  const api::Value disks = bench.data("GET", "DisksList");
  CHECK_EQ(disks["201"]["state"].text_or_empty(), "retired");
}

TEST_CASE("data that no copy has whole is named once, by volume, length and offset") {
  Bench bench;
  member::ServiceReport report = report_of(bench);
  const auto& volume = *bench.member.row.volumes.begin();
  report.report.news.lost = {{volume.first, 1638400, 4096}};
  bench.member.report_list = {report, report};
  CHECK_EQ(text_of(bench, "DATA-LOST"),
           "volume " + volume.second.name + ", 4 KiB at 1638400: no copy has it intact\n");
}

TEST_CASE("a disk that was not verified in full for weeks is named") {
  Bench bench;
  wire::DiskNews& news = report_of(bench).report.news.disks[0];
  const int64_t now_ms = bench.member.time().now_ms;
  news.scrub_ended_ms = now_ms - int64_t{46} * 24 * 3600 * 1000;
  CHECK(text_of(bench, "SCRUB-LATE").find("disk 201 has not been verified") == 0);
  news.scrub_ended_ms = now_ms - int64_t{20} * 24 * 3600 * 1000;
  CHECK_EQ(text_of(bench, "SCRUB-LATE"), "");
}

TEST_CASE("administrators eject disks, have them tested, and ask for a scrub") {
  Bench bench;
  const auto last = [&bench] { return bench.member.commands.back(); };
  bench.data("POST", "DiskEject/201");
  const auto out = last().get<map::TakeDiskOut>();
  CHECK(out.retire);
  CHECK_EQ(out.start_id, 0);
  bench.data("POST", "SpDiskRetest/201");
  CHECK(last().get<map::CareForDisk>().test);
  bench.data("POST", "DiskScrubStart/201");
  CHECK(last().get<map::CareForDisk>().scrub);
  bench.data("POST", "DiskScrubPause/201");
  CHECK(last().get<map::CareForDisk>().scrub_paused == true);
  bench.data("POST", "DiskScrubContinue/201");
  CHECK(last().get<map::CareForDisk>().scrub_paused == false);
}

TEST_CASE("a node that does not store the agreed state is named") {
  Bench bench;
  member::ServiceReport& report = report_of(bench);
  report.service.kind = ServiceKind::beacon;
  CHECK_EQ(text_of(bench, "NODE-STUCK"), "");
  report.node.is_stuck = true;
  CHECK(text_of(bench, "NODE-STUCK").starts_with("node 2 "));
}

TEST_CASE("a state directory is named before it is full") {
  Bench bench;
  member::ServiceReport& report = report_of(bench);
  report.service.kind = ServiceKind::beacon;
  report.node.state_dir = {900 << 20, uint64_t{20} << 30};
  CHECK(text_of(bench, "STATE-DIR-FULL").find("has 900 MiB of free space") != std::string::npos);
  for (const wire::FileSystemSpace enough :
       {wire::FileSystemSpace{}, {30 << 20, 200 << 20}, {1 << 30, uint64_t{1} << 40}}) {
    report.node.state_dir = enough;
    CHECK_EQ(text_of(bench, "STATE-DIR-FULL"), "");
  }
}

TEST_CASE("a server without io_uring is named until it has it") {
  Bench bench;
  wire::ReactorNews& reactor = report_of(bench).report.news.reactor;
  reactor.why_epoll = "it is forbidden";
  CHECK(text_of(bench, "NO-IO-URING").starts_with("server 1 on node 2 uses epoll"));
  reactor.why_epoll.clear();
  CHECK_EQ(text_of(bench, "NO-IO-URING"), "");
}
