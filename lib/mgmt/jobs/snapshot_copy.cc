#include "mgmt/jobs/snapshot_copy.h"

namespace sp::replicate {

namespace {

constexpr size_t copy_ahead_bytes = 8u << 20;

}  // namespace

SnapshotCopy::SnapshotCopy(io::Host& host, std::shared_ptr<client::Volume> snapshot,
                           std::shared_ptr<client::Volume> volume, const Plan& plan,
                           std::function<void(const Status&)> done)
    : snapshot_(std::move(snapshot)),
      volume_(std::move(volume)),
      plan_(plan),
      done_(std::move(done)),
      scan_(host, *snapshot_, *snapshot_,
            {.since = plan.since,
             .start = plan.start,
             .with_zeros = plan.since != 0,
             .bytes_max = copy_ahead_bytes}),
      fill_(host, *volume_, copy_ahead_bytes),
      given_(plan.start) {
  copy_next();
}

void SnapshotCopy::copy_next() {
  scan_.next(lifetime_.guard([this](Result<std::optional<Range>> next) {
    if (!next.ok()) return done_(next.error());
    const std::optional<Range>& range = *next;
    if (!range) return finish();
    given_ = range->offset + range->size;
    if (range->is_data) {
      fill_.write(range->offset, range->buffer, range->at, range->size);
      data_bytes_ += range->size;
    } else {
      fill_.zero(range->offset, range->size);
    }
    fill_.when_ready(
        lifetime_.guard([this](const Status& ready) { ready.ok() ? copy_next() : done_(ready); }));
  }));
}

// What an earlier, larger snapshot had behind the end must not come back when the volume grows.
void SnapshotCopy::finish() {
  const uint64_t end = snapshot_->size_bytes();
  if (plan_.since_bytes > end) fill_.zero(end, plan_.since_bytes - end);
  fill_.when_done(lifetime_.guard([this](const Status& status) { done_(status); }));
}

}  // namespace sp::replicate
