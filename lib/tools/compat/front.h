// What storpool(8) and storpool_req(8) do with their words: they ask the API that storpool.conf(5)
// names, print the answer, and return an exit code of sp(7). Drivers read standard output and
// standard error as one, so these have the answer or the error, and nothing else.
// Blocking; for one thread.
#pragma once
#include <chrono>
#include <string>
#include <vector>

#include "tools/cli/options.h"

namespace sp::compat {

// The options that both commands have.
struct FrontOptions {
  bool batch = false, multi_cluster = false;
  std::chrono::milliseconds timeout{0};  // 0: by `batch`
  std::vector<std::string> words;

  void add(cli::Options& options);
};

int run_line(const FrontOptions& options, bool as_json);
int run_request(const FrontOptions& options, const std::string& json, bool post);

}  // namespace sp::compat
