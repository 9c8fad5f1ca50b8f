#include "backup/stream/receive.h"

namespace sp::replicate {

Receiving::Receiving(io::Host& host, StreamReader& reader, client::BlockDevice& device,
                     Callback<void(Status)> done)
    : reader_(reader), fill_(host, device), done_(std::move(done)) {
  step();
}

void Receiving::step() {
  reader_.next([this](Result<StreamReader::Record> record) {
    if (!record.ok()) return end(std::move(record).error());
    take(*record);
  });
}

void Receiving::take(const StreamReader::Record& record) {
  if (record.type == RecordType::end) return end({});
  if (record.type == RecordType::data)
    fill_.write(record.offset, record.content, 0, record.size);
  else
    fill_.zero(record.offset, record.size);
  fill_.when_ready([this](Status ready) {
    if (!ready.ok()) return end(std::move(ready));
    step();
  });
}

void Receiving::end(Status outcome) {
  outcome_ = std::move(outcome);
  fill_.when_done([this](Status written) {
    // The first that went wrong is why.
    done_.call_once(outcome_.ok() ? std::move(written) : std::move(outcome_));
  });
}

}  // namespace sp::replicate
