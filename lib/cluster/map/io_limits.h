// The I/O limits of volumes, templates and tenants: parts of rows like those in map/map.h, and the
// names that users know them by. A limit of 0 is none. Plain values.
#pragma once
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_fine_limits = 12;
constexpr uint64_t bytes_per_second_max = uint64_t{1} << 60;
constexpr uint32_t guaranteed_iops_max = 10'000'000;
constexpr uint32_t burst_s_max = 86'400, temporary_s_max = 366 * 86'400;

// The numbers are in logs and messages. The first six are *gauges*: each counts a kind of I/O. A
// burst lets each gauge of its unit that has a lower limit run at its rate for `burst_s`.
namespace limit {
enum : uint8_t {
  iops,
  bytes,
  read_iops,
  write_iops,
  read_bytes,
  write_bytes,
  burst_iops,
  burst_bytes,
  burst_s,
};
constexpr size_t gauge_count = burst_iops, count = burst_s + 1;
}  // namespace limit

enum class LimitUnit : uint8_t { operations, bytes, seconds };
struct LimitKind {
  const char* name;    // of the option, of the parameter of a storage class, and in metrics
  const char* member;  // in the API
  LimitUnit unit;
  constexpr uint64_t max() const {
    if (unit == LimitUnit::seconds) return burst_s_max;
    return unit == LimitUnit::bytes ? bytes_per_second_max : UINT32_MAX;
  }
};
inline constexpr std::array<LimitKind, limit::count> limit_kinds{{
    {"iops", "iops", LimitUnit::operations},
    {"bandwidth", "bw", LimitUnit::bytes},
    {"read-iops", "readIops", LimitUnit::operations},
    {"write-iops", "writeIops", LimitUnit::operations},
    {"read-bandwidth", "readBw", LimitUnit::bytes},
    {"write-bandwidth", "writeBw", LimitUnit::bytes},
    {"burst-iops", "burstIops", LimitUnit::operations},
    {"burst-bandwidth", "burstBw", LimitUnit::bytes},
    {"burst-time", "burstSeconds", LimitUnit::seconds},
}};
constexpr bool counts_bytes(size_t gauge) { return limit_kinds[gauge].unit == LimitUnit::bytes; }
constexpr size_t burst_of(size_t gauge) {
  return counts_bytes(gauge) ? limit::burst_bytes : limit::burst_iops;
}

// One number for each limit from `from` to before `to`.
template <size_t from, size_t to>
struct LimitValues {
  static constexpr size_t first_limit = from, last_limit = to - 1;
  std::array<uint64_t, to - from> values{};
  uint64_t& operator[](size_t which) { return values[which - from]; }
  uint64_t operator[](size_t which) const { return values[which - from]; }
  bool empty() const { return *this == LimitValues{}; }
  bool operator==(const LimitValues&) const = default;
};
using Rates = LimitValues<0, limit::count>;  // as they are enforced: whole numbers, and totals
using Gauges = LimitValues<0, limit::gauge_count>;
using FineLimits = LimitValues<limit::read_iops, limit::count>;

struct Limits {  // per volume
  uint64_t iops = 0;
  uint64_t bytes_per_second = 0;
  bool per_gib = false;  // all rates are for each GiB of the volume; from feature level 6 on
  // Not a limit: so many a second do not wait for the turns of others (serve/guarantees.h); from
  // feature level 6 on.
  uint32_t guaranteed_iops = 0;
  bool iops_in_thousandths = false;  // only where it is no whole number; from feature level 8 on
  FineLimits fine{};

  static Limits of(const Rates& rates);
  Rates for_size(uint64_t size_bytes) const;
  // Those of `other` where this says nothing, as far as both are of one kind. Below level 6.
  Limits or_else(const Limits& other) const;
  // Removes a burst rate that has no time or exceeds no limit, and a time without a rate.
  void drop_idle_bursts();
  bool operator==(const Limits&) const = default;
};

// These replace the limits of a volume until the management service ends them.
struct TemporaryLimits {
  Rates rates{};
  int64_t until_ms = 0;   // since 1970
  uint32_t length_s = 0;  // 0: there are none
  bool operator==(const TemporaryLimits&) const = default;
};
// Changes nothing if the volume is gone, or has been given other temporary limits.
struct EndTemporaryLimits {
  VolumeId volume = 0;
  int64_t until_ms = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, LimitValues<R::first_limit, R::last_limit + 1>>
void fields(V& v, R& row) {
  for (size_t i = 0; i < row.values.size(); ++i)
    v(limit_kinds[R::first_limit + i].name, row.values[i]);
}

// The fields of the first release. A table can only grow at its end, so a row lists these in their
// place, and `fine` at its end. What is guaranteed is the upper half of the first one; whether
// limits are for each GiB is a bit of the second one, and so is the unit of the first.
template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Limits>
void plain_fields(V& v, R& row) {
  constexpr uint64_t per_gib = uint64_t{1} << 62, thousandths = uint64_t{1} << 61;
  uint64_t operations = row.iops | uint64_t{row.guaranteed_iops} << 32;
  v("iops", operations);
  uint64_t bytes = row.bytes_per_second | (row.per_gib ? per_gib : 0) |
                   (row.iops_in_thousandths ? thousandths : 0);
  v("bytes_per_second", bytes);
  if constexpr (!std::is_const_v<R>) {
    row.iops = operations & UINT32_MAX;
    row.guaranteed_iops = static_cast<uint32_t>(operations >> 32);
    row.per_gib = (bytes & per_gib) != 0;
    row.iops_in_thousandths = (bytes & thousandths) != 0;
    row.bytes_per_second = bytes & ~(per_gib | thousandths);
  }
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Limits>
void fields(V& v, R& row) {
  plain_fields(v, row);
  v.since(level_of_fine_limits, "fine_limits", row.fine);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, TemporaryLimits>
void fields(V& v, R& row) {
  v.since(level_of_fine_limits, "temporary_limits", row.rates);
  v.since(level_of_fine_limits, "temporary_until_ms", row.until_ms);
  v.since(level_of_fine_limits, "temporary_s", row.length_s);
}

}  // namespace sp::map
