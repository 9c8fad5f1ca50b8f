// sp-top: the busiest volumes, disks, servers or nodes, live from sp-stat on all nodes.
//   sp-top [volumes|disks|servers|nodes|threads] [--sort iops|bytes|latency|limited] [-n N]
//          [--interval DURATION] [--batch] [--count N] [--at TIME]
// Exit codes: 7 no node answers; others: sp(7).
#include "audit/moment.h"
#include "tools/cli/exit_code.h"
#include "tools/stats/verbs.h"

using namespace sp;

namespace {

Status read_past_time(const std::string& at, stats::TopOptions& top) {
  if (at.empty()) return {};
  if (top.batch || top.count)
    return Error(Code::invalid, "--at prints one table: leave out --batch and --count");
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const int64_t now_ms = std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  const auto at_ms = audit::parse_moment(at, now_ms);
  if (!at_ms.ok()) return Error(at_ms.error()).with("--at");
  if (*at_ms > now_ms) return Error(Code::invalid, "--at: give a time in the past");
  top.at_ms = *at_ms;
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-top", "Show the busiest volumes, disks, servers or nodes, live.");
  cli::ClusterOptions cluster;
  stats::TopOptions top;
  std::optional<uint64_t> rows;
  std::string at;
  std::chrono::milliseconds interval{-1};
  cluster.add(options);
  top.output.add(options);
  options.choice("--sort", {"iops", "bytes", "latency", "limited"}, top.choice.sort,
                 "Sort the rows by this value, highest first (default: iops).");
  options.number("-n,--rows", 1, 1'000'000, rows, "Show at most this many rows (default 20).");
  options.duration("--interval", interval,
                   "Time that each table covers, 100ms to 1h (default 1s, with --at 1m).");
  options.text("--at", "TIME", at,
               "Show the past: a time such as 2027-01-05T14:30, or 2h ago as 2h.");
  options.flag("--batch", top.batch,
               "Print one table after another, without redrawing, until interrupted.");
  options.number("--count", 1, UINT32_MAX, top.count, "Exit after this many tables.");
  options.check([&] { return read_past_time(at, top); });
  options.check([&]() -> Status {
    if (!at.empty()) top.interval = std::chrono::minutes(1);
    if (interval.count() >= 0) top.interval = interval;
    if (top.interval >= std::chrono::milliseconds(100) && top.interval <= std::chrono::hours(1))
      return {};
    return Error(Code::invalid, "--interval: 100ms to 1h");
  });
  const auto show = [&] {
    if (!options.chosen().empty()) top.choice.view = options.chosen();
    top.choice.rows_max = rows.value_or(top.choice.rows_max);
    top.node = static_cast<NodeId>(cluster.node.value_or(0));
    const auto config = cluster.load();
    const Status status = config.ok() ? stats::show_top(*config, top) : config.error();
    return status.ok() ? int{cli::exit_done} : cli::fail("sp-top", status.error());
  };
  options.verb("volumes", "Show each volume on each node that has it open. This is the default.")
      .run(show);
  options.verb("disks", "Show the I/O on the device of each disk.").run(show);
  options.verb("servers", "Show the client requests of each server, and the I/O on its disks.")
      .run(show);
  options.verb("nodes", "Show the total I/O of the open volumes of each node, and its CPU use.")
      .run(show);
  options.verb("threads", "Show the CPU use of each thread of sp-block that serves volumes.")
      .run(show);
  options.verb_optional().run(show);
  return options.execute(argc, argv);
}
