// sp-compare: whether all copies of every disk set are equal, by digests over everything that they
// hold, and whether the parity of every stripe is that of its data.
//   sp-compare [--timeout DURATION]
// Exit codes: 0 equal; 9 copies differ; 6 no answer in time; others: sp(7).
#include <fmt/format.h>

#include "access/client/compare.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/identity.h"
#include "tools/cli/output.h"
#include "tools/cli/progress.h"

using namespace sp;

namespace {

struct Running {
  std::unique_ptr<member::Member> member;
  std::shared_ptr<client::Servers> servers;
  std::unique_ptr<client::Comparing> comparing;
  std::unique_ptr<io::Timer> deadline, redraw;
  uint64_t sets = 0;
  uint64_t steps = 0;  // one for each disk set, then one for each piece of parity
};

void show(Running& running) {
  cli::show_progress(running.steps <= running.sets
                         ? fmt::format("compared {} of {} disk sets", running.steps, running.sets)
                         : fmt::format("compared all disk sets, and {} pieces of parity",
                                       running.steps - running.sets));
  running.redraw->arm(std::chrono::seconds(1), [&running] { show(running); });
}

void end_progress(Running& running) {
  running.redraw->cancel();
  cli::clear_progress();
}

Status print(const client::Comparison& result, const cli::OutputOptions& output) {
  cli::Table table({{"sets", "SETS"},
                    {"copies", "COPIES"},
                    {"blocks", "BLOCKS"},
                    {"degraded", "DEGRADED"},
                    {"differing", "DIFFERING"},
                    {"stripes", "STRIPES"},
                    {"stripes_left_out", "LEFT-OUT"}});
  table.add({result.sets, result.copies, result.blocks, result.degraded,
             uint64_t{result.differences.size()}, result.stripes, result.stripes_left_out});
  table.print(output);
  std::string text;
  bool silent = true, of_bands = true;
  for (const auto& difference : result.differences) {
    silent = silent && difference.silent;
    of_bands = of_bands && difference.of_band;
    text += fmt::format("\n{} {} of allocation group {}: {}", difference.of_band ? "band" : "set",
                        difference.set.index, difference.set.group, difference.what);
  }
  if (text.empty()) return {};
  if (silent)
    return Error(Code::unreachable, "not all copies answer; those that do are the same:" + text);
  if (of_bands)
    return Error(Code::damaged, "stripes are incomplete or wrong; see sp-status:" + text);
  return Error(Code::damaged,
               "copies differ (are volumes being written? compare again at rest):" + text);
}

Result<std::shared_ptr<void>> start(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                    const cli::OutputOptions& output,
                                    std::chrono::milliseconds timeout) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  SP_TRY(const uint8_t instance, cli::claim_client_instance(config, node.id));
  SP_TRY(member::Options options,
         cli::member_options(daemon.host(), config, node, ServiceKind::client, instance, {}));
  auto running = std::make_shared<Running>();
  Running* const raw = running.get();
  raw->servers = client::make_servers(daemon.host(), options.key, options.self);
  raw->deadline = std::make_unique<io::Timer>(daemon.host().reactor);
  raw->redraw = std::make_unique<io::Timer>(daemon.host().reactor);
  const auto wait_anew = [raw, &daemon, timeout] {
    raw->deadline->arm(timeout, [raw, &daemon] {
      end_progress(*raw);
      daemon.finish(Error(Code::timed_out,
                          "compare copies: no answer in time; is there quorum? see sp-status"));
    });
  };
  member::Member::Events events;
  events.map_changed = [raw, &daemon, &output, wait_anew](const std::vector<map::Change>&) {
    if (raw->comparing || raw->member->map().index == 0) return;
    raw->sets = raw->member->map().sets.size();
    if (cli::progress_wanted()) show(*raw);
    raw->comparing = client::Comparing::start(
        daemon.host(), *raw->member, raw->servers,
        [raw, &daemon, &output](client::Comparison result) {
          end_progress(*raw);
          daemon.finish(print(result, output));
        },
        [raw, wait_anew] {
          ++raw->steps;
          wait_anew();
        });
  };
  events.make_report = [raw] {
    member::Report report;
    report.fenced_index = raw->member ? raw->member->map().index : 0;
    return report;
  };
  raw->member = member::Member::start(daemon.host(), std::move(options), std::move(events));
  raw->member->confirm(1, timeout, [&daemon, key = config.key_file](const Status& status) {
    if (!status.ok() && status.error().code() == Code::not_authorised)
      daemon.finish(Error(status.error()).with("compare copies with the key in " + key));
  });
  wait_anew();
  return std::shared_ptr<void>(std::move(running));
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options(
      "sp-compare",
      "Check that the copies of every disk set are equal, and that parity matches data.");
  cli::ClusterOptions cluster;
  cli::OutputOptions output;
  cli::DaemonOptions service;
  std::chrono::milliseconds timeout{60000};
  cluster.add(options);
  output.add(options);
  service.add(options);
  options.duration("--timeout", timeout, "How long to wait for answers (default 60s).");
  options.run([&] {
    service.once = true;
    return cli::run_daemon("sp-compare", service.on_node(cluster), [&](cli::Daemon& daemon) {
      return start(daemon, cluster, output, timeout);
    });
  });
  return options.execute(argc, argv);
}
