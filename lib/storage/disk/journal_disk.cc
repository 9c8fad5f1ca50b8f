// The reads and writes of JournalDisk.
#include <algorithm>
#include <cstring>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "platform/base/reason.h"
#include "storage/disk/journal_parts.h"

namespace sp::disk {

namespace {

constexpr size_t records_in_flight_max = 8;

}  // namespace

JournalDisk::JournalDisk(io::Host& host, std::unique_ptr<io::Disk> drive)
    : host_(host),
      batch_timer_(host.reactor),
      look_timer_(host.reactor),
      self_(std::make_shared<JournalDisk*>(this)),
      flash_self_(std::make_shared<JournalDisk*>(this)),
      drive_(std::move(drive)) {}

// Before the devices drop their completions.
JournalDisk::~JournalDisk() {
  flash_self_.reset();
  self_.reset();
}

void JournalDisk::drop_calls() {
  if (tickets_ > 0) return;  // a device may still use the memory of a caller
  // The other device may still work, and must neither record nor end a call without its memory.
  waiting_.clear();
  recorded_.clear();
  superblock_writes_.clear();
  std::vector<io::DiskDone> dropped;
  for (const auto& call : calls_) dropped.push_back(std::move(call->done));
  const auto steps = std::tuple(std::exchange(when_empty_, {}), std::exchange(after_change_, {}),
                                std::exchange(next_binding_, {}));
}

io::DiskTraits JournalDisk::traits() const {
  io::DiskTraits traits = drive_->traits();
  traits.volatile_cache = traits.volatile_cache && mode_ != Mode::on;
  return traits;
}

JournalState JournalDisk::state() const {
  if (superblock_.journal.uuid == 0) return {};
  JournalState state{.path = superblock_.journal.path()};
  if (flash_failure_) state.problem = flash_failure_->message();
  if (mode_ == Mode::off) return state;
  state.bytes = flash_.anchor.ring_pages * journal::page_bytes;
  state.bytes_used = (records_.head() - records_.tail()) * journal::page_bytes;
  return state;
}

std::optional<io::Instant> JournalDisk::oldest_write() const {
  std::optional<io::Instant> oldest;
  for (const auto& call : calls_)
    if (call->done && !call->pieces.empty())
      oldest = std::min(oldest.value_or(call->asked), call->asked);
  return oldest;
}

// A journal that is being replayed is as its drive has it, so only one in use is judged.
void JournalDisk::check_invariants() const {
  const uint64_t tail = records_.tail(), head = records_.head();
  if (mode_ == Mode::off) {
    SP_ASSERT(tail == head && !batch_ && sent_.empty());
    SP_ASSERT(failure_ || (waiting_.empty() && recorded_.empty()));
    return;
  }
  SP_ASSERT(flash_.device && !lack_);
  SP_ASSERT(tail <= durable_ && durable_ <= head);
  if (batch_) {
    SP_ASSERT(tail <= batch_->end && batch_->end <= head);
    SP_ASSERT(batch_->written <= batch_->given && batch_->given <= batch_->pages.size());
  }
  if (mode_ != Mode::on || failure_) return;
  const journal::Anchor& anchor = flash_.anchor;
  SP_ASSERT(!flash_failure_ && superblock_.journal.is_in_use());
  SP_ASSERT(superblock_.journal.uuid == anchor.uuid && superblock_.journal.nonce == anchor.nonce);
  SP_ASSERT(anchor.tail == tail && head - tail <= anchor.ring_pages);
  SP_ASSERT(!batch_ || batch_->end <= durable_);
  uint64_t next = durable_;
  for (const Sent& sent : sent_) {
    SP_ASSERT_OP(sent.position, ==, next);
    next = sent.end;
  }
  SP_ASSERT_OP(next, ==, head);
  SP_ASSERT(std::ranges::is_sorted(recorded_, {}, [](const auto& call) { return call.first; }));
  SP_ASSERT(recorded_.empty() || recorded_.back().first <= head);
}

JournalDisk::Call& JournalDisk::new_call(uint64_t offset, std::span<const Bytes> pieces,
                                         io::Durable durable, io::DiskDone done) {
  if (free_calls_.empty()) free_calls_.push_back(calls_.emplace_back(new Call).get());
  Call& call = *free_calls_.back();
  free_calls_.pop_back();
  call.offset = offset;
  call.pieces.assign(pieces.begin(), pieces.end());
  call.durable = durable;
  call.asked = host_.clock.recent();
  call.parts_open = 1;
  call.done = std::move(done);
  return call;
}

void JournalDisk::part_ended(Call& call, const Status& status) {
  if (!status.ok()) call.status = status;
  if (--call.parts_open > 0) return;
  call.newer.clear();
  call.unrecorded.clear();
  free_calls_.push_back(&call);
  call.done.call_once(std::exchange(call.status, {}));  // the disk may be gone after it
}

// The page of the progress is no part of the disk that the callers see.
void JournalDisk::overlay(uint64_t offset, MutableBytes into,
                          std::span<const journal::Page> pages) const {
  for (const journal::Page& page : pages)
    std::memcpy(into.data() + (page.number * journal::page_bytes - offset), page.content,
                journal::page_bytes);
  if (offset <= journal::progress_offset && journal::progress_offset < offset + into.size())
    std::memset(into.data() + (journal::progress_offset - offset), 0, journal::page_bytes);
}

void JournalDisk::end_soon(Call& call) {
  host_.reactor.post([ticket = Ticket(*this, false), &call]() mutable {
    if (JournalDisk* const disk = ticket.take()) disk->part_ended(call, {});
  });
}

void JournalDisk::read(uint64_t offset, MutableBytes into, io::DiskDone done) {
  if (has_returned()) {
    Call& refused = new_call(offset, {}, io::Durable::no, std::move(done));
    refused.status = Error(Code::transient, "its journal is back").because(Reason::journal_missing);
    return end_soon(refused);
  }
  if (!flash_.device) return drive_->read(offset, into, std::move(done));
  SP_ASSERT(offset % journal::page_bytes == 0 && into.size() % journal::page_bytes == 0);
  Call& call = new_call(offset, {}, io::Durable::no, std::move(done));
  const uint64_t count = into.size() / journal::page_bytes;
  call.into = into;
  if (!SP_PLANTED_BUG(journal_is_not_read))
    call.newer = records_.pages_in(offset / journal::page_bytes, count);
  if (call.newer.size() == count) {
    overlay(offset, into, call.newer);
    return end_soon(call);
  }
  reads_++;
  drive_->read(offset, into, ticket([this, &call](const Status& status) {
                 reads_--;
                 overlay(call.offset, call.into, call.newer);
                 part_ended(call, status);
               }));
}

bool JournalDisk::peek(uint64_t offset, MutableBytes into) const {
  if (!drive_->peek(offset, into)) return false;
  if (flash_.device)
    overlay(offset, into,
            records_.pages_in(offset / journal::page_bytes, into.size() / journal::page_bytes));
  return true;
}

void JournalDisk::write(uint64_t offset, Bytes from, io::DiskDone done) {
  if (mode_ == Mode::off && !failure_ && !lack_ && !is_superblock(offset, from.size()))
    return drive_->write(offset, from, std::move(done));
  write_gathered(offset, {&from, 1}, io::Durable::no, std::move(done));
}

void JournalDisk::write_gathered(uint64_t offset, std::span<const Bytes> pieces,
                                 io::Durable durable, io::DiskDone done) {
  SP_ASSERT(!lack_ || lack_->is_given_up);
  if (is_superblock(offset, io::total_bytes(pieces))) {
    superblock_writes_.push_back(&new_call(offset, pieces, durable, std::move(done)));
    return write_superblocks();
  }
  if ((mode_ == Mode::off && !failure_) || mode_ == Mode::reading)
    return drive_->write_gathered(offset, pieces, durable, std::move(done));
  start(new_call(offset, pieces, durable, std::move(done)));
}

void JournalDisk::start(Call& call) {
  if (mode_ == Mode::off && !failure_) return send_to_drive(call);
  if (mode_ == Mode::emptying || failure_) {
    waiting_.push_back(&call);
    return wake();
  }
  // A small ring is kept for small writes.
  constexpr uint64_t writes_per_ring_min = 64;
  const uint64_t ring_bytes = flash_.anchor.ring_pages * journal::page_bytes;
  const bool is_direct =
      io::total_bytes(call.pieces) >= std::min(direct_bytes_min, ring_bytes / writes_per_ring_min);
  uint64_t page = call.offset / journal::page_bytes;
  for (const Bytes piece : call.pieces) {
    SP_ASSERT(call.offset % journal::page_bytes == 0 && piece.size() % journal::page_bytes == 0);
    for (size_t at = 0; at < piece.size(); at += journal::page_bytes, page++) {
      if (page * journal::page_bytes == journal::progress_offset) continue;
      if (!is_direct || (records_.has(page) && !SP_PLANTED_BUG(journal_misses_overlap)))
        call.unrecorded.emplace_back(page, piece.data() + at);
    }
  }
  std::ranges::reverse(call.unrecorded);
  if (is_direct && call.unrecorded.empty()) return send_to_drive(call);
  waiting_.push_back(&call);
  if (is_direct) {
    SP_PROBE(journal_overlapped);
    call.parts_open++;
    send_to_drive(call);
  }
  wake();
}

void JournalDisk::send_to_drive(Call& call) {
  auto ended = ticket([this, &call](const Status& status) {
    if (!status.ok() && mode_ != Mode::off) fail(status.error());
    part_ended(call, status);
  });
  drive_->write_gathered(call.offset, call.pieces, call.durable, std::move(ended));
}

// An error of the hard disk may be told to this flush only, although it is about a batch.
void JournalDisk::flush(io::DiskDone done) {
  if (!flash_.device && !failure_ && !is_changing_) return drive_->flush(std::move(done));
  Call& call = new_call(0, {}, io::Durable::no, std::move(done));
  flushes_.push_back(++flush_number_);
  drive_->flush(ticket([this, &call, number = flush_number_](const Status& status) {
    std::erase(flushes_, number);
    if (!status.ok() && mode_ != Mode::off) fail(status.error());
    if (batch_ && batch_->awaits_flushes_up_to) move_tail();
    part_ended(call, failure_ ? Status(*failure_) : status);
  }));
}

void JournalDisk::discard(uint64_t offset, uint64_t size, io::DiskDone done) {
  SP_ASSERT(!lack_ || lack_->is_given_up);
  drive_->discard(offset, size, std::move(done));
}

// At the end of the turn, so that the writes of one round of the store share a record.
void JournalDisk::wake() {
  if (std::exchange(is_waking_, true)) return;
  host_.reactor.post_last([ticket = Ticket(*this, false)]() mutable {
    JournalDisk* const disk = ticket.take();
    if (disk == nullptr) return;
    disk->is_waking_ = false;
    disk->append_records();
  });
}

void JournalDisk::append_records() {
  if (failure_) {
    for (Call* const call : std::exchange(waiting_, {})) recorded_.emplace_back(0, call);
    return acknowledge_before(UINT64_MAX);
  }
  while (mode_ == Mode::on && !waiting_.empty() && sent_.size() < records_in_flight_max) {
    const uint64_t allowed = pages_allowed();
    if (allowed == 0) {
      SP_PROBE(journal_holds_write_back);
      break;
    }
    append_record(std::min(allowed, journal::pages_that_fit(records_.head())));
  }
  consider_batch();
  acknowledge_before(durable_);
}

void JournalDisk::append_record(uint64_t pages_max) {
  journal::Record record{records_.head(), {}, {}};
  std::array<const std::byte*, journal::segment_pages> contents{};
  std::vector<Call*> complete;
  while (!waiting_.empty()) {
    auto& unrecorded = waiting_.front()->unrecorded;
    for (; !unrecorded.empty() && record.pages.size() < pages_max; unrecorded.pop_back()) {
      contents[record.pages.size()] = unrecorded.back().second;
      record.pages.push_back(unrecorded.back().first);
    }
    if (!unrecorded.empty()) break;
    complete.push_back(waiting_.front());
    waiting_.pop_front();
  }
  const uint64_t end = record.pages.empty() ? records_.head() : record.end();
  for (Call* const call : complete) recorded_.emplace_back(end, call);
  if (record.pages.empty()) return;
  record.bytes = Buffer::allocate((1 + record.pages.size()) * journal::page_bytes);
  for (size_t i = 0; i < record.pages.size(); i++)
    std::memcpy(record.content(i), contents[i], journal::page_bytes);
  journal::seal_record(record, flash_.anchor.nonce, durable_);
  const journal::Record& added = records_.add(std::move(record));
  sent_.push_back({added.position, end});
  const Bytes bytes = added.bytes.bytes();
  auto written = [this, position = added.position](const Status& status) {
    record_written(position, status);
  };
  flash_.device->write_gathered(
      flash_.anchor.offset_of(added.position), {&bytes, 1},
      SP_PLANTED_BUG(journal_acknowledges_cached) ? io::Durable::no : io::Durable::yes,
      ticket(written, true));
}

void JournalDisk::record_written(uint64_t position, const Status& status) {
  if (!status.ok()) return give_up_flash(status.error());
  const auto sent = std::ranges::find(sent_, position, &Sent::position);
  if (sent == sent_.end()) return;  // the flash was given up
  sent->is_durable = true;
  const uint64_t end = sent->end;
  for (; !sent_.empty() && sent_.front().is_durable; sent_.pop_front())
    durable_ = sent_.front().end;
  if (!waiting_.empty()) wake();
  consider_batch();
  acknowledge_before(SP_PLANTED_BUG(journal_acknowledges_out_of_order) ? std::max(end, durable_)
                                                                       : durable_);
}

void JournalDisk::acknowledge_before(uint64_t position) {
  const std::weak_ptr<JournalDisk*> self = self_;
  while (!self.expired() && !recorded_.empty() && recorded_.front().first <= position) {
    Call& call = *recorded_.front().second;
    recorded_.pop_front();
    part_ended(call, failure_ ? Status(*failure_) : Status());
  }
}

void JournalDisk::give_up_flash(const Error& why) {
  if (flash_failure_) return;
  SP_PROBE(journal_given_up);
  flash_failure_ = why;
  host_.log.error("the journal has failed, and the disk goes on without it",
                  {{"disk", superblock_.disk}, {"path", flash_.path}, {"why", why.message()}});
  sent_.clear();
  if (mode_ == Mode::on) mode_ = Mode::emptying;
  consider_batch();
}

void JournalDisk::fail(const Error& why) {
  if (failure_) return;
  failure_ = why;
  batch_timer_.cancel();
  wake();
  for (const Done& done : std::exchange(when_empty_, {})) end_later(done, why);
}

}  // namespace sp::disk
