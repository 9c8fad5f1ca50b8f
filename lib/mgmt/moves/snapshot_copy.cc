#include "mgmt/moves/snapshot_copy.h"

namespace sp::mgmt {

constexpr size_t copy_ahead_bytes = 8U << 20;  // little, beside the I/O of clients

SnapshotCopy::SnapshotCopy(io::Host& host, std::shared_ptr<client::Volume> snapshot,
                           std::shared_ptr<client::Volume> volume, const Plan& plan)
    : snapshot_(std::move(snapshot)),
      volume_(std::move(volume)),
      plan_(plan),
      scan_(host, *snapshot_, *snapshot_,
            {.since = plan.since,
             .start = plan.start,
             .with_zeros = plan.since != 0,
             .bytes_max = copy_ahead_bytes}),
      fill_(host, *volume_, copy_ahead_bytes),
      given_(plan.start) {}

Task<Status> SnapshotCopy::copy_next() {
  using Next = Task<Result<std::optional<replicate::Range>>>;
  SP_AWAIT(const auto range, Next::from_callback([this](auto done) { scan_.next(done); }));
  if (!range) {
    // What an earlier, larger snapshot had behind the end must not come back when the volume grows.
    const uint64_t end = snapshot_->size_bytes();
    if (plan_.since_bytes > end) fill_.zero(end, plan_.since_bytes - end);
    SP_AWAIT_CHECK(fill_.done());
    is_complete_ = true;
    co_return {};
  }
  given_ = range->offset + range->size;
  if (range->is_data) {
    fill_.write(range->offset, range->buffer, range->at, range->size);
    data_bytes_ += range->size;
  } else {
    fill_.zero(range->offset, range->size);
  }
  SP_AWAIT_RETURN(fill_.ready());
}

}  // namespace sp::mgmt
