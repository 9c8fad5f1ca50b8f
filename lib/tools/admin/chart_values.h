// 'sp-host kubernetes': prepares a tenant for the Helm chart of sp-kubernetes(7), and prints the
// values of the chart. It can be repeated. Thread rule: the main thread of a command.
#pragma once
#include <optional>
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct ChartWish {
  std::string tenant, template_name;
  std::optional<uint64_t> workers_max;
  bool has_shares = false, rotates = false;

  Status check() const;
};

// A token is printed only when it is created or rotated, because the cluster keeps no secrets.
Status print_chart_values(Remote& remote, const ChartWish& wish);

}  // namespace sp::cli
