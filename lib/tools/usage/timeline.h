// Timeline: what the series say of one volume or snapshot during some minutes, minute by minute.
// It points into the series that it was made of.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/usage/report.h"
#include "tools/usage/store.h"

namespace sp::usage {

// What a volume is called and where it belongs.
struct Labels {
  std::string name, template_name, tag, tenant;
  bool is_snapshot = false;  // a volume may be frozen into one
};

// The last that was seen of the counters of one volume in one service.
struct Reading {
  double since = 0;  // when they began at 0, in seconds since 1970
  Counts counts{};
};
// By node and service, the newest last. A volume that is attached again may return to an earlier
// thread of its service, and so to earlier counters.
using Readings = std::map<std::string, std::vector<Reading>>;

class Timeline {
 public:
  struct Minute {
    const Labels* labels = nullptr;  // null: it was not seen
    const std::string *tag = nullptr, *tenant = nullptr;
    int64_t ms = 0;  // of the scrape that counts: the last one
    std::optional<uint64_t> provisioned, stored;
  };

  Timeline(Period minutes, const std::vector<const Series*>& series);

  const Minute& at(int64_t minute) const;
  // As it was at that minute or last before it; else as it was first after it.
  std::optional<Labels> last_by(int64_t minute) const;
  std::optional<Labels> first_after(int64_t minute) const;

  // What was done, with the minute that shows it, before `end`. `readings` goes from one day to
  // the next. Counters that are new to it count in full if they began at `known_from` or later;
  // of older ones nobody knows when they got to their value.
  std::vector<std::pair<int64_t, Counts>> operations(Readings& readings, int64_t known_from,
                                                     int64_t end) const;

 private:
  Minute& slot(const Sample& sample);
  std::optional<Labels> labels_at(int64_t minute) const;
  Period period_;
  std::vector<Minute> minutes_;
  std::deque<Labels> labels_;                                   // which minutes point to
  std::map<std::string, std::vector<const Series*>> counters_;  // by node and service
};

}  // namespace sp::usage
