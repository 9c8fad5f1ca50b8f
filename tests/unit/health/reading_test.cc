// The parsers of what drives say.
#include "health/reading.h"

#include <doctest/doctest.h>

#include "samples.h"

using namespace sp;
using namespace sp::health;
using namespace sp::health::test;

namespace {

Reading parsed(std::string_view json) {
  auto reading = parse_smartctl(json);
  REQUIRE(reading.ok());
  return std::move(*reading);
}

std::string an_attribute(int id, const std::string& name, int value, int raw = 0) {
  return R"({"id":)" + std::to_string(id) + R"(,"name":")" + name + R"(","value":)" +
         std::to_string(value) + R"(,"raw":{"value":)" + std::to_string(raw) + "}},";
}

}  // namespace

TEST_CASE("the pages of an NVMe drive give its figures") {
  Page errors(3 * 64);
  errors.number(0, 7, 8).number(8, 2, 2).number(12, 0x281 << 1 | 1, 2).number(16, 4096, 8);
  errors.number(24, 1, 4).number(128, 8, 8).number(128 + 12, 0x4002 << 1, 2);
  const auto reading =
      parse_nvme_pages(identify_page("  S6EX01").bytes, smart_page().bytes, errors.bytes);
  REQUIRE(reading.ok());
  CHECK_EQ(reading->serial, "S6EX01");
  CHECK_EQ(reading->model, "Acme DC 3840");
  CHECK_EQ(reading->firmware, "1.0.7");
  CHECK(reading->celsius == 38);
  CHECK(reading->celsius_limit == 70);
  CHECK(reading->wear_percent == 12);
  CHECK(reading->spare_percent == 97);
  CHECK(reading->spare_threshold_percent == 10);
  CHECK(reading->critical_warning == 0);
  CHECK(reading->written_bytes == 1'024'000'000);
  CHECK(reading->power_on_hours == 9001);
  CHECK(reading->unsafe_shutdowns == 17);
  CHECK(reading->media_errors == 3);
  CHECK(reading->has_cache == 1);
  REQUIRE_EQ(reading->errors.size(), 2);
  CHECK_EQ(reading->errors[0], "error 8: queue 0, status type 0 code 0x02, namespace 0, sector 0");
  CHECK_EQ(reading->errors[1],
           "error 7: queue 2, status type 2 code 0x81, namespace 1, sector 4096");
}

TEST_CASE("odd NVMe pages give no wrong figure") {
  const Page identify = identify_page(std::string("a\tb\n\0\xff\x1b[2J", 10)).number(266, 0, 2);
  const Page log = smart_page().number(1, 0, 2).number(56, 1, 8).number(5, 255, 1);
  const auto reading = parse_nvme_pages(identify.bytes, log.bytes, {});
  REQUIRE(reading.ok());
  CHECK_EQ(reading->serial, "ab[2J");
  CHECK(!reading->celsius);
  CHECK(!reading->celsius_limit);
  CHECK(reading->written_bytes == INT64_MAX);
  CHECK(reading->wear_percent == 255);
  CHECK(!parse_nvme_pages(identify.bytes, Page(512).bytes, {}).ok());
  CHECK(!parse_nvme_pages(identify.bytes, std::vector(512, std::byte{0xff}), {}).ok());
  CHECK(!parse_nvme_pages(identify.bytes, Bytes(log.bytes).first(511), {}).ok());
  CHECK(!parse_nvme_pages({}, log.bytes, {}).ok());
  CHECK(!parse_nvme_pages(identify.bytes, log.bytes, Page(65).bytes).ok());
}

TEST_CASE("a SATA hard disk has errors and pending sectors, and no wear") {
  const Reading reading = parsed(sata_hard_disk);
  CHECK_EQ(reading.serial, "ZL20A1B2");
  CHECK_EQ(reading.model, "Acme HD16000-2KK103");
  CHECK(!reading.wear_percent);
  CHECK(reading.check_failed == 0);
  CHECK(reading.celsius == 34);
  CHECK(reading.celsius_limit == 60);
  CHECK(reading.media_errors == 2);
  CHECK(reading.pending_sectors == 16);
  CHECK(reading.remapped_sectors == 8);
  CHECK(reading.written_bytes == 80'000'000'000 * 512);
  CHECK(reading.power_on_hours == 21034);
  REQUIRE_EQ(reading.errors.size(), 1);
  CHECK_EQ(reading.errors[0], "error 2: at hour 20990, Error: UNC at LBA = 0x0fffffff = 268435455");
}

TEST_CASE("the wear of a SATA SSD is found where its maker keeps it") {
  const auto wear = [](const std::string& attributes, const std::string& more = "") {
    return parsed(sata_ssd(attributes, more)).wear_percent.value_or(-1);
  };
  const auto statistics = [](const std::string& value) {
    return R"("ata_device_statistics":{"pages":[{"number":7,"table":[{"offset":8)" + value +
           "}]}]},";
  };
  CHECK_EQ(wear(an_attribute(233, "Media_Wearout_Indicator", 15)), 85);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 91, 1661)), 9);
  CHECK_EQ(wear(an_attribute(202, "Percent_Lifetime_Remain", 99, 1)), 1);
  CHECK_EQ(wear(an_attribute(231, "SSD_Life_Left", 100, 74)), 26);
  CHECK_EQ(wear(an_attribute(231, "SSD_Life_Left", 100, 0)), 0);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 91), statistics(R"(,"value":104)")), 104);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 91), statistics("")), 9);
  CHECK_EQ(wear("", R"("endurance_used":{"current_percent":7},)"), 7);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 91), statistics(R"(,"value":255)")), 9);
  const std::string phison = R"("model_family":"Phison Driven SSDs",)";
  CHECK_EQ(wear(an_attribute(231, "SSD_Life_Left", 14, 86), phison), 14);
  CHECK_EQ(wear(an_attribute(231, "SSD_Life_Left", 86, 86), phison), 14);
  CHECK_EQ(wear(an_attribute(230, "Media_Wearout_Indicator", 1)), -1);
  // The same numbers mean other things on other drives.
  CHECK_EQ(wear(an_attribute(233, "Flash_Writes_GiB", 5)), -1);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 200)), -1);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 0)), -1);
  CHECK_EQ(wear(an_attribute(177, "Wear_Leveling_Count", 0), R"("in_smartctl_database":true,)"),
           100);
  const Reading reading = parsed(sata_ssd(""));
  CHECK(reading.written_bytes == int64_t{2} << 30);
  CHECK(reading.unsafe_shutdowns == 9);
  CHECK(!reading.pending_sectors);
}

TEST_CASE("a SAS drive that predicts its failure is read, whatever smartctl's exit code") {
  const Reading reading = parsed(sas_ssd);
  CHECK_EQ(reading.model, "ACME XS1920");
  CHECK_EQ(reading.firmware, "0004");
  CHECK(reading.check_failed == 1);
  CHECK(reading.wear_percent == 41);
  CHECK(reading.celsius_limit == 65);
  CHECK(reading.media_errors == 7);
  CHECK(reading.remapped_sectors == 6);
  CHECK(reading.written_bytes == 51'234'567'000'000);
}

TEST_CASE("a SAS disk has pending sectors, and does not fail by being hot") {
  const auto with_warning = [](int kind) {
    return parsed(R"({"smartctl":{},"device":{"protocol":"SCSI"},"rotation_rate":7200,)"
                  R"("scsi_pending_defects":{"count":40},)"
                  R"("smart_status":{"passed":false,"scsi":{"asc":11,"ascq":)" +
                  std::to_string(kind) + "}}}");
  };
  const Reading hot = with_warning(1), enclosure = with_warning(2), self_test = with_warning(3);
  CHECK(hot.pending_sectors == 40);
  CHECK((hot.check_failed == 0 && hot.critical_warning == 2));
  CHECK((enclosure.check_failed == 0 && !enclosure.critical_warning));
  CHECK(self_test.check_failed == 1);
}

TEST_CASE("an NVMe drive behind a bridge that is only hot has not failed its check") {
  const Reading reading = parsed(bridged_nvme);
  CHECK(!reading.check_failed);
  CHECK(reading.critical_warning == 2);
  CHECK(reading.wear_percent == 3);
  CHECK(reading.celsius == 85);
  CHECK(reading.written_bytes == INT64_MAX);
}

TEST_CASE("output of smartctl without a verdict is no reading") {
  for (const char* asleep :
       {"Device is in STANDBY mode, exit(2)", "Device is in STANDBY BY COMMAND mode, exit(2)"})
    CHECK(parse_smartctl(smartctl_message(asleep)).error().code() == Code::transient);
  const auto denied = parse_smartctl(smartctl_message("open device: /dev/sda failed: No access"));
  CHECK(denied.error().code() == Code::failed);
  CHECK_EQ(denied.error().message(), "smartctl: open device: /dev/sda failed: No access");
  for (const char* other :
       {"", "smartctl 6.6: UNRECOGNIZED OPTION: json", "[]", "{}", R"({"smartctl":{}})",
        R"({"smartctl":{},"smart_status":{"passed":"yes"}})",
        R"({"smartctl":{},"smart_support":{"available":false},"smart_status":{"passed":true}})"})
    CHECK(parse_smartctl(other).error().code() == Code::failed);
  const std::string_view whole = sas_ssd;
  CHECK(!parse_smartctl(whole.substr(0, whole.size() / 2)).ok());
}
