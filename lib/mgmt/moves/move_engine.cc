#include "mgmt/moves/move_engine.h"

#include <algorithm>

#include "cluster/map/loss_rules.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::mgmt {

namespace {

using namespace std::chrono_literals;

constexpr io::Duration retry_pause_min = 100ms, retry_pause_max = 10s, urgent_pause_max = 400ms;
constexpr uint32_t stuck_after_failures = 5, doublings_max = 8;
constexpr io::Duration link_within = 1s, attachments_within = 5s;
constexpr io::Duration progress_interval = 2s, hangs_after = 3s;
// A count of a large cluster takes seconds. Another member reserves space for only 20 seconds.
constexpr io::Duration space_interval_min = 3s, space_interval_max = 15s;
constexpr int copying_per_asking = 10;        // in time
constexpr io::Duration reported_within = 1s;  // what was written, by the servers
constexpr const char* outrun_text =
    "it is written to as fast as it is copied: limit its writes for a while";

}  // namespace

MoveEngine::MoveEngine(MoverShared& shared, MoveStatus& status, ClusterId to)
    : shared_(shared),
      core_(shared.job.core()),
      status_(status),
      to_(to),
      policy_(to != map().cluster.id) {}

Task<> MoveEngine::run(std::function<bool()> others_wait) {
  failures_ = 0;
  policy_.restart();
  uint32_t failed_holds = 0;
  while (true) {
    SP_AWAIT_DONE(io::next_turn(core_.host.reactor));
    SP_AWAIT_DONE(io::best_effort(
        shared_.conditions.until([this] { return core_.active() && stage() != Stage::waiting; })));
    SP_AWAIT_VALUE(const Status outcome, step());
    if (outcome.ok()) {
      if (!is_failing()) note_no_wait();
      continue;
    }
    // The short pass before each further attempt to hold the writes is no progress.
    if (is_last_pass_ && !planned_pause_ && ++failed_holds >= stuck_after_failures)
      failures_ = std::max(failures_, failed_holds - 1);
    const io::Duration pause = planned_pause_ ? *planned_pause_ : fail_step(outcome.error());
    planned_pause_.reset();
    status_.waits_for = outcome.error().message();
    const bool is_stuck = failures_ >= stuck_after_failures || policy_.has_stalled();
    if (is_stuck && !status_.stuck_since) status_.stuck_since = core_.now();
    SP_AWAIT_DONE(core_.delay(pause));
    if (is_stuck && stage() != Stage::ending && others_wait()) co_return;
  }
}

Task<Status> MoveEngine::step() {
  if (NextStep next = check_destination()) return std::move(*next);
  SP_CHECK(check_source());
  if (is_space_due()) return check_space();
  if (NextStep next = connect()) return std::move(*next);
  if (NextStep next = copy_missing()) return std::move(*next);
  return stage() == Stage::between_passes ? begin_pass() : end_pass();
}

// Returns the pause before the next step.
io::Duration MoveEngine::fail_step(const Error& why) {
  if (to_ == map().cluster.id) {
    SP_PROBE(mover_begins_anew);
    policy_.forget_last_pass();  // much may be written before the move goes on
  } else {
    SP_PROBE(departure_waits);
  }
  interrupt();
  shared_.job.report(why);
  if (status_.waits_for != why.message()) log_failure(why);
  return std::min(retry_pause_min * (1 << std::min(failures_++, doublings_max)),
                  is_urgent() ? urgent_pause_max : retry_pause_max);
}

void MoveEngine::interrupt() {
  if (!copies_.empty()) save_positions();
  copies_.clear();
  pass_begun_.reset();
  forget_destination();
}

Error MoveEngine::retry_after(io::Duration pause, std::string why) {
  planned_pause_ = pause;
  return {Code::transient, std::move(why)};
}

void MoveEngine::back_off() {
  failures_ = std::max(failures_, doublings_max);
  policy_.forget_last_pass();
  is_last_pass_ = false;
}

void MoveEngine::note_no_wait() { status_.waits_for = policy_.is_outrun() ? outrun_text : ""; }

Task<Status> MoveEngine::begin_pass() {
  uint32_t hold_ms = policy_.hold_ms();
  if (hold_ms != 0) {
    SP_AWAIT_CHECK(check_ready_to_hold());
    // Much may have been written while the move waited.
    if (!std::exchange(is_ready_, true)) hold_ms = 0;
  }
  is_last_pass_ = hold_ms != 0;
  if (is_last_pass_) policy_.forget_last_pass();  // it allows one hold, even if that fails
  if (is_last_pass_) SP_PROBE(mover_asks_for_hold);
  pass_begun_ = core_.now();
  pass_start_bytes_ = copied_bytes_;
  SP_AWAIT_CHECK(propose(pass_command(hold_ms)));
  SP_AWAIT_DONE(io::best_effort(core_.until([this] { return stage() != Stage::waiting; })));
  if (stage() != Stage::between_passes) co_return {};
  co_return Error(Code::transient, "not every disk set could finish its writes in time");
}

Task<Status> MoveEngine::end_pass() {
  const io::Instant copied_at = core_.now();
  policy_.forget_last_pass();
  SP_AWAIT_CHECK(complete_pass());
  if (stage() != Stage::between_passes) co_return {};
  if (std::exchange(is_last_pass_, false)) {
    SP_PROBE(mover_held_in_vain);
    co_return retry_after(policy_.add_expired_hold(),
                          "what was written last could not be copied soon enough");
  }
  if (const auto begun = std::exchange(pass_begun_, std::nullopt))
    policy_.add_pass({copied_bytes_ - pass_start_bytes_, copied_at - *begun});
  if (policy_.is_outrun()) co_return retry_after(0s, outrun_text);
  co_return {};
}

// Ends when all copies are complete, or at the first error.
Task<Status> MoveEngine::run_copies() {
  note_no_wait();
  io::TaskGroup tasks;
  size_t left = copies_.size();
  auto outcome = Task<Status>::from_callback([&](const Resolver<Status>& end) {
    tasks.add(watch_source(), end);
    if (!end.is_awaited()) return;
    tasks.add(watch_space(), end);
    tasks.add(watch_progress());
    for (SnapshotCopy& copy : copies_) {
      tasks.add(transfer(copy), [end, &left](const Status& status) {
        if (!status.ok() || --left == 0) end(status);
      });
    }
  });
  co_await outcome;
  tasks.cancel();
  SP_AWAIT_DONE(io::next_turn(core_.host.reactor));  // so that the copies may be destroyed
  if (outcome.value().ok()) failures_ = 0;
  co_return outcome.take();
}

Task<Status> MoveEngine::transfer(SnapshotCopy& copy) {
  while (!copy.is_complete() && !(is_last_pass_ && SP_PLANTED_BUG(mover_forgets_last_pass))) {
    if (copied_bytes_ >= allowed_bytes_ && stage() != Stage::held) {
      SP_AWAIT_DONE(core_.delay(reported_within));
      SP_AWAIT_CHECK(check_space());
    }
    const uint64_t before = copy.data_bytes();
    SP_AWAIT_CHECK(copy.copy_next());
    copied_bytes_ += copy.data_bytes() - before;
  }
  co_return {};
}

Task<Status> MoveEngine::watch_source() {
  SP_AWAIT_DONE(io::best_effort(core_.until([this] { return !check_source().ok(); })));
  co_return check_source();
}

// Beside the copying, because its writes hang on a disk that clients have filled.
Task<Status> MoveEngine::watch_space() {
  while (true) {
    SP_AWAIT_DONE(core_.delay(reported_within));
    if (is_space_due()) SP_AWAIT_CHECK(check_space());
  }
}

Task<> MoveEngine::watch_progress() {
  const auto position = [this] {
    uint64_t sum = 0;
    for (const SnapshotCopy& copy : copies_) sum += copy.position();
    return sum;
  };
  io::Instant advanced_at = core_.now();
  while (true) {
    const uint64_t before = position();
    SP_AWAIT_DONE(core_.delay(progress_interval));
    if (position() != before) {
      advanced_at = core_.now();
      save_positions();
      failures_ = 0;
      note_no_wait();
      // A move that waits also copies a short pass or a new snapshot now and then.
      if (is_ready_) status_.stuck_since.reset();
    } else if (core_.now() - advanced_at >= hangs_after) {
      if (!status_.stuck_since) status_.stuck_since = core_.now();
      status_.waits_for = "a read or a write of the copy waits; see sp-status";
      if (to_ != map().cluster.id) status_.waits_for += " in both members";
    }
  }
}

// Not while writes wait for the last pass, which is short.
bool MoveEngine::is_space_due() const {
  return (stage() == Stage::in_pass || stage() == Stage::between_passes) &&
         core_.now() >= space_due_;
}

Task<Status> MoveEngine::check_space() {
  const io::Instant asked_at = space_due_ = core_.now();
  const uint64_t copied = copied_bytes_;
  SP_AWAIT_VALUE(const Result<uint64_t> allowed, space_allowed());
  // Another member also refuses for other reasons than its space.
  const auto is_lack = [this](Code code) {
    return code == Code::no_space || (code == Code::refused && to_ == map().cluster.id);
  };
  status_.lacks_space = !allowed.ok() && is_lack(allowed.error().code());
  SP_CO_TRY(const uint64_t more, allowed);
  allowed_bytes_ = copied + std::min(more, UINT64_MAX - copied);
  space_due_ = core_.now() + std::clamp((core_.now() - asked_at) * copying_per_asking,
                                        space_interval_min, space_interval_max);
  co_return {};
}

// A move must not copy from an outdated copy that was kept after a loss (map/loss.h): its own copy
// may have the newer content of the same blocks.
Status MoveEngine::check_current(GroupId source, int64_t started_ms) const {
  if (!map::serves_outdated_since(map(), source, started_ms)) return {};
  return Error(Code::damaged,
               "the source serves an outdated copy, and the copy of the move may be newer: "
               "cancel the move to get that copy as a snapshot");
}

Task<Status> MoveEngine::propose(map::Command command) {
  SP_AWAIT_CHECK(core_.propose(command));
  co_return {};
}

Task<Status> MoveEngine::await_link(ClusterId cluster) {
  const auto is_there = [this, cluster] { return shared_.links.to(cluster).ok(); };
  SP_AWAIT_DONE(io::best_effort(shared_.conditions.until(is_there, link_within)));
  SP_CO_CHECK(shared_.links.to(cluster));
  co_return {};
}

Task<Status> MoveEngine::await_attachments(std::function<bool()> are_known) {
  SP_AWAIT_VALUE(const bool in_time, shared_.conditions.until(are_known, attachments_within));
  if (!in_time) co_return Error(Code::transient, "the mover has not got its attachments");
  co_return {};
}

}  // namespace sp::mgmt
