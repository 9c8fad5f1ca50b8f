// Store: the raw samples of one cluster in VictoriaMetrics. Its functions of time guess at the ends
// of a range and across gaps, so none of them is used. Every call blocks.
#pragma once
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "api/value.h"
#include "base/result.h"
#include "io/net.h"
#include "usage/period.h"

namespace sp::usage {

struct Sample {
  int64_t ms = 0;  // since 1970
  double value = 0;
};

struct Series {
  api::Value labels;
  std::vector<Sample> samples;  // in order of time; none is negative or not a number
  std::string label(std::string_view name) const { return labels[name].text_or_empty(); }
};

// `label="value"` for a selector, whatever letters the value has.
std::string equals(std::string_view label, std::string_view value);

class Store {
 public:
  Store(io::Address server, const std::string& cluster, std::chrono::milliseconds patience)
      : server_(std::move(server)), cluster_(equals("cluster", cluster)), patience_(patience) {}

  // A selector is what stands between the braces. Series that match any of them are meant.
  // The labels of each series that may have samples in these minutes.
  Result<api::Value> list(const std::vector<std::string>& selectors, Period minutes) const;
  // An answer that breaks off is an error, never fewer samples.
  Result<std::vector<Series>> read(const std::vector<std::string>& selectors, Period minutes) const;

 private:
  Result<std::string> ask(const char* path, const std::vector<std::string>& selectors,
                          Period minutes) const;
  io::Address server_;
  std::string cluster_;
  std::chrono::milliseconds patience_;
};

}  // namespace sp::usage
