#include "backup/stream/stream_reader.h"

#include <algorithm>
#include <utility>

namespace sp::replicate {

StreamReader::StreamReader(std::unique_ptr<ByteSource> source) : source_(std::move(source)) {}

void StreamReader::next(Next next) {
  next_ = std::move(next);
  read();
}

void StreamReader::read() {
  const size_t wanted = decoder_.wanted();
  // Content has a buffer of its own, which goes to whoever asked.
  if (piece_.size() < wanted) piece_ = Buffer::allocate(std::max<size_t>(wanted, 4096));
  source_->read(piece_.mutable_bytes().subspan(filled_, wanted - filled_),
                [this](Result<size_t> got) {
                  if (!got.ok()) return next_.call_once(std::move(got).error());
                  have(*got);
                });
}

void StreamReader::have(size_t size) {
  if (size == 0) return next_.call_once(Error(Code::closed, "the stream ended early"));
  filled_ += size;
  bytes_ += size;
  if (filled_ < decoder_.wanted()) return read();
  take();
}

void StreamReader::take() {
  const Bytes bytes = piece_.bytes().first(std::exchange(filled_, 0));
  auto taken = decoder_.take(bytes);
  if (!taken.ok()) return next_.call_once(std::move(taken).error());
  if (!*taken) return read();
  Record record{(*taken)->type, (*taken)->offset, (*taken)->size, {}};
  if (record.type == RecordType::end) return check_over(record);
  if (record.type == RecordType::data) record.content = std::exchange(piece_, {});
  next_.call_once(std::move(record));
}

void StreamReader::check_over(Record end) {
  end_ = std::move(end);
  source_->read(piece_.mutable_bytes().first(1), [this](Result<size_t> got) {
    if (!got.ok()) return next_.call_once(std::move(got).error());
    if (*got != 0)
      return next_.call_once(
          Error(Code::invalid, "something follows the stream: give one at a time"));
    next_.call_once(std::move(end_));
  });
}

Verifying::Verifying(std::unique_ptr<ByteSource> source, Callback<void(Status)> done)
    : reader_(std::move(source)), done_(std::move(done)) {
  step();
}

void Verifying::step() {
  reader_.next([this](Result<StreamReader::Record> record) {
    if (!record.ok()) {
      // Nobody will send the rest.
      const bool cut = record.error().code() == Code::closed;
      return done_.call_once(cut ? Error(Code::damaged, record.error().message())
                                 : std::move(record).error());
    }
    if (record->type == RecordType::end) return done_.call_once(Status());
    step();
  });
}

Task<Result<StreamReader::Record>> StreamReader::next() {
  return Task<Result<Record>>::from_callback([this](auto resolve) { next(resolve); });
}

}  // namespace sp::replicate
