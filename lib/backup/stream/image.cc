#include "backup/stream/image.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "backup/stream/zeros.h"
#include "platform/base/limits.h"

namespace sp::replicate {

Exporting::Exporting(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
                     std::unique_ptr<ByteSink> sink, Callback<void(Status)> done)
    : size_(device.size_bytes()),
      sink_(std::move(sink)),
      scan_(host, device, inventory, {.with_zeros = false}),
      done_(std::move(done)) {
  step();
}

void Exporting::step() {
  scan_.next([this](Result<std::optional<Range>> range) {
    if (!range.ok()) return done_.call_once(std::move(range).error());
    have(std::move(range).value());
  });
}

// First the zeros before it.
void Exporting::have(std::optional<Range> range) {
  range_ = range ? std::move(*range) : Range{.offset = size_};
  const uint64_t gap = range_.offset - position_;
  if (gap == 0) return write();
  sink_->write_zeros(gap, [this](Status written) {
    if (!written.ok()) return done_.call_once(std::move(written));
    write();
  });
}

void Exporting::write() {
  position_ = range_.offset + range_.size;
  if (range_.size == 0)
    return sink_->finish([this](Status finished) { done_.call_once(std::move(finished)); });
  sink_->write({}, range_.content(), [this](Status written) {
    if (!written.ok()) return done_.call_once(std::move(written));
    step();
  });
}

Importing::Importing(io::Host& host, client::BlockDevice& device,
                     std::unique_ptr<ByteSource> source, Grow grow, Callback<void(Status)> done)
    : device_(device),
      source_(std::move(source)),
      grow_(std::move(grow)),
      fill_(host, device),
      done_(std::move(done)) {
  step();
}

void Importing::step() {
  if (filled_ == 0) {
    // Holes of a file begin and end where they like.
    const uint64_t hole = source_->skip_hole(), aligned = hole / limits::block_bytes;
    read_bytes_ += hole;
    position_ += aligned * limits::block_bytes;
    piece_ = Buffer::allocate(limits::io_bytes_max);
    filled_ = hole % limits::block_bytes;
    std::fill_n(piece_.data(), filled_, std::byte{0});
  }
  source_->read(piece_.mutable_bytes().subspan(filled_), [this](Result<size_t> got) {
    if (!got.ok()) return end(std::move(got).error());
    have(*got);
  });
}

void Importing::have(size_t size) {
  read_bytes_ += size;
  filled_ += size;
  if (size != 0 && filled_ < piece_.size()) return step();
  const size_t over = filled_ % limits::block_bytes;
  if (over != 0) {
    std::fill_n(piece_.data() + filled_, limits::block_bytes - over, std::byte{0});
    filled_ += limits::block_bytes - over;
  }
  if (filled_ == 0) return end({});
  if (position_ + filled_ <= device_.size_bytes()) return write();
  grow_(position_ + filled_, [this](Status grown) {
    if (!grown.ok()) return end(std::move(grown));
    write();
  });
}

void Importing::write() {
  const Bytes bytes = piece_.bytes().first(filled_);
  for (size_t at = 0; at < bytes.size();) {
    const Run run = run_at(bytes, at);
    if (!run.is_zero) fill_.write(position_ + at, piece_, at, run.size);
    at += run.size;
  }
  position_ += std::exchange(filled_, 0);
  fill_.when_ready([this](Status ready) {
    if (!ready.ok()) return end(std::move(ready));
    step();
  });
}

void Importing::end(Status outcome) {
  outcome_ = std::move(outcome);
  fill_.when_done([this](Status written) {
    done_.call_once(outcome_.ok() ? std::move(written) : std::move(outcome_));
  });
}

}  // namespace sp::replicate
