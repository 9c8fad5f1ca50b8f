#include "tools/volume/volume_work.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "platform/base/units.h"
#include "tools/cli/progress.h"
#include "tools/cli/standalone_options.h"

namespace sp::replicate {

namespace {
constexpr auto warn_after = std::chrono::seconds(10);
constexpr auto give_back_max = std::chrono::seconds(5);

// Reading without a known size is a listing, whose rows a line of progress would overwrite.
bool lists_on_terminal(const WorkOptions& options) {
  return options.rights == map::Rights::read_only && options.size_bytes == 0 &&
         isatty(STDOUT_FILENO) != 0;
}
}  // namespace

// The call may wait: it is made only before the work begins, or while its writes wait too.
FitCheck fit_check(cli::Remote& remote, const std::string& volume, LeastBytes least_bytes) {
  const auto ask = [&remote, volume]() -> Task<Result<api::SpIncomingSpace::Answer>> {
    return remote.call(api::SpIncomingSpace{volume});
  };
  return {ask, std::move(least_bytes)};
}

VolumeWork::VolumeWork(cli::Daemon& daemon, WorkOptions options, std::function<uint64_t()> position,
                       std::chrono::milliseconds patience)
    : daemon_(daemon),
      options_(std::move(options)),
      position_(std::move(position)),
      progress_(daemon.host().reactor),
      watch_(daemon.host().reactor),
      patience_(patience) {
  daemon_.on_stop = [this] { end(Error(Code::interrupted, "interrupted")); };
}

Result<std::unique_ptr<VolumeWork>> VolumeWork::start(cli::Daemon& daemon,
                                                      const cli::Remote& remote,
                                                      WorkOptions options, Begin begin,
                                                      std::function<uint64_t()> position) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  SP_TRY(client::StandaloneOptions standalone, cli::standalone_options(config, node));
  standalone.volume = options.volume;
  standalone.rights = options.rights;
  standalone.device = options.program;
  standalone.timeout = remote.timeout;
  std::unique_ptr<VolumeWork> work(
      new VolumeWork(daemon, std::move(options), std::move(position), remote.patience()));
  VolumeWork* const raw = work.get();
  if (!raw->options_.fit.ask) {
    raw->attach(std::move(standalone), std::move(begin));
    return work;
  }
  raw->checking_.add(check_fit(daemon.host().reactor, raw->options_.fit),
                     [raw, standalone, begin](const Status& fits) mutable {
                       if (!fits.ok()) return raw->end(fits);
                       raw->attach(std::move(standalone), std::move(begin));
                     });
  return work;
}

void VolumeWork::attach(client::StandaloneOptions standalone, Begin begin) {
  attempt_ = client::Standalone::attach(
      host(), std::move(standalone),
      [this, begin = std::make_shared<Begin>(std::move(begin))](
          Result<std::unique_ptr<client::Standalone>> attached) {
        if (!attached.ok()) return end(std::move(attached).error());
        attached_ = std::move(attached).value();
        attached_->on_fenced([this] {
          end(Error(Code::closed, fmt::format("'{}' was taken away", options_.volume)));
        });
        if (cli::progress_wanted() && !lists_on_terminal(options_)) show(0);
        watch();
        if (options_.fit.ask)
          checking_.add(
              pass_negligible_trash(host().reactor, attached_->volume(), options_.fit.ask));
        (*begin)(*attached_);
      });
}

void VolumeWork::show(uint64_t before) {
  const uint64_t now = position_();
  // The first second after a resumption says nothing of its speed.
  const uint64_t speed = before == 0 ? 0 : now - std::min(now, before);
  cli::show_progress(options_.progress_line ? options_.progress_line()
                                            : cli::progress_text(now, options_.size_bytes, speed));
  progress_.arm(std::chrono::seconds(1), [this, now] { show(now); });
}

// What waits for the other end of a pipe, or for its turn under a limit, is no standstill.
void VolumeWork::watch() {
  const client::VolumeCounters counters = attached_->volume().counters();
  const io::Instant now = host().clock.now();
  const uint64_t moved = counters.reads + counters.writes + position_();
  if (std::exchange(moved_, moved) != moved || counters.in_flight == 0) {
    moved_at_ = now;
    warned_ = false;
  }
  const auto still =
      std::min<io::Duration>(std::chrono::milliseconds(counters.standstill_ms), now - moved_at_);
  const auto waits = [this] {
    const std::string all = attached_->volume().waits_for();
    return fmt::format("disk sets of the volume do not answer, see sp-status ({})",
                       all.substr(0, all.find(';')));
  };
  if (still >= patience_)
    return end(Error(Code::timed_out, fmt::format("nothing has moved for {}: {}",
                                                  format_duration(patience_), waits())));
  if (still >= warn_after && !std::exchange(warned_, true)) {
    if (progress_.armed()) cli::clear_progress();
    fmt::print(stderr, "{}: waits: {}\n", options_.program, waits());
  }
  watch_.arm(std::clamp<io::Duration>(patience_ / 8, std::chrono::milliseconds(10),
                                      std::chrono::seconds(1)),
             [this] { watch(); });
}

void VolumeWork::end(Status outcome) {
  if (std::exchange(over_, true)) return;
  watch_.cancel();
  if (progress_.armed()) cli::clear_progress();
  progress_.cancel();
  lacked_space_ = !outcome.ok() && outcome.error().code() == Code::no_space;
  if (attached_ && options_.fit.ask)
    outcome = with_space_needed(std::move(outcome), options_.size_bytes);
  outcome_ = std::move(outcome);
  if (!attached_) return daemon_.finish(std::move(outcome_));
  if (!lacked_space_ || !options_.is_scratch) return give_back();
  progress_.arm(patience_, [this] { daemon_.finish(std::move(outcome_)); });
  client::Volume& volume = attached_->volume();
  volume.discard(0, volume.size_bytes(), [this](const Status&) { give_back(); });
}

void VolumeWork::give_back() {
  // Whatever comes of that: the attachment goes with the process, and what was done is done.
  progress_.arm(give_back_max, [this] { daemon_.finish(std::move(outcome_)); });
  attached_->detach([this](const Status&) { daemon_.finish(std::move(outcome_)); });
}

int run_work(const std::string& program,
             const std::function<Result<std::shared_ptr<void>>(cli::Daemon&)>& start) {
  cli::DaemonOptions options;
  options.once = true;
  return cli::run_daemon(program, options, start);
}

}  // namespace sp::replicate
