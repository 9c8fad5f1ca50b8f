// How readings become a sheet, and a sheet a verdict: with made-up drives and a made-up clock.
#include "health/watch.h"

#include <doctest/doctest.h>

#include "health/sheet_json.h"
#include "samples.h"

using namespace sp;
using namespace sp::health;
using namespace sp::health::test;

namespace {

constexpr int64_t second_ms = 1000, minute_ms = 60'000;

struct FakeDrive {
  Place place;
  std::optional<Result<Reading>> answer;  // none: it hangs
  int asked = 0, abandoned = 0;
  Reading& reading() { return answer->value(); }
};

struct FakeProbe final : Probe {
  explicit FakeProbe(FakeDrive& asked) : drive(asked) { ++drive.asked; }
  std::optional<Result<Reading>> outcome() override { return drive.answer; }
  void abandon() override { ++drive.abandoned; }
  FakeDrive& drive;
};

// Everything is judged after the way through the file.
struct Node {
  Node() { restart({}); }

  void restart(Sheet earlier) {
    Sources sources{.disks = [this] { return disks; }};
    sources.find = [this](const auto&) {
      std::vector<Place> places;
      for (const auto& [device, drive] : drives) places.push_back(drive.place);
      return places;
    };
    sources.numa_node = [](const std::string&) { return Figure(1); };
    sources.ask = [this](const Place& place) {
      return std::make_unique<FakeProbe>(drives.at(place.asked_at));
    };
    sources.direct = [this] { return direct; };
    watch.emplace(std::move(sources), Pace(), std::move(earlier));
  }

  FakeDrive& plug(const std::string& device, const std::string& serial) {
    const std::string kind = device.starts_with("sd") ? "sata" : "nvme";
    FakeDrive& drive = drives[device];
    drive.place = {.serial = serial, .kind = kind, .devices = {device}, .asked_at = device};
    drive.place.disks = {{1, "/dev/" + device}};
    drive.answer = Reading{.serial = serial, .wear_percent = 5, .celsius = 40, .media_errors = 3};
    return drive;
  }

  void run(int64_t for_ms = 10 * second_ms) {
    for (const int64_t end_ms = now_ms + for_ms; now_ms < end_ms;) {
      watch->survey(now_ms += 10 * second_ms);
      watch->collect(now_ms);
    }
    sheet = parse_sheet(sheet_json(watch->sheet(now_ms))).value();
  }

  const Drive& drive(const std::string& serial) const {
    const auto found = std::ranges::find(sheet.drives, serial, &Drive::serial);
    REQUIRE(found != sheet.drives.end());
    return *found;
  }
  Verdict verdict(const std::string& serial) const { return judge(sheet, drive(serial), now_ms); }
  std::string word(const std::string& serial) const { return verdict(serial).word(); }

  int64_t now_ms = 5 * second_ms;
  std::map<std::string, FakeDrive> drives;
  std::vector<NamedDisk> disks;
  std::vector<DirectDrive> direct;
  std::optional<Watch> watch;
  Sheet sheet;
};

DirectDrive taken(const std::string& serial) {
  return {.serial = serial,
          .pci = "0000:3b:00.0",
          .identify = identify_page(serial).bytes,
          .smart_log = smart_page().bytes,
          .seats = {"seat 1"}};
}

}  // namespace

TEST_CASE("each limit of a drive leads to its one finding") {
  Node node;
  Reading& reading = node.plug("nvme0", "A").reading();
  const auto after = [&](Figure Reading::*figure, int64_t value) {
    const Figure before = std::exchange(reading.*figure, value);
    node.run();
    reading.*figure = before;
    const Verdict verdict = node.verdict("A");
    CHECK_LE(!verdict.worn.empty() + !verdict.failing.empty() + !verdict.hot.empty(), 1);
    return verdict.word() + (": " + verdict.worn + verdict.failing + verdict.hot);
  };
  CHECK_EQ(after(&Reading::wear_percent, 89), "ok: ");
  CHECK_EQ(after(&Reading::wear_percent, 90), "worn: 90 % of its life is used");
  reading.spare_threshold_percent = 10;
  CHECK_EQ(after(&Reading::celsius, 69), "ok: ");
  CHECK_EQ(after(&Reading::spare_percent, 10), "ok: ");
  CHECK_EQ(after(&Reading::spare_percent, 9),
           "worn: 9 % of its spare is left, and its threshold is 10 %");
  CHECK_EQ(after(&Reading::celsius, 70), "hot: 70 C, and its limit is 70 C");
  CHECK_EQ(after(&Reading::celsius_limit, 1), "ok: ");
  reading.celsius_limit = 80;
  CHECK_EQ(after(&Reading::celsius, 79), "ok: ");
  CHECK_EQ(after(&Reading::critical_warning, 1), "worn: its spare is below its threshold");
  CHECK_EQ(after(&Reading::critical_warning, 2), "hot: it warns of its temperature");
  CHECK_EQ(after(&Reading::critical_warning, 8), "failing: it has become read-only");
  CHECK_EQ(after(&Reading::critical_warning, 64), "failing: it raises a critical warning");
  CHECK_EQ(after(&Reading::check_failed, 1), "failing: it fails its own health check");
}

TEST_CASE("media errors count from the first reading, for a day, and across a restart") {
  Node node;
  Reading& reading = node.plug("nvme0", "A").reading();
  node.run();
  CHECK_EQ(node.word("A"), "ok");
  node.restart(node.sheet);
  reading.media_errors = 5;
  node.run();
  CHECK_EQ(node.verdict("A").failing, "2 new media errors, the last within a day");
  node.restart(node.sheet);
  node.run(day_ms - minute_ms);
  CHECK_EQ(node.word("A"), "failing");
  node.run(minute_ms);
  CHECK_EQ(node.word("A"), "ok");
  // A reading without the count is no count of 0.
  reading.media_errors.reset();
  node.run();
  reading.media_errors = 5;
  reading.pending_sectors = 0;
  node.run();
  CHECK_EQ(node.word("A"), "ok");
  reading.pending_sectors = 1;
  node.run();
  CHECK_EQ(node.verdict("A").failing, "1 new media error within a day");
}

TEST_CASE("a drive that replaces another under its path starts anew") {
  Node node;
  node.plug("sda", "A");
  node.run();
  node.drives["sda"].reading().media_errors = 4;
  node.run(10 * minute_ms);
  REQUIRE_EQ(node.word("A"), "failing");
  // The server has opened the new one before the service has looked.
  CHECK(news_of(node.sheet, {{7, "/dev/sda", "B"}}, node.now_ms).all.empty());
  CHECK_EQ(news_of(node.sheet, {{7, "/dev/sda", "A"}}, node.now_ms).all.size(), 1);
  node.plug("sda", "B").reading().media_errors = 50;
  node.run();
  CHECK_EQ(node.sheet.drives.size(), 1);
  CHECK_EQ(node.word("B"), "ok");
  // Where sysfs has no serial number, that of the reading tells.
  node.plug("sda", "~sda").reading().serial = "C";
  node.run();
  node.drives["sda"].reading() = {.serial = "D", .media_errors = 99};
  node.run(10 * minute_ms);
  CHECK(node.drive("~sda").reading->media_errors == 99);
  CHECK_EQ(node.word("~sda"), "ok");
}

TEST_CASE("a drive that hangs is unknown, is not asked twice, and delays no other") {
  Node node;
  FakeDrive &hung = node.plug("nvme0", "A"), &other = node.plug("nvme1", "B");
  node.run();
  const auto answer = std::exchange(hung.answer, std::nullopt);
  node.run(30 * second_ms);
  CHECK(node.watch->is_asking());
  CHECK_EQ(hung.abandoned, 0);
  node.run();
  CHECK_EQ(node.verdict("A").why_unknown, "it has not answered within 30.0 s");
  CHECK(!node.watch->is_asking());
  other.reading().celsius = 41;
  node.run(minute_ms);
  CHECK_EQ(hung.asked, 2);
  CHECK_EQ(hung.abandoned, 1);
  CHECK_EQ(other.asked, 11);
  CHECK(node.drive("B").reading->celsius == 41);
  hung.answer = answer;
  node.run();
  CHECK_EQ(node.word("A"), "ok");
}

TEST_CASE("smartctl is run each ten minutes, sooner after a failure; a sleeping drive ages") {
  Node node;
  FakeDrive& drive = node.plug("sda", "A");
  node.run(10 * minute_ms);
  CHECK_EQ(drive.asked, 1);
  const auto answer = std::exchange(drive.answer, Error(Code::failed, "no"));
  node.run();
  CHECK_EQ(node.verdict("A").why_unknown, "no");
  drive.answer = answer;
  node.run(minute_ms);
  CHECK_EQ(node.word("A"), "ok");
  CHECK_EQ(drive.asked, 3);
  drive.answer = Error(Code::transient, "it sleeps");
  node.run(30 * minute_ms);
  CHECK_EQ(node.word("A"), "ok");
  node.run(minute_ms);
  CHECK_EQ(node.verdict("A").why_unknown, "it sleeps");
}

TEST_CASE("an old sheet has no figures, and cures no drive") {
  Node node;
  node.plug("nvme0", "A").reading().celsius = 90;
  node.plug("sda", "B").reading().wear_percent = 95;
  node.run();
  const std::vector<HeldDisk> held{{1, "/dev/nvme0"}, {2, "/dev/sda"}, {3, "/srv/file"}};
  const auto fresh = news_of(node.sheet, held, node.now_ms + 35 * second_ms).all;
  REQUIRE_EQ(fresh.size(), 2);
  CHECK(fresh[0].celsius == 90);
  CHECK(!fresh[0].hot.empty());
  CHECK(fresh[1].disks == std::vector<DiskId>{2});
  for (const int64_t now_ms : {node.now_ms + 36 * second_ms, node.now_ms - 1}) {
    const auto old = news_of(node.sheet, held, now_ms).all;
    CHECK((!old[0].is_known && !old[0].celsius && old[0].hot.empty()));
    CHECK(old[0].way == Way::unknown);
    CHECK((!old[1].is_known && !old[1].wear_percent && !old[1].worn.empty()));
  }
}

TEST_CASE("the answer of another controller under the old number is not believed") {
  Node node;
  node.plug("nvme0", "A").reading().serial = "B";
  node.run();
  CHECK_EQ(node.verdict("A").why_unknown, "another drive has answered in its place");
}

TEST_CASE("a drive keeps its history on its way to the direct driver and back") {
  Node node;
  node.disks = {{1, "nvme:A/1"}, {2, "nvme:A:1/2"}, {2, "nvme:AB"}};
  node.plug("nvme0", "A").reading().media_errors = 2;
  node.direct = {{.serial = "A", .why_not_direct = "there is no IOMMU"}};
  node.run();
  CHECK(node.drive("A").way == Way::kernel);
  CHECK_EQ(node.drive("A").why_kernel, "there is no IOMMU");
  node.drives.clear();
  node.direct.clear();
  node.run();
  CHECK(node.sheet.drives.empty());
  node.direct = {taken("A")};
  node.run();
  const Drive direct = node.drive("A");
  CHECK(direct.way == Way::direct);
  CHECK((direct.why_kernel.empty() && direct.devices.empty() && direct.numa_node == 1));
  CHECK_EQ(direct.model, "Acme DC 3840");
  CHECK_EQ(direct.seats.size(), 1);
  CHECK(direct.disks == std::vector<NamedDisk>{node.disks[0], node.disks[1]});
  CHECK_EQ(node.verdict("A").failing, "1 new media error within a day");
  node.direct[0].age = std::chrono::seconds(61);
  node.run();
  CHECK(!node.verdict("A").is_known);
  node.direct.clear();
  node.plug("nvme3", "A");
  node.run();
  CHECK((node.drive("A").way == Way::kernel && node.drive("A").seats.empty()));
  CHECK((node.verdict("A").is_known && !node.verdict("A").failing.empty()));
}

TEST_CASE("three resets within an hour make a drive failing") {
  Node node;
  node.direct = {taken("A")};
  for (const uint64_t resets : {1, 2, 3}) {
    node.direct[0].resets = resets;
    node.run();
    CHECK_EQ(node.word("A"), "ok");
    if (resets < 3) node.run(31 * minute_ms);
  }
  node.restart(node.sheet);
  node.direct[0].resets = 1;  // it was taken anew
  node.run();
  CHECK_EQ(node.verdict("A").failing, "it was reset 3 times within an hour");
  CHECK_EQ(node.drive("A").history.resets, 4);
  node.run(30 * minute_ms);
  CHECK_EQ(node.word("A"), "ok");
}

TEST_CASE("old resets are not counted again when the service takes a drive over") {
  Node node;
  node.direct = {taken("A")};
  for (const uint64_t resets : {1, 2, 3}) {
    node.direct[0].resets = resets;
    node.run(61 * minute_ms);
  }
  node.restart(node.sheet);
  node.direct[0].resets.reset();
  node.run();
  node.direct[0].resets = 3;
  node.run();
  CHECK_EQ(node.word("A"), "ok");
  CHECK_EQ(node.drive("A").history.resets, 3);
}
