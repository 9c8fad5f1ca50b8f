// The batches of JournalDisk: how the pages of its records reach the hard disk, and how fast the
// writers may add more.
#include <algorithm>
#include <cstring>

#include "platform/base/planted.h"
#include "storage/disk/journal_parts.h"

namespace sp::disk {

namespace {

constexpr io::Duration batch_delay = std::chrono::seconds(1);
// A batch is as large as the hard disk can write in this time. An opening after a crash, and the
// end of a journal, may have to write two of them.
constexpr io::Duration batch_time = std::chrono::seconds(5);
// Of a journal that is to become empty, writes wait for the last so many pages.
constexpr uint64_t last_batch_pages = 256;
// A drive orders its queue to save seeks. A read has to wait for what is in that queue.
constexpr uint32_t batch_depth = 32, batch_depth_beside_reads = 4;
constexpr size_t batch_command_pages = 256;

}  // namespace

// While a batch runs, the writers get their share in step with it. So they are slowed down evenly,
// and never stand still for a whole batch.
uint64_t JournalDisk::pages_allowed() const {
  const uint64_t ring = flash_.anchor.ring_pages, head = records_.head();
  uint64_t share = std::min(batch_pages_max_, ring / 2 - journal::segment_pages);
  if (batch_ && wants_empty_) share = std::min(share, (batch_->end - records_.tail()) / 4);
  if (batch_) share = share / 4 + share * 3 / 4 * batch_->written / (batch_->pages.size() + 1);
  const uint64_t pending = head - (batch_ ? batch_->end : records_.tail());
  // A record also takes a header, and may leave a page unused.
  const uint64_t limit =
      std::min(share - std::min(share, pending), ring - (head - records_.tail()));
  return limit - std::min<uint64_t>(limit, 2);
}

void JournalDisk::consider_batch() {
  if (batch_ || failure_ || (mode_ != Mode::on && mode_ != Mode::emptying)) return;
  if (wants_empty_ && records_.head() - records_.tail() <= last_batch_pages) mode_ = Mode::emptying;
  if (mode_ == Mode::emptying) {
    if (sent_.empty()) begin_batch();
    return;
  }
  const uint64_t ready = durable_ - records_.tail();
  if (ready == 0) return;
  if (wants_empty_ || ready >= std::min(batch_pages_max_, flash_.anchor.ring_pages / 4) / 4)
    return begin_batch();
  if (!batch_timer_.armed())
    batch_timer_.arm(batch_delay, [this] { mode_ == Mode::on ? begin_batch() : void(); });
}

// The progress tells an older copy of the journal from the right one. Records that the flash has
// failed to take go to the hard disk, too, but nobody has been promised them.
void JournalDisk::begin_batch() {
  batch_timer_.cancel();
  batch_ = std::make_unique<Batch>();
  batch_->end = mode_ == Mode::emptying ? records_.head() : durable_;
  batch_->begun = host_.clock.now();
  batch_->pages = records_.pages_before(batch_->end);
  write_progress(journal::encode_progress({flash_.anchor.nonce, durable_}),
                 [this](const Status& status) { status.ok() ? write_batch() : void(); });
}

void JournalDisk::write_batch() {
  Batch& batch = *batch_;
  if (failure_) return;
  if (batch.written == batch.pages.size()) return flush_batch();
  const uint32_t depth = reads_ > 0 && mode_ == Mode::on ? batch_depth_beside_reads : batch_depth;
  while (batch.given < batch.pages.size() && batch.commands_open < depth) {
    const auto rest = std::span(batch.pages).subspan(batch.given);
    size_t count = 1;
    while (count < std::min(rest.size(), batch_command_pages) &&
           rest[count].number == rest[0].number + count)
      count++;
    const Buffer bytes = Buffer::allocate(count * journal::page_bytes);
    for (size_t i = 0; i < count; i++)
      std::memcpy(bytes.data() + i * journal::page_bytes, rest[i].content, journal::page_bytes);
    batch.given += count;
    batch.commands_open++;
    drive_->write(rest[0].number * journal::page_bytes, bytes.bytes(),
                  ticket([this, bytes = bytes, count](const Status& status) {
                    if (!status.ok()) return fail(status.error());
                    batch_->commands_open--;
                    batch_->written += count;
                    if (!waiting_.empty()) wake();
                    write_batch();
                  }));
  }
}

void JournalDisk::flush_batch() {
  const auto flushed = [this](const Status& status) {
    if (!status.ok()) return fail(status.error());
    batch_->awaits_flushes_up_to = flush_number_;
    move_tail();
  };
  if (SP_PLANTED_BUG(journal_frees_before_flush) && mode_ == Mode::on) return flushed({});
  drive_->flush(ticket(flushed));
}

void JournalDisk::move_tail() {
  if (failure_ || (!flushes_.empty() && flushes_.front() <= *batch_->awaits_flushes_up_to)) return;
  batch_->awaits_flushes_up_to.reset();
  if (mode_ == Mode::emptying && batch_->end == records_.head()) return emptied();
  // After a failure of the flash nobody knows whether these records would be replayed. So their
  // pages are not written again, which could tear them. All writes wait, so none overlaps them.
  if (flash_failure_) return end_batch();
  journal::Anchor anchor = flash_.anchor;
  anchor.tail = batch_->end;
  journal::write_anchors(*flash_.device, anchor,
                         from_flash([this](const Status&) { end_batch(); }));
}

void JournalDisk::end_batch() {
  const uint64_t pages = batch_->end - records_.tail();
  const io::Duration took = std::max(host_.clock.now() - batch_->begun, io::Duration(1));
  if (pages >= last_batch_pages)
    batch_pages_max_ = std::max(
        pages * static_cast<uint64_t>(batch_time.count()) / static_cast<uint64_t>(took.count()),
        4 * last_batch_pages);
  flash_.anchor.tail = batch_->end;
  records_.free_before(batch_->end);
  batch_.reset();
  consider_batch();
  if (!waiting_.empty()) wake();
}

}  // namespace sp::disk
