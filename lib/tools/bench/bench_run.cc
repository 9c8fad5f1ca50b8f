#include "tools/bench/bench_run.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "access/client/servers.h"
#include "tools/bench/bench_tables.h"
#include "tools/cli/progress.h"
#include "tools/cli/standalone_options.h"

namespace sp::bench {

namespace {

std::vector<Listener> listeners_of(const map::Map& map) {
  std::vector<Listener> list;
  const auto add = [&](std::string name, const std::string& address) {
    const auto parsed = io::Address::parse(address);
    if (parsed.ok()) list.push_back({std::move(name), parsed->host, parsed->port});
  };
  for (const auto& [id, service] : map.services) {
    if (id.kind == ServiceKind::server && service.up) add(server_name(id), service.address);
  }
  for (const auto& [id, node] : map.nodes)
    add(fmt::format("beacon {}", static_cast<unsigned>(id)), node.address);
  return list;
}

class Run {
 public:
  Run(cli::Daemon& daemon, client::StandaloneOptions standalone, const LoadOptions& load,
      const cli::OutputOptions& output)
      : daemon_(daemon), output_(output), progress_(daemon.host().reactor) {
    Session::Events events;
    events.attached = [this](const map::Map& map) {
      measured_.processes = find_processes(listeners_of(map));
      measured_.processes.push_back({"client", getpid()});
      if (cli::progress_wanted()) show_progress(0);
      const wire::Identity& self = session_->client()->servers().self();
      daemon_.show(self.cluster, self.service, [this](meter::Snapshot& snapshot) {
        if (client::Standalone* const client = session_->client())
          client->servers().meters().describe(client->member().map(), snapshot);
      });
    };
    events.counting = [this] { sample(measured_.usage_before); };
    events.counted = [this] { sample(measured_.usage_after); };
    events.done = [this](Result<SessionResult> result) {
      daemon_.finish(ended(std::move(result)));
    };
    session_ =
        std::make_unique<Session>(daemon.host(), std::move(standalone), load, std::move(events));
    daemon_.on_stop = [this] { session_->stop(); };
  }

 private:
  void sample(std::vector<Usage>& into) {
    for (const Process& process : measured_.processes) into.push_back(usage_of(process.pid));
  }

  void show_progress(uint64_t operations_before) {
    progress_.arm(std::chrono::seconds(1), [this, operations_before] {
      const LoadResult* now = session_->now();
      const uint64_t operations = now == nullptr ? 0 : now->operations();
      cli::show_progress(fmt::format("{:5.0f} s  {} operations/s",
                                     now == nullptr ? 0 : now->seconds,
                                     operations - operations_before));
      show_progress(operations);
    });
  }

  Status ended(Result<SessionResult> result) {
    progress_.cancel();
    cli::clear_progress();
    if (!result.ok()) return std::move(result).error();
    static_cast<SessionResult&>(measured_) = std::move(result).value();
    print(measured_, output_);
    for (const auto& server : measured_.servers_after) {
      if (!server.error.empty())
        fmt::print(stderr, "sp-bench: {}: {}\n", server_name(server.server), server.error);
    }
    const LoadResult& load = measured_.load;
    if (load.errors == 0) return {};
    return Error(Code::failed,
                 fmt::format("{} operations failed; the first: {}", load.errors, load.first_error));
  }

  cli::Daemon& daemon_;
  const cli::OutputOptions& output_;
  io::Timer progress_;
  Measured measured_;
  std::unique_ptr<Session> session_;
};

}  // namespace

Result<client::StandaloneOptions> attachment_options(const cli::Config& config,
                                                     const cli::NodeConfig& node,
                                                     const RunOptions& options) {
  SP_TRY(client::StandaloneOptions standalone, cli::standalone_options(config, node));
  standalone.volume = options.volume;
  standalone.device = "sp-bench";
  if (options.direct_writes) standalone.shortcuts.direct_writes = *options.direct_writes;
  standalone.force = options.force;
  standalone.timeout = options.timeout;
  standalone.writer = client::Writer::host;  // it measures what hosts get
  return standalone;
}

Result<std::shared_ptr<void>> start_run(cli::Daemon& daemon, client::StandaloneOptions volume,
                                        const LoadOptions& load, const cli::OutputOptions& output) {
  volume.rights = load.reads_percent == 100 ? map::Rights::read_only : map::Rights::read_write;
  return std::shared_ptr<void>(std::make_shared<Run>(daemon, std::move(volume), load, output));
}

}  // namespace sp::bench
