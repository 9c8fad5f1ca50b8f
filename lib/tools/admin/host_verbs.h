// The verbs of sp-host.
#pragma once
#include <chrono>
#include <optional>
#include <string>

#include "tools/admin/chart_values.h"
#include "tools/cli/remote.h"

namespace sp::cli {

struct HostValues {
  std::string host, file, room;
  std::optional<uint64_t> number;
  std::chrono::milliseconds valid_for = std::chrono::hours(1);
  bool force = false, replace = false;
  Confirmation confirmation;
  ChartWish chart;
};

// `remote` and `values` outlive the options.
void add_host_verbs(Options& options, Remote& remote, HostValues& values);

}  // namespace sp::cli
