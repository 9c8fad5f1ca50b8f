// Metrics as text, written and read: OpenMetrics 1.0, and the text format 0.0.4 of Prometheus,
// which differs in what the comments call a counter. Pure.
#pragma once
#include <concepts>
#include <map>
#include <string>
#include <vector>

#include "cluster/meter/snapshot.h"
#include "tools/stats/catalogue.h"

namespace sp::stats {

// Values may be any UTF-8.
class Labels {
 public:
  Labels with(std::string_view name, std::string_view value) const;
  Labels with(std::string_view name, std::integral auto value) const {
    return with(name, std::to_string(value));
  }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

// Lines, kept by metric: the formats want those of one metric together.
class Samples {
 public:
  void add(Metric metric, const Labels& labels, std::integral auto value) {
    line(metric, "", labels, std::to_string(value));
  }
  void add(Metric metric, const Labels& labels, double value);
  void add(Metric metric, const Labels& labels, const meter::Latencies& latencies);
  const std::string& lines(size_t metric) const { return lines_[metric]; }

 private:
  void line(Metric metric, std::string_view ending, const Labels& labels, std::string_view value);
  std::vector<std::string> lines_{catalogue().size()};
};

enum class Dialect { prometheus, open_metrics };
std::string exposition(const std::vector<const Samples*>& all, Dialect dialect);

struct Sample {
  std::string name;
  std::map<std::string, std::string> labels;
  double value = 0;
  std::string label(const std::string& key) const;  // empty when it is absent
};
// What exposition() makes. Code::invalid: anything else, or its end is missing.
Result<std::vector<Sample>> parse_exposition(std::string_view text);
// [{"name":...,"labels":{...},"value":...}], one a line.
std::string samples_json(const std::vector<Sample>& samples);

}  // namespace sp::stats
