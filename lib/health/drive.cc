#include "health/drive.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::health {

namespace {

// Bits of the critical warning. The first two have findings of their own.
constexpr int64_t warns_of_spare = 1, warns_of_temperature = 2;
constexpr std::pair<int64_t, const char*> grave_warnings[] = {
    {4, "it calls its reliability degraded"},
    {8, "it has become read-only"},
    {16, "the backup of its volatile memory has failed"},
    {~int64_t{31}, "it raises a critical warning"},
};

// Where a drive names no limit, or one that cannot be meant.
constexpr int64_t turning_celsius_limit = 60, solid_celsius_limit = 70, celsius_limit_least = 45;

void add_reason(std::string& reasons, std::string_view reason) {
  if (!reasons.empty()) reasons += "; ";
  reasons += reason;
}

std::string why_worn(const Reading& reading) {
  std::string why;
  if (reading.wear_percent >= worn_percent)
    add_reason(why, fmt::format("{} % of its life is used", *reading.wear_percent));
  if (reading.spare_percent && reading.spare_percent < reading.spare_threshold_percent)
    add_reason(why, fmt::format("{} % of its spare is left, and its threshold is {} %",
                                *reading.spare_percent, *reading.spare_threshold_percent));
  else if ((reading.critical_warning.value_or(0) & warns_of_spare) != 0)
    add_reason(why, "its spare is below its threshold");
  return why;
}

std::string why_failing(const Drive& drive, int64_t now_ms) {
  std::string why;
  if (drive.reading) {
    if (drive.reading->check_failed == 1) add_reason(why, "it fails its own health check");
    for (const auto& [bits, text] : grave_warnings)
      if ((drive.reading->critical_warning.value_or(0) & bits) != 0) add_reason(why, text);
  }
  const History& history = drive.history;
  if (history.new_errors > 0 && now_ms - history.new_error_ms < day_ms)
    add_reason(why,
               history.new_errors == 1
                   ? "1 new media error within a day"
                   : fmt::format("{} new media errors, the last within a day", history.new_errors));
  const auto is_recent = [now_ms](int64_t ms) { return now_ms - ms < hour_ms; };
  if (std::ranges::count_if(history.reset_ms, is_recent) >= int64_t{resets_an_hour_failing})
    add_reason(why, fmt::format("it was reset {} times within an hour", resets_an_hour_failing));
  return why;
}

std::string why_hot(const Drive& drive) {
  const Reading& reading = *drive.reading;
  const int64_t usual = drive.rotational ? turning_celsius_limit : solid_celsius_limit;
  const int64_t limit =
      reading.celsius_limit >= celsius_limit_least ? *reading.celsius_limit : usual;
  if (reading.celsius >= limit)
    return fmt::format("{} C, and its limit is {} C", *reading.celsius, limit);
  if ((reading.critical_warning.value_or(0) & warns_of_temperature) != 0)
    return "it warns of its temperature";
  return "";
}

bool lies_on(const HeldDisk& disk, const Drive& drive) {
  if (std::ranges::count(drive.disks, disk.path, &NamedDisk::path) == 0) return false;
  // The sheet may still tell of the drive that had this path before.
  const std::string serial = plain_text(disk.serial, serial_bytes_max);
  return serial.empty() || drive.serial == serial || drive.serial.starts_with(serial + "~") ||
         drive.serial.starts_with('~');
}

template <class Number>
std::optional<Number> narrowed(const Figure& figure, int64_t least, int64_t most) {
  if (!figure) return std::nullopt;
  return static_cast<Number>(std::clamp(*figure, least, most));
}

}  // namespace

void add_disks_named_by_serial(Place& place, const std::vector<NamedDisk>& disks) {
  const std::string name = "nvme:" + place.serial;
  for (const NamedDisk& disk : disks)
    if (place.kind == "nvme" && (disk.path == name || disk.path.starts_with(name + ":") ||
                                 disk.path.starts_with(name + "/")))
      place.disks.push_back(disk);
}

const char* Verdict::word() const {
  if (!failing.empty()) return "failing";
  if (!worn.empty()) return "worn";
  if (!hot.empty()) return "hot";
  return is_known ? "ok" : "unknown";
}

const char* way_text(Way way) {
  return way == Way::kernel ? "kernel" : way == Way::direct ? "direct" : "unknown";
}

Verdict judge(const Sheet& sheet, const Drive& drive, int64_t now_ms) {
  Verdict verdict;
  const bool is_current = sheet.is_current(now_ms);
  verdict.is_known = is_current && drive.reading && now_ms <= drive.valid_until_ms;
  if (is_current || drive.kind != "nvme") verdict.way = drive.way;
  if (!is_current)
    verdict.why_unknown = "sp-drive serve does not run";
  else if (!verdict.is_known)
    verdict.why_unknown = drive.trouble.empty() ? "it has not answered yet" : drive.trouble;
  verdict.failing = why_failing(drive, now_ms);
  if (drive.reading) verdict.worn = why_worn(*drive.reading);
  if (verdict.is_known) verdict.hot = why_hot(drive);
  return verdict;
}

wire::DrivesNews news_of(const Sheet& sheet, const std::vector<HeldDisk>& disks, int64_t now_ms) {
  wire::DrivesNews all;
  for (const Drive& drive : sheet.drives) {
    wire::DriveNews news;
    for (const HeldDisk& disk : disks)
      if (lies_on(disk, drive)) news.disks.push_back(disk.id);
    if (news.disks.empty()) continue;
    Verdict verdict = judge(sheet, drive, now_ms);
    news.serial = drive.serial;
    news.way = verdict.way;
    news.is_known = verdict.is_known;
    if (verdict.is_known) {
      news.wear_percent = narrowed<uint16_t>(drive.reading->wear_percent, 0, UINT16_MAX);
      news.celsius = narrowed<int16_t>(drive.reading->celsius, INT16_MIN, INT16_MAX);
    }
    news.worn = std::move(verdict.worn);
    news.failing = std::move(verdict.failing);
    news.hot = std::move(verdict.hot);
    news.why_kernel = drive.why_kernel;
    all.all.push_back(std::move(news));
  }
  return all;
}

}  // namespace sp::health
