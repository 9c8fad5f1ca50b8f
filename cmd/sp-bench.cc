// sp-bench: load on a volume through the client library, without a block device in between, and
// what it costs every process that takes part.
//   sp-bench VOLUME [--pattern random|sequential] [--block SIZE] [--depth N] [--jobs N] [--reads N]
//   sp-bench --vhost PATH ...
//   sp-bench VOLUME --record FILE | --check FILE
// Exit codes: 1 when an operation failed; 9 when a write was lost; others: sp(7).
#include "tools/bench/bench_record.h"
#include "tools/bench/bench_run.h"
#include "tools/bench/bench_vhost.h"
#include "tools/cli/exit_code.h"

using namespace sp;

namespace {

constexpr std::chrono::milliseconds not_given{-1};

struct Values {
  bench::RunOptions run;
  std::string pattern, vhost, record, check;
  std::optional<uint64_t> block, depth, jobs, reads, from, range, operations;
  std::chrono::milliseconds time = not_given, ramp = not_given;
  bool no_verify = false, yes = false;
  std::string direct_writes;
};

Status check_recording(const Values& v) {
  if (!v.record.empty() && !v.check.empty())
    return Error(Code::invalid, "--record and --check are two steps: run one after the other");
  if (!v.vhost.empty() || !v.pattern.empty() || v.jobs || v.reads || v.from || v.range ||
      v.ramp != not_given || v.no_verify)
    return Error(Code::invalid,
                 "--record and --check exclude --vhost, --pattern, --jobs, --reads, --from, "
                 "--range, --ramp and --no-verify");
  if (!v.check.empty() &&
      (v.block || v.depth || v.operations || v.time != not_given || v.run.force))
    return Error(Code::invalid,
                 "--check excludes --block, --depth, --operations, --time and --force");
  if (v.run.force && !v.yes)
    return Error(Code::invalid, "--record with --force destroys a volume in use: give --yes too");
  return {};
}

Status check(Values& v) {
  if (v.run.volume.empty() && v.vhost.empty())
    return Error(Code::invalid, "VOLUME is required, unless you give --vhost");
  if (!v.vhost.empty() && (!v.run.volume.empty() || v.run.force))
    return Error(Code::invalid, "--vhost excludes VOLUME and --force");
  if (!v.vhost.empty() && !v.direct_writes.empty())
    return Error(Code::invalid, "--vhost excludes --direct-writes: the socket's server decides");
  if (v.direct_writes == "auto") v.run.direct_writes = DirectWrites::automatic;
  if (v.direct_writes == "on") v.run.direct_writes = DirectWrites::on;
  if (v.direct_writes == "off") v.run.direct_writes = DirectWrites::off;
  if (!v.record.empty() || !v.check.empty()) SP_CHECK(check_recording(v));
  bench::LoadOptions& load = v.run.load;
  load.sequential = v.pattern == "sequential";
  load.block_bytes = v.block.value_or(4096);
  load.depth = static_cast<uint32_t>(v.depth.value_or(32));
  load.jobs = static_cast<uint32_t>(v.jobs.value_or(1));
  load.reads_percent = static_cast<uint32_t>(v.reads.value_or(100));
  load.from = v.from.value_or(0);
  load.bytes = v.range.value_or(0);
  load.operations_max = v.operations.value_or(0);
  load.time = v.time == not_given ? std::chrono::seconds(10) : v.time;
  load.ramp = v.ramp == not_given ? std::chrono::seconds(1) : v.ramp;
  load.verify = !v.no_verify;
  if (load.reads_percent < 100 && !v.yes)
    return Error(Code::invalid,
                 "writes destroy what the volume holds: give --yes, or --reads 100 (the default)");
  return {};
}

Result<std::shared_ptr<void>> start(cli::Daemon& daemon, client::StandaloneOptions volume,
                                    const Values& v, const cli::OutputOptions& output) {
  const bench::LoadOptions& load = v.run.load;
  if (!v.check.empty()) return bench::start_check(daemon, std::move(volume), v.check, output);
  if (v.record.empty()) return bench::start_run(daemon, std::move(volume), load, output);
  return bench::start_record(
      daemon, std::move(volume), v.record,
      {load.block_bytes, load.depth, load.operations_max,
       v.time == not_given ? io::Timeout() : load.time, v.run.timeout, v.yes});
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-bench",
                       "Benchmark a volume, and measure the cost for each process and disk.");
  cli::ClusterOptions cluster;
  cli::OutputOptions output;
  cli::DaemonOptions service;
  cluster.add(options);
  output.add(options);
  service.add(options);
  options.optional_argument("VOLUME", v.run.volume, "Name or ~ID of the volume.");
  options.text("--vhost", "PATH", v.vhost, "Benchmark this vhost-user-blk socket, not a volume.");
  options.text("--record", "FILE", v.record,
               "Write until the power is cut, and note each acknowledged write in FILE.");
  options.text("--check", "FILE", v.check,
               "Name the writes in FILE that are lost, and the disks that have lost writes.");
  options.choice("--pattern", {"random", "sequential"}, v.pattern,
                 "Access pattern: random (default) or sequential.");
  options.size("--block", v.block, "Size of each operation, a multiple of 4K (default 4K).");
  options.number("--depth", 1, 4096, v.depth,
                 "Number of operations that each job keeps in flight (default 32).");
  options.number("--jobs", 1, 256, v.jobs, "Number of parallel streams of operations (default 1).");
  options.number("--reads", 0, 100, v.reads,
                 "Percentage of reads; the other operations are writes (default 100).");
  options.size("--from", v.from,
               "Offset in the volume at which the tested range starts (default 0).");
  options.size("--range", v.range,
               "Size of the tested range (default: up to the end of the volume).");
  options.number("--operations", 1, UINT64_MAX / 2, v.operations,
                 "Stop after this number of operations (default: no limit).");
  options.duration("--time", v.time, "How long to measure (default 10s; --record: no limit).");
  options.duration("--ramp", v.ramp, "Warm-up time before the measurement starts (default 1s).");
  options.choice("--direct-writes", {"auto", "on", "off"}, v.direct_writes,
                 "Send small writes to all copies at once (default: as in sp.toml).");
  options.flag("--no-verify", v.no_verify, "Do not check the data that is read.");
  options.flag("--force", v.run.force,
               "Take the volume away from a client that has it attached for writing.");
  options.flag("--yes", v.yes, "Confirm that writes may destroy the data in the volume.");
  options.duration("--timeout", v.run.timeout, "How long to wait for the volume (default 30s).");
  options.check([&] { return check(v); });
  options.run([&] {
    service.once = true;
    if (!v.vhost.empty()) {
      return cli::run_daemon("sp-bench", service.on_node(cluster), [&](cli::Daemon& daemon) {
        return bench::start_vhost_run(daemon, v.vhost, v.run, output);
      });
    }
    const auto config = cluster.load();
    const auto node = config.ok() ? cluster.own(*config) : Result<cli::NodeConfig>(config.error());
    if (!node.ok()) return cli::fail("sp-bench", node.error());
    const auto volume = bench::attachment_options(*config, *node, v.run);
    if (!volume.ok()) return cli::fail("sp-bench", volume.error());
    return cli::run_daemon("sp-bench", service.on_node(cluster),
                           [&](cli::Daemon& daemon) { return start(daemon, *volume, v, output); });
  });
  return options.execute(argc, argv);
}
