// The metrics of metrics.def as values. Pure.
#pragma once
#include <bitset>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "platform/base/result.h"

namespace sp::stats {

enum class Metric : uint8_t {
#define SP_METRIC(name, type, part, labels, help) name,
#include "tools/stats/metrics.def"
#undef SP_METRIC
};
enum class Type : uint8_t { gauge, counter, histogram };
enum class Part : uint8_t { local, cluster, space, care };

struct Description {
  std::string_view name;  // with "sp_", without "_total"
  Type type = Type::gauge;
  Part part = Part::local;
  std::string_view labels;  // beside cluster, and node in the part local
  std::string_view help;
};
std::span<const Description> catalogue();  // by Metric
const Description& description(Metric metric);
std::string series_name(Metric metric);  // of a counter with "_total"
std::string_view type_text(Type type);
std::string_view part_text(Part part);

class Parts {
 public:
  // "local,cluster"; empty: all. Code::invalid names the parts.
  static Result<Parts> parse(std::string_view text);
  bool has(Part part) const { return chosen_[static_cast<size_t>(part)]; }

 private:
  std::bitset<4> chosen_;
};

}  // namespace sp::stats
