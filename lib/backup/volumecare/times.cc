#include "backup/volumecare/times.h"

#include <fmt/format.h>

#include <chrono>

#include "platform/base/assert.h"
#include "platform/base/bytes.h"
#include "platform/base/checksum.h"

namespace sp::care {

namespace {

constexpr int64_t hour_s = 3600, day_s = 24 * hour_s;

int64_t down_to(int64_t time_s, int64_t length_s, int64_t origin_s = 0) {
  return time_s - ((time_s - origin_s) % length_s + length_s) % length_s;
}

std::chrono::year_month_day date_of(int64_t time_s) {
  return std::chrono::sys_days(std::chrono::days(down_to(time_s, day_s) / day_s));
}

int64_t start_of(std::chrono::year_month_day date) {
  return std::chrono::sys_days(date).time_since_epoch().count() * day_s;
}

std::string written(const char* form, int64_t time_s) {
  const auto date = date_of(time_s);
  const int64_t second = time_s - down_to(time_s, day_s);
  return fmt::format(fmt::runtime(form), static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     second / hour_s, second / 60 % 60, second % 60);
}

}  // namespace

int64_t period_start(Period period, int64_t time_s) {
  switch (period) {
    case Period::hour: return down_to(time_s, hour_s);
    case Period::day: return down_to(time_s, day_s);
    case Period::week: return down_to(time_s, 7 * day_s, 4 * day_s);  // 1970 began on a Thursday
    case Period::month: {
      const auto date = date_of(time_s);
      return start_of(date.year() / date.month() / 1);
    }
    case Period::year: return start_of(date_of(time_s).year() / 1 / 1);
  }
  SP_UNREACHABLE();
}

int64_t slot_start(std::string_view entity, int64_t every_s, int64_t time_s) {
  const uint64_t phase = mix64(crc64(as_bytes(entity))) % static_cast<uint64_t>(every_s);
  return down_to(time_s, every_s, static_cast<int64_t>(phase));
}

std::string time_text(int64_t time_s) {
  return written("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", time_s);
}
std::string minute_label(int64_t time_s) { return written("{:04}{:02}{:02}T{:02}{:02}Z", time_s); }
std::string second_label(int64_t time_s) {
  return written("{:04}{:02}{:02}T{:02}{:02}{:02}Z", time_s);
}

std::string age_text(int64_t age_s) {
  if (age_s < 0) return "-" + age_text(-age_s);
  if (age_s < 60) return fmt::format("{}s", age_s);
  if (age_s < hour_s) return fmt::format("{}m", age_s / 60);
  if (age_s >= 2 * day_s) return fmt::format("{}d", age_s / day_s);
  const int64_t minutes = age_s / 60 % 60;
  return fmt::format("{}h{}", age_s / hour_s, minutes == 0 ? "" : fmt::format("{}m", minutes));
}

}  // namespace sp::care
