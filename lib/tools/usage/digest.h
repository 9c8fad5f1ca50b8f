// Digest: the samples that a report needs, day by day, without reading most of them. The database
// sums up each series; what follows from that is made here, and only the rest is read. A Timeline
// of these series gives the same report as one of all samples.
//
// - A series with one value, and with as many samples as its node had scrapes from its first to its
//   last one, has that value at each of these scrapes.
// - Of counters that never fall, and whose volume keeps its labels, the first and the last count.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/usage/store.h"

namespace sp::usage {

class Digest {
 public:
  // Of the tags, only `tags` are read. No day goes beyond the minute `end`.
  Digest(const Store& store, std::vector<std::string> tags, int64_t end)
      : store_(store), tags_(std::move(tags)), end_(end) {}

  // Sums up only the series that also match this selector. Without one, all samples are read.
  void confine(std::optional<std::string> selector) { confined_to_ = std::move(selector); }
  // Goes on to a later day, which has about so many ids. Counters are of `day`, all else of
  // `window`, which begins with it and is longer by the same on each day.
  Status turn_to(Period day, Period window, size_t ids);
  // The series of these volumes and snapshots on that day.
  Result<std::vector<Series>> series_of(const std::vector<std::string>& ids) const;

 private:
  struct Summaries {
    std::vector<Summary> gauges, counters;
  };
  struct Day {
    int64_t begin = 0;
    std::map<std::string, Summaries> by_id;
  };

  Status sum_up(Period day, size_t days);
  Status read_scrapes();
  std::optional<std::vector<Sample>> steady_samples(const Summary& summary) const;
  std::set<std::string> make_series(const Summaries& summaries, std::vector<Series>& into) const;
  std::vector<std::string> selectors_of(const std::vector<std::string>& metrics) const;

  const Store& store_;
  std::vector<std::string> tags_;
  int64_t end_;
  std::optional<std::string> confined_to_ = "";
  Period window_;
  std::deque<Day> days_;  // from the one at hand on; empty: all of its samples are read
  std::map<std::string, std::vector<int64_t>> scrapes_;  // times of the good ones, by target
};

}  // namespace sp::usage
