// What sp-bench prints of one run.
#pragma once
#include <string>
#include <vector>

#include "tools/bench/bench_processes.h"
#include "tools/bench/session.h"
#include "tools/cli/output.h"

namespace sp::bench {

struct Measured : SessionResult {
  std::vector<Process> processes;
  std::vector<Usage> usage_before, usage_after;  // of each of them
  bool is_over_socket = false;                   // servers and disks are not known
};

std::string server_name(ServiceId id);
// To stdout: load, processes, disks.
void print(const Measured& measured, const cli::OutputOptions& output);

}  // namespace sp::bench
