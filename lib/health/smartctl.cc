// The health of a drive, from the JSON of smartctl(8), versions 7.0 to 7.5.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/value.h"
#include "health/reading.h"

namespace sp::health {

namespace {

using api::Value;

Figure count_in(const Value& value) {
  if (value.real() != nullptr && *value.real() >= 0x1p63) return INT64_MAX;
  if (value.integer() == nullptr || *value.integer() < 0) return std::nullopt;
  return *value.integer();
}

Figure first_of(std::initializer_list<Figure> figures) {
  for (const Figure& figure : figures)
    if (figure) return figure;
  return std::nullopt;
}

Figure times(Figure count, int64_t unit) {
  if (!count || unit <= 0) return std::nullopt;
  return *count > INT64_MAX / unit ? INT64_MAX : *count * unit;
}

// Bridges and RAID controllers tell 0 or 255 degrees for none.
Figure degrees_in(const Value& value) {
  const int64_t degrees = value.integer_or_zero();
  return degrees == 0 || degrees < -100 || degrees > 200 ? Figure() : degrees;
}

// An entry of the Device Statistics log, whose places are the same on all drives (ACS-3).
Figure statistic(const Value& all, int64_t page_number, int64_t offset) {
  for (const Value& page : all["ata_device_statistics"]["pages"].elements())
    for (const Value& entry : page["table"].elements())
      if (page["number"].integer_or_zero() == page_number &&
          entry["offset"].integer_or_zero() == offset)
        return count_in(entry["value"]);  // absent unless the drive calls it valid
  return std::nullopt;
}

// Makers number attributes as they like. The names are those of smartctl's database of drives.
const Value& attribute(const Value& all, std::initializer_list<std::string_view> names) {
  static const Value none;
  for (const std::string_view name : names)
    for (const Value& one : all["ata_smart_attributes"]["table"].elements())
      if (one["name"].text_or_empty() == name) return one;
  return none;
}

// Some raw values hold several numbers. Their text begins with the count: "8 (2 1)".
Figure raw_count(const Value& all, std::initializer_list<std::string_view> names) {
  const Value& raw = attribute(all, names)["raw"];
  const std::string text = raw["string"].text_or_empty();
  int64_t count = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), count);
  const bool is_decimal = parsed.ec == std::errc() && count >= 0 && !text.starts_with("0x");
  return is_decimal ? Figure(count) : count_in(raw["value"]);
}

Figure wear_by_attributes(const Value& all) {
  const Value& either = attribute(all, {"SSD_Life_Left", "Remaining_Lifetime_Perc"});
  Figure left = count_in(either["value"]);
  // These two stay at 100 on some drives, which count down in the raw value.
  if (const Figure raw = count_in(either["raw"]["value"]); left == 100 && raw > 0 && raw < 100)
    left = raw;
  // Some firmware of this controller has the used life in the value, and the rest in the raw one.
  if (const Figure raw = count_in(either["raw"]["value"]);
      all["model_family"].text_or_empty().starts_with("Phison") && left && raw > 0 &&
      *left == 100 - *raw)
    left = raw;
  // With another number, an attribute of this name may count upwards.
  const Value& indicator = attribute(all, {"Media_Wearout_Indicator"});
  if (!left)
    left = first_of(
        {count_in(attribute(all, {"Percent_Lifetime_Remain", "Percent_Life_Remaining"})["value"]),
         indicator["id"].integer_or_zero() == 233 ? count_in(indicator["value"]) : Figure(),
         count_in(attribute(all, {"Wear_Leveling_Count"})["value"])});
  // Of a drive that smartctl does not know, the name is a guess, and 0 more likely "not in use".
  if (!left || *left > 100 || (*left == 0 && !all["in_smartctl_database"].boolean_or_false()))
    return std::nullopt;
  return 100 - *left;
}

void read_ata(const Value& all, Reading& reading) {
  const bool turns = all["rotation_rate"].integer_or_zero() > 0;
  const int64_t sector_bytes = count_in(all["logical_block_size"]).value_or(512);
  // Some drives that do not count their wear say 255. smartctl's own figure is a guess, like ours.
  const auto counted = [](Figure percent) { return percent == 255 ? Figure() : percent; };
  if (!turns)
    reading.wear_percent = first_of(
        {counted(statistic(all, 7, 0x08)), wear_by_attributes(all), counted(reading.wear_percent)});
  // On solid-state drives this count comes and goes in ordinary use.
  if (turns) reading.pending_sectors = raw_count(all, {"Current_Pending_Sector"});
  reading.media_errors = first_of(
      {raw_count(all, {"Reported_Uncorrect", "Uncorrectable_Error_Cnt"}), statistic(all, 4, 0x08)});
  reading.remapped_sectors = raw_count(all, {"Reallocated_Sector_Ct"});
  reading.unsafe_shutdowns = raw_count(all, {"Unsafe_Shutdown_Count", "Unexpect_Power_Loss_Ct"});
  reading.written_bytes = first_of({times(statistic(all, 1, 0x18), sector_bytes),
                                    times(raw_count(all, {"Host_Writes_32MiB"}), 32 << 20),
                                    times(raw_count(all, {"Lifetime_Writes_GiB"}), 1 << 30),
                                    times(raw_count(all, {"Total_LBAs_Written"}), sector_bytes)});
  for (const Value& entry : all["ata_smart_error_log"]["summary"]["table"].elements())
    if (reading.errors.size() < errors_kept_max)
      reading.errors.push_back(plain_text(fmt::format(
          "error {}: at hour {}, {}", entry["error_number"].text_or_empty(),
          entry["lifetime_hours"].text_or_empty(), entry["error_description"].text_or_empty())));
}

void read_scsi(const Value& all, Reading& reading) {
  reading.wear_percent =
      first_of({count_in(all["scsi_percentage_used_endurance_indicator"]), reading.wear_percent});
  reading.remapped_sectors = count_in(all["scsi_grown_defect_list"]);
  if (all["rotation_rate"].integer_or_zero() > 0)
    reading.pending_sectors = count_in(all["scsi_pending_defects"]["count"]);
  // smartctl calls every warning a failure, also those of SPC-5 about temperature and enclosure.
  const Value& sense = all["smart_status"]["scsi"];
  if (const int64_t kind = sense["ascq"].integer_or_zero();
      sense["asc"].integer_or_zero() == 0x0b) {
    const bool is_temperature = kind == 0x01 || (kind >= 0x0a && kind <= 0x0d);
    if (is_temperature || kind == 0x02) reading.check_failed = 0;
    if (is_temperature) reading.critical_warning = 2;  // as NVMe says it
  }
  const Value& counters = all["scsi_error_counter_log"];
  for (const char* kind : {"read", "write", "verify"})
    if (const Figure count = count_in(counters[kind]["total_uncorrected_errors"]))
      reading.media_errors = reading.media_errors.value_or(0) + std::min(*count, INT64_MAX / 3);
  // A text with three decimals, in units of 10^9 bytes.
  std::string written = counters["write"]["gigabytes_processed"].text_or_empty();
  if (written.size() < 5 || written[written.size() - 4] != '.') return;
  written.erase(written.size() - 4, 1);
  int64_t megabytes = -1;
  std::from_chars(written.data(), written.data() + written.size(), megabytes);
  if (megabytes >= 0) reading.written_bytes = times(megabytes, 1'000'000);
}

// NVMe drives behind a bridge or a tri-mode controller look like SCSI drives to the kernel.
void read_nvme_log(const Value& log, Reading& reading) {
  reading.check_failed.reset();  // it only repeats the warning, without saying which
  reading.critical_warning = count_in(log["critical_warning"]);
  reading.wear_percent = count_in(log["percentage_used"]);
  reading.spare_percent = count_in(log["available_spare"]);
  reading.spare_threshold_percent = count_in(log["available_spare_threshold"]);
  reading.media_errors = count_in(log["media_errors"]);
  reading.written_bytes = times(count_in(log["data_units_written"]), 512'000);
  reading.unsafe_shutdowns = count_in(log["unsafe_shutdowns"]);
}

Error why_nothing_is_told(const Value& all) {
  for (const Value& message : all["smartctl"]["messages"].elements()) {
    const std::string text = plain_text(message["string"].text_or_empty());
    if (text.starts_with("Device is in ") && text.find(" mode") != std::string::npos)
      return Error(Code::transient, "it sleeps, and is not woken");
    if (!text.empty()) return Error(Code::failed, "smartctl: " + text);
  }
  return Error(Code::failed, "it tells smartctl nothing of its health");
}

}  // namespace

Result<Reading> parse_smartctl(std::string_view json) {
  const Result<Value> parsed = api::parse_json(json);
  if (!parsed.ok() || (*parsed)["smartctl"].is_null())
    return Error(Code::failed, "smartctl has printed no report in JSON: version 7 is needed");
  const Value& all = *parsed;
  // The exit code of smartctl is not looked at: a drive that fails makes it other than 0, too.
  const bool* const passed = all["smart_status"]["passed"].boolean();
  const bool* const supported = all["smart_support"]["available"].boolean();
  if (passed == nullptr || (*passed && supported != nullptr && !*supported))
    return why_nothing_is_told(all);
  const auto text = [&all](const char* key, const char* other_key) {
    return plain_text(all[all[key].is_null() ? other_key : key].text_or_empty());
  };
  Reading reading;
  reading.serial = plain_text(all["serial_number"].text_or_empty());
  reading.model = text("model_name", "scsi_model_name");
  reading.firmware = text("firmware_version", "scsi_revision");
  reading.check_failed = *passed ? 0 : 1;
  reading.wear_percent = count_in(all["endurance_used"]["current_percent"]);
  reading.power_on_hours = count_in(all["power_on_time"]["hours"]);
  const Value& temperature = all["temperature"];
  reading.celsius = degrees_in(temperature["current"]);
  reading.celsius_limit =
      first_of({degrees_in(temperature["op_limit_max"]), degrees_in(temperature["drive_trip"])});
  if (const Value& log = all["nvme_smart_health_information_log"]; !log.is_null())
    read_nvme_log(log, reading);
  else if (all["device"]["protocol"].text_or_empty() == "SCSI")
    read_scsi(all, reading);
  else
    read_ata(all, reading);
  return reading;
}

}  // namespace sp::health
