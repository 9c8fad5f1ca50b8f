// LoadHistory: the load of the last minutes, from rounds in which each node and host is scraped.
// It has the curves of the call SpSeries. Of many volumes it keeps only the slowest ones, and those
// that somebody looks at. Pure.
#pragma once
#include <array>
#include <deque>

#include "cluster/meter/live_curve.h"
#include "platform/base/ids.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

class LoadHistory {
 public:
  // Adds the part local of a node or host to the round that is under way.
  void add(NodeId source, const std::vector<Sample>& samples, int64_t now_ms);
  void end_round(std::vector<std::string> silent, int64_t now_ms);
  // `subject`: the global id of a volume, the number of a disk, or empty.
  meter::LiveCurve curve(const std::string& what, const std::string& subject, int64_t now_ms);

  using Figures = std::array<double, 18>;  // counters are per second

 private:
  struct Scrape {
    int64_t time_ms = 0;
    std::map<std::string, double> counters;
  };
  struct Round {
    int64_t from_ms = 0, to_ms = 0;
    std::map<std::string, Figures> rows;  // by "cluster ", "volume ID" and "disk N"
  };
  void drop_unwatched_volumes();
  std::vector<std::string> slowest_volumes() const;

  std::map<NodeId, Scrape> scrapes_;  // the last one
  Round open_;
  std::deque<Round> rounds_;
  std::map<std::string, int64_t> watched_ms_;
  std::vector<std::string> silent_;
};

}  // namespace sp::stats
