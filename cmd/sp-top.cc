// sp-top: the busiest volumes, disks, servers or nodes, live from sp-stat on all nodes.
//   sp-top [volumes|disks|servers|nodes] [--sort iops|bytes|latency] [-n N] [--interval DURATION]
//          [--batch] [--count N]
// Exit codes: 7 no node answers; others: sp(7).
#include "cli/exit_code.h"
#include "stats/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("sp-top", "The busiest volumes, disks, servers or nodes, live.");
  cli::ClusterOptions cluster;
  stats::TopOptions top;
  std::optional<uint64_t> rows;
  cluster.add(options);
  top.output.add(options);
  options.choice("--sort", {"iops", "bytes", "latency"}, top.choice.sort,
                 "What the busiest is (default: iops).");
  options.number("-n,--rows", 1, 1'000'000, rows, "Show so many (default 20).");
  options.duration("--interval", top.interval, "The time that each table is of (default 1s).");
  options.flag("--batch", top.batch, "Print one table below the other, until a signal.");
  options.number("--count", 1, UINT32_MAX, top.count, "End after so many tables.");
  options.check([&]() -> Status {
    if (top.interval >= std::chrono::milliseconds(100) && top.interval <= std::chrono::hours(1))
      return {};
    return Error(Code::invalid, "--interval: 100ms to 1h");
  });
  const auto show = [&] {
    if (!options.chosen().empty()) top.choice.view = options.chosen();
    top.choice.rows_max = rows.value_or(top.choice.rows_max);
    const auto config = cluster.load();
    const Status status = config.ok() ? stats::show_top(*config, top) : config.error();
    return status.ok() ? int{cli::exit_done} : cli::fail("sp-top", status.error());
  };
  options.verb("volumes", "Volumes, at each node that has them open (the default).").run(show);
  options.verb("disks", "Disks, as their devices see it.").run(show);
  options.verb("servers", "Servers: requests of clients, and what their disks do.").run(show);
  options.verb("nodes", "Nodes: all volumes that each has open, and its CPU.").run(show);
  options.verb_optional().run(show);
  return options.execute(argc, argv);
}
