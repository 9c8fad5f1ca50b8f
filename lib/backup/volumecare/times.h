// Times of recovery points: seconds since 1970, always in UTC, which has no summer time. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace sp::care {

enum class Period : uint8_t { hour, day, week, month, year };  // weeks begin on Monday
int64_t period_start(Period period, int64_t time_s);

// Slots are `every_s` long and begin at a place that follows from the entity, so that thousands of
// entities spread over the interval.
int64_t slot_start(std::string_view entity, int64_t every_s, int64_t time_s);

std::string time_text(int64_t time_s);     // "2026-12-22T00:15:03Z"
std::string minute_label(int64_t time_s);  // "20261222T0015Z"
std::string second_label(int64_t time_s);  // "20261222T001503Z"
std::string age_text(int64_t age_s);       // "40s", "14m", "3h20m", "12d"; "-" in front: to come

}  // namespace sp::care
