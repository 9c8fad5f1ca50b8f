#include "tools/bench/bench_vhost.h"

#include <fmt/format.h>
#include <unistd.h>

#include "access/vhost/front_linux.h"
#include "platform/base/limits.h"
#include "tools/bench/bench_tables.h"

namespace sp::bench {

namespace {

class VhostRun {
 public:
  VhostRun(cli::Daemon& daemon, std::unique_ptr<vhost::Front> front,
           const cli::OutputOptions& output)
      : daemon_(daemon),
        output_(output),
        front_(std::move(front)),
        patience_(daemon.host().reactor) {
    measured_.is_over_socket = true;
    // The process that created the socket may have handed it to a successor.
    if (const int pid = front_->back_end_pid(); usage_of(pid).memory_bytes > 0)
      measured_.processes.push_back({"back end", pid});
    measured_.processes.push_back({"client", getpid()});
  }
  ~VhostRun() {
    front_.reset();
    if (load_) load_->abandon();
  }

  Status start(const RunOptions& options) {
    Load::Events events;
    events.counting = [this] { sample(measured_.usage_before); };
    events.counted = [this, timeout = options.timeout](LoadResult result) {
      sample(measured_.usage_after);
      measured_.load = std::move(result);
      patience_.arm(timeout, [this] {
        daemon_.finish(Error(Code::timed_out, "the back end does not answer the last requests"));
      });
    };
    events.done = [this] { daemon_.finish(ended()); };
    LoadOptions load = options.load;
    load.memory = front_->data_memory();
    SP_TRY(load_, Load::start(daemon_.host(), front_->device(), load, std::move(events)));
    daemon_.on_stop = [this] { load_->stop(); };
    return {};
  }

 private:
  void sample(std::vector<Usage>& into) {
    for (const Process& process : measured_.processes) into.push_back(usage_of(process.pid));
  }

  Status ended() {
    const bool has_counted = !measured_.usage_after.empty();
    const LoadResult& all = load_->now();
    measured_.load.errors = all.errors;
    // A back end that has ended meanwhile has no figures.
    if (has_counted && measured_.usage_after[0].memory_bytes == 0) measured_.usage_before[0] = {};
    if (has_counted) print(measured_, output_);
    if (all.errors > 0)
      return Error(Code::failed,
                   fmt::format("{} operations failed; the first: {}", all.errors, all.first_error));
    return has_counted ? Status() : Error(Code::interrupted, "stopped before the ramp was over");
  }

  cli::Daemon& daemon_;
  const cli::OutputOptions& output_;
  std::unique_ptr<vhost::Front> front_;
  std::unique_ptr<Load> load_;
  io::Timer patience_;
  Measured measured_;
};

}  // namespace

Result<std::shared_ptr<void>> start_vhost_run(cli::Daemon& daemon, const std::string& path,
                                              const RunOptions& options,
                                              const cli::OutputOptions& output) {
  const LoadOptions& load = options.load;
  if (load.depth * load.jobs > vhost::ring_entries_max)
    return Error(Code::invalid, "--vhost: --depth times --jobs is at most 1024");
  // Load::start() refuses a larger block. LoadOptions::memory has two blocks for each slot.
  const auto block_bytes =
      static_cast<uint32_t>(std::min(load.block_bytes, limits::buffer_bytes_max));
  SP_TRY(auto front,
         vhost::Front::connect(daemon.real(), path, {load.depth * load.jobs, 2 * block_bytes},
                               options.timeout));
  auto run = std::make_shared<VhostRun>(daemon, std::move(front), output);
  SP_CHECK(run->start(options));
  return std::shared_ptr<void>(std::move(run));
}

}  // namespace sp::bench
