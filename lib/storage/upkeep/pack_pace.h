// PackPace: decides when the store of one disk takes its next step of packing (store/packer.h).
//
// Packing takes a twentieth of the time of a busy disk, and half of that of an idle one. On flash
// it writes at most a tenth of the disk a day. It pauses after a volume was removed, because it
// would overwrite what `sp-disk-read --deleted` can still find.
// Thread rule: the server's reactor. The disk outlives its PackPace.
#pragma once
#include "platform/base/lifetime.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class PackPace final : public Packing {
 public:
  PackPace(Context& context, LocalDisk& disk);

  void tick() override;
  void force() override;
  bool is_forced() const override { return force_ != Force::no; }

 private:
  enum class Force : uint8_t { no, asked, running };

  bool has_rested(io::Instant now) const;
  bool is_due(io::Instant now);
  void stepped(const store::PackStep& step, io::Duration took);

  Context& context_;
  LocalDisk& disk_;
  Force force_ = Force::no;
  bool is_stepping_ = false, is_in_pass_ = false;
  uint32_t step_blocks_;
  uint64_t calls_seen_ = 0, calls_at_tick_ = 0, removals_seen_ = 0;
  double credit_blocks_;  // that may be written to flash
  io::Instant credited_, idle_since_, pass_end_, pause_begun_, pause_end_;
  io::Duration rest_for_objects_{};
  io::Timer rest_;
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
