#include "backup/stream/send.h"

namespace sp::replicate {

namespace {
ScanOptions options_of(const Head& head, VolumeId since) {
  ScanOptions options;
  options.since = since;
  options.start = head.start;
  // Without a base the receiver begins with nothing but zeros.
  options.with_zeros = since != 0;
  return options;
}
}  // namespace

Sending::Sending(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
                 std::unique_ptr<ByteSink> sink, const Head& head, VolumeId since,
                 Callback<void(Status)> done)
    : sink_(std::move(sink)),
      scan_(host, device, inventory, options_of(head, since)),
      done_(std::move(done)),
      text_(encoder_.begin(head)),
      position_(head.start) {
  write(text_, {});
}

void Sending::write(Bytes head, Bytes body) {
  bytes_ += head.size() + body.size();
  sink_->write(head, body, [this](Status written) {
    if (!written.ok()) return done_.call_once(std::move(written));
    if (over_)
      return sink_->finish([this](Status finished) { done_.call_once(std::move(finished)); });
    step();
  });
}

void Sending::step() {
  is_reading_ = true;
  scan_.next([this](Result<std::optional<Range>> range) {
    is_reading_ = false;
    if (!range.ok()) return done_.call_once(std::move(range).error());
    have(std::move(range).value());
  });
}

void Sending::have(std::optional<Range> range) {
  if (!range) {
    over_ = true;
    text_ = encoder_.end();
    return write(text_, {});
  }
  range_ = std::move(*range);
  position_ = range_.offset + range_.size;
  const Bytes content = range_.is_data ? range_.content() : Bytes();
  header_ = range_.is_data ? encoder_.data(range_.offset, content)
                           : encoder_.zeros(range_.offset, range_.size);
  write(struct_bytes(header_), content);
}

}  // namespace sp::replicate
