#include "storage/upkeep/pack_pace.h"

#include <algorithm>

namespace sp::upkeep {

namespace {

constexpr uint32_t pack_step_blocks_min = 8, pack_step_blocks_busy = 32;
constexpr io::Duration pack_step_long = std::chrono::milliseconds(80);
constexpr int64_t pack_rest_factor_busy = 19;
constexpr io::Duration pack_rest_max = std::chrono::seconds(10);
// The more blocks a hard disk reads in one sweep, the shorter are its seeks.
constexpr uint32_t flash_batch_blocks = 1024, hard_disk_batch_blocks = 8192;
constexpr io::Duration flash_rewritten_in = std::chrono::hours(10 * 24);
// A pass looks at each object, which must take a small share of the time on a large disk too.
constexpr io::Duration pass_rest_per_object = std::chrono::microseconds(100);
// An idle disk rests for this part of the usual time between two passes.
constexpr int64_t idle_rest_divisor = 8;

}  // namespace

PackPace::PackPace(Context& context, LocalDisk& disk)
    : context_(context),
      disk_(disk),
      step_blocks_(pack_step_blocks_min),
      credit_blocks_(context.tuning.pack_burst_blocks),
      credited_(context.now()),
      idle_since_(credited_),
      pass_end_(credited_),
      pause_begun_(credited_ - 4 * context.tuning.pack_pause),
      pause_end_(credited_),
      rest_(context.host.reactor) {}

void PackPace::force() {
  if (force_ == Force::no) force_ = Force::asked;
}

bool PackPace::has_rested(io::Instant now) const {
  const io::Duration usual = context_.tuning.pack_pass_rest;
  const io::Instant if_idle = std::max(pass_end_, idle_since_) + usual / idle_rest_divisor;
  return is_in_pass_ ||
         (now >= pass_end_ + rest_for_objects_ && now >= std::min(pass_end_ + usual, if_idle));
}

bool PackPace::is_due(io::Instant now) {
  const Tuning& tuning = context_.tuning;
  const double share = static_cast<double>((now - std::exchange(credited_, now)).count()) /
                       static_cast<double>(flash_rewritten_in.count());
  credit_blocks_ = std::min<double>(
      credit_blocks_ + share * static_cast<double>(disk_.store->space().blocks_total),
      tuning.pack_burst_blocks);
  const uint64_t removals = disk_.store->pack_counts().removals;
  if (std::exchange(removals_seen_, removals) != removals) {
    // Where volumes are deleted all day, packing still gets a quarter of the time.
    if (now - pause_begun_ >= 4 * tuning.pack_pause || now - pause_end_ >= tuning.pack_pause)
      pause_begun_ = now;
    pause_end_ = std::min(now + tuning.pack_pause, pause_begun_ + 3 * tuning.pack_pause);
  }
  const uint64_t calls = disk_.store->pack_counts().calls;
  if (std::exchange(calls_at_tick_, calls) != calls) idle_since_ = now;
  if (is_forced()) return true;
  return tuning.packs && has_rested(now) && now >= pause_end_ && credit_blocks_ > 0;
}

void PackPace::tick() {
  const io::Instant now = context_.now();
  if (is_stepping_ || rest_.armed() || disk_.failed || !context_.serves(disk_.id) || !is_due(now))
    return;
  store::PackRequest request;
  request.step_blocks = step_blocks_;
  request.batch_blocks =
      context_.map().disks.at(disk_.id).solid_state ? flash_batch_blocks : hard_disk_batch_blocks;
  // Scarce writes go to the chunks that gain most.
  if (!is_forced() && 2 * credit_blocks_ < context_.tuning.pack_burst_blocks)
    request.breaks_min = store::badly_scattered_breaks;
  request.begins_forced_pass = force_ == Force::asked;
  if (is_forced()) force_ = Force::running;
  is_stepping_ = true;
  disk_.store->pack(request, lifetime_.guard([this, now](const store::PackStep& step) {
    stepped(step, context_.now() - now);
  }));
}

void PackPace::stepped(const store::PackStep& step, io::Duration took) {
  is_stepping_ = false;
  if (disk_.store->failure()) return;
  disk_.scrubber->suspect(step.damaged);
  const auto row = context_.map().disks.find(disk_.id);
  if (!is_forced() && row != context_.map().disks.end() && row->second.solid_state)
    credit_blocks_ -= step.blocks_written;
  is_in_pass_ = !step.is_end_of_pass;
  if (step.is_end_of_pass) {
    const auto objects = static_cast<int64_t>(disk_.store->space().objects_used);
    pass_end_ = context_.now();
    rest_for_objects_ = pass_rest_per_object * objects;
    if (force_ == Force::running) {
      force_ = Force::no;
      context_.host.log.info("packing ended", {{"disk", disk_.id}});
    }
    return;
  }
  const uint64_t calls = disk_.store->pack_counts().calls;
  const bool is_busy = std::exchange(calls_seen_, calls) != calls;
  if (took > pack_step_long) step_blocks_ /= 2;
  if (took < pack_step_long / 3) step_blocks_ += pack_step_blocks_min;
  step_blocks_ = std::clamp(step_blocks_, pack_step_blocks_min,
                            is_busy ? pack_step_blocks_busy : limits::io_blocks_max);
  const io::Duration rest = is_busy && !is_forced() ? took * pack_rest_factor_busy : took;
  rest_.arm(std::min(rest, pack_rest_max), [this] { tick(); });
}

}  // namespace sp::upkeep
