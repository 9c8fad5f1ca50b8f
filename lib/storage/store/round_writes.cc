// How StoreImpl brings a round to the device: capped or sealed, by durable writes or with a flush.
#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/store_impl.h"

namespace sp::store {

// Under load a round of calls does what the timer would ask for soon. So no call has to wait behind
// a round of the timer's own.
bool StoreImpl::is_seal_due() const {
  return lazy_timer_.armed() && host_.clock.recent() - lazy_since_ >= options_.lazy_delay * 3 / 4;
}

// Before its calls are taken: whether the next round may be capped, and so has its data in a lane.
bool StoreImpl::plan_cap() {
  const bool upkeep_waits = want_round_ || !removals_.empty() || reclaimer_.is_logging() ||
                            reclaimer_.tail() != stable_tail_ || saved_.whole || saved_.in_round ||
                            !saved_.waiting.empty() || packer_.wants_round();
  if (!has_caps(superblock_) || upkeep_waits || queue_.size() > capped_calls_max) return false;
  size_t blocks = 0;
  for (const Operation* const operation : queue_) {
    if (operation->kind != Operation::Kind::prepare || !operation->early.is_zero()) return false;
    if (operation->ahead != Operation::Ahead::no) return false;
    blocks += operation->crcs.size();
  }
  return blocks <= capped_blocks_max && !is_seal_due() &&
         lanes_.plan(static_cast<uint32_t>(blocks));
}

void StoreImpl::submit_round() {
  LogPageHeader header{};
  header.session = session_;
  header.previous_session = previous_session_;
  header.stable_lsn = builder_.first_lsn();  // one round at a time: all before it are durable
  header.tail_lsn = round_tail_;
  round_capped_ = round_capped_ && builder_.fits_cap();
  if (round_capped_)
    add_cap(header);
  else
    add_ring_pages(header);
  const auto& writes = builder_.join_writes(staging_);
  // A durable write to a drive with a cache costs about as much as a flush.
  round_by_flush_ = disk_->traits().volatile_cache && writes.size() > durable_commands_max;
  const bool durable = !round_by_flush_ && !SP_PLANTED_BUG(store_acknowledges_unflushed);
  round_active_ = true;
  round_submitted_ = host_.clock.now();
  round_bytes_ = 0;
  round_flushing_ = false;
  round_outstanding_ = static_cast<uint32_t>(writes.size());
  if (SP_PLANTED_BUG(store_counts_no_wrapped_write) &&
      builder_.first_lsn() % log_pages_ + builder_.pages() > log_pages_)
    round_outstanding_--;
  const auto step = [this, keeper = keeper_.lock()](Status status) {
    round_step(std::move(status));
  };
  for (const RoundBuilder::DeviceWrite& write : writes) {
    const std::span<const Bytes> pieces = builder_.pieces_of(write);
    round_bytes_ += io::total_bytes(pieces);
    disk_->write_gathered(write.offset, pieces, durable ? io::Durable::yes : io::Durable::no, step);
  }
  device_bytes_written_ += round_bytes_;
  rounds_++;
  if (writes.size() == 1) rounds_of_one_command_++;
}

void StoreImpl::add_cap(const LogPageHeader& header) {
  const CapPlace place = lanes_.place_cap();
  const uint64_t offset = place.slot != no_slot ? state_.table().slot_offset(place.slot)
                                                : spare_home_offset(place.spare_home);
  builder_.add_pages(offset, builder_.cap(superblock_, header, lanes_.nonce()));
}

void StoreImpl::add_ring_pages(const LogPageHeader& header) {
  if (has_caps(superblock_)) {
    const LanesBody lanes = lanes_.name();
    builder_.append(RecordKind::lanes, 0, {struct_bytes(lanes)});
  }
  builder_.seal(superblock_, header);
  const uint64_t ring_at = builder_.first_lsn() % log_pages_;
  const auto before_wrap =
      static_cast<uint32_t>(std::min<uint64_t>(builder_.pages(), log_pages_ - ring_at));
  builder_.add_pages(superblock_.layout.log_offset + ring_at * page_bytes,
                     builder_.page_bytes_at(0, before_wrap));
  if (before_wrap == builder_.pages()) return;
  SP_PROBE(store_round_wraps);
  builder_.add_pages(superblock_.layout.log_offset,
                     builder_.page_bytes_at(before_wrap, builder_.pages() - before_wrap));
}

void StoreImpl::round_step(Status status) {
  if (failure_) return;
  if (!status.ok() && round_flushing_ && SP_PLANTED_BUG(store_repeats_failed_flush)) {
    disk_->flush([this, keeper = keeper_.lock()](Status again) { round_step(std::move(again)); });
    return;
  }
  const bool believed = round_flushing_ ? SP_PLANTED_BUG(store_believes_failed_flush)
                                        : SP_PLANTED_BUG(store_believes_failed_write);
  if (!status.ok() && !believed) {
    fail(std::move(status).error().with(round_flushing_ ? "flushing the log"
                                                        : "writing to the log or to blocks"));
    return;
  }
  if (round_flushing_) {
    settle_round();
    return;
  }
  if (--round_outstanding_ > 0) return;
  if (!round_by_flush_ || SP_PLANTED_BUG(store_acknowledges_unflushed)) {
    settle_round();
    return;
  }
  round_flushing_ = true;
  disk_->flush([this, keeper = keeper_.lock()](Status flushed) { round_step(std::move(flushed)); });
}

}  // namespace sp::store
