// sp-status: one screen of the cluster's health.
//   sp-status [--quiet] [--wait healthy] | --acknowledge CODE [--for DURATION] | --requests
// Exit codes: 0 all is well; 4 warnings: redundancy or spare is reduced, data is served; 1
// critical: something does not serve; 6 not healthy in --timeout, with --wait; 7 no quorum, or
// nobody answers. Others: sp(7).
#include <cstdio>

#include "tools/cli/acknowledge.h"
#include "tools/cli/background_work.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/health.h"
#include "tools/cli/remote.h"

using namespace sp;

namespace {

constexpr char request_columns[] =
    "where WHERE, volume VOLUME, kind KIND, address OFFSET number, size SIZE size, "
    "msecActive AGE milliseconds, waitsForDisks DISKS numbers, waitsFor WAITS_FOR";

int print_requests(cli::Remote& remote) {
  const auto data = remote.get("AllPeersActiveRequests");
  if (!data.ok()) return remote.failed(data.error());
  return remote.print((*data)["requests"], request_columns, false, [](const api::Value& row) {
    return row["status"].text_or_empty() != "peerDone";
  });
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-status", "Show the health of the cluster on one screen.");
  cli::Remote remote(options);
  bool quiet = false, requests = false;
  std::string wait, code;
  std::chrono::milliseconds length{-1};
  options.flag("-q,--quiet", quiet, "Print nothing. Only the exit code reports the health.");
  options.choice("--wait", {"healthy"}, wait,
                 "Wait until the cluster is healthy or --timeout has passed, then print.");
  options.text("--acknowledge", "CODE", code,
               "Treat the current warnings with this code as notes.");
  options.duration(
      "--for", length,
      "Keep the acknowledgement this long (default 30d, 1d for DRIVE-FAILING). 0 cancels it.");
  options.flag("--requests", requests, "List the requests that hang, and what each one waits for.");
  options.check([&]() -> Status {
    if (requests && (quiet || !wait.empty() || !code.empty()))
      return Error(Code::invalid, "--requests goes without --wait, --quiet and --acknowledge");
    if (code.empty() && length.count() >= 0)
      return Error(Code::invalid, "--for is for --acknowledge");
    if (!code.empty() && (quiet || !wait.empty()))
      return Error(Code::invalid, "--acknowledge goes without --wait and --quiet");
    return {};
  });
  options.run([&] {
    if (requests) return print_requests(remote);
    if (!code.empty()) return cli::acknowledge(remote, code, length);
    const auto status = wait.empty() ? remote.get("SpStatus")
                        : quiet      ? cli::await_health(remote)
                                     : cli::await_health_with_progress(remote);
    if (!status.ok()) return remote.failed(status.error());
    const std::string text = cli::health_text(*status, remote.output);
    if (!quiet) std::fwrite(text.data(), 1, text.size(), stdout);
    if (wait.empty()) return cli::health_exit_code(*status);
    return cli::is_settled(*status) ? int{cli::exit_done} : int{cli::exit_timed_out};
  });
  return options.execute(argc, argv);
}
