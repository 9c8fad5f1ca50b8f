// The last minutes of one graph, as computed from the counters of the services. Plain values.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace sp::meter {

struct LiveCurve {
  static constexpr int64_t step_s = 2;
  static constexpr size_t steps = 150;
  int64_t from_s = 0;  // since 1970
  // By name, or by "~ID" of a volume. NaN: not measured.
  std::map<std::string, std::vector<double>> lines;
  std::vector<std::string> silent;  // nodes and hosts that the newest values lack
};

}  // namespace sp::meter
