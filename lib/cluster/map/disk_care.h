// What is wanted of a disk, and what was seen of it, beside what it holds. A row type like those in
// map/map.h, from feature level 8 on; a disk without a row is well and left alone.
#pragma once
#include <concepts>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_care = 8;

// Its copies go to other disks while it serves; then it holds nothing.
enum class Drain : uint8_t { off = 1, on = 2, paused = 3 };
// Out: it serves nothing and is tested. Its server returns it, or retires it.
enum class Trial : uint8_t { none = 1, out = 2, retired = 3 };

struct DiskCare {
  DiskId disk = 0;
  Drain drain = Drain::off;
  Trial trial = Trial::none;
  std::string why;         // it was taken out last
  int64_t out_ms = 0;      // when
  uint32_t times_out = 0;  // since `counted_ms`
  int64_t counted_ms = 0;
  uint32_t tests = 0;   // asked for by administrators: a change begins one
  uint32_t scrubs = 0;  // likewise
  bool scrub_paused = false;
  int64_t scrub_paused_ms = 0;          // since then
  int64_t healed_ms = 0;                // not 0: the drain is one of HealDisks, and began then
  std::set<GroupId> unhealed_groups{};  // for which that drain does not hold yet
  bool suspended = false;               // why it is out (map/suspension.h)
  uint32_t suspensions = 0;             // in a row, with less than a day between them
  // A map index. Its sets that have lacked copies since before then answer reads, even stale ones.
  uint64_t reads_allowed_at = 0;
  // The start of its server that has sent NoteOutdated, and whether AcceptOutdated has followed.
  uint64_t outdated_in = 0;
  bool outdated_accepted = false;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, DiskCare>
void fields(V& v, R& row) {
  v("disk", row.disk);
  v("drain", row.drain);
  v("trial", row.trial);
  v("why", row.why);
  v("out_ms", row.out_ms);
  v("times_out", row.times_out);
  v("counted_ms", row.counted_ms);
  v("tests", row.tests);
  v("scrubs", row.scrubs);
  v("scrub_paused", row.scrub_paused);
  v("scrub_paused_ms", row.scrub_paused_ms);
  v.since(9, "healed_ms", row.healed_ms);
  v.since(10, "unhealed_groups", row.unhealed_groups);
  v.since(10, "suspended", row.suspended);
  v.since(10, "suspensions", row.suspensions);
  v.since(10, "reads_allowed_at", row.reads_allowed_at);
  v.since(11, "outdated_in", row.outdated_in);
  v.since(11, "outdated_accepted", row.outdated_accepted);
}

// Commands

// By administrators: only what is given changes.
struct CareForDisk {
  DiskId disk = 0;
  std::optional<Drain> drain;
  std::optional<bool> scrub_paused;
  bool scrub = false;  // from the beginning, now
  bool test = false;   // a disk that is out or retired
  int64_t now_ms = 0;
  bool allow_reads = false;  // see DiskCare::reads_allowed_at
};
// By the server that holds the disk (start_id says which start of it), or by an administrator (0).
// Refused where a set would be left with fewer copies than it needs to take writes, unless
// `anyway`.
struct TakeDiskOut {
  DiskId disk = 0;
  uint64_t start_id = 0;
  std::string why;
  bool retire = false;  // for good: it is not tested
  bool anyway = false;
  int64_t now_ms = 0;
  bool suspend = false;  // by any server or beacon, under the rules of map/suspension.h
};

}  // namespace sp::map
