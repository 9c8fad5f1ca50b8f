// How a JournalDisk opens, begins, leaves and changes its journal. Each of these is a list of
// steps. Whoever else writes a superblock goes through here, so that what it says of the journal is
// true.
#include <fmt/format.h>

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/disk/journal_parts.h"
#include "storage/disk/rewrite_superblocks.h"

namespace sp::disk {

namespace {

constexpr uint64_t first_batch_pages_max = 8192;
constexpr int64_t flash_test_writes = 8;

bool is_all_encrypted(const Superblock& superblock) {
  return superblock.keys.in_use() && superblock.keys.converting == 0;
}

}  // namespace

JournalDisk::Done JournalDisk::guarded(Done done) {
  return [self = std::weak_ptr(self_), done = std::move(done)](Status status) {
    if (!self.expired()) done(std::move(status));
  };
}

void JournalDisk::end_later(const Done& done, const Error& error) {
  host_.reactor.post(
      [done = guarded(done), kept = std::make_shared<Error>(error)] { done(*kept); });
}

JournalDisk::Step JournalDisk::step(void (JournalDisk::*function)(const Done&)) {
  return [this, function](const Done& done) { (this->*function)(done); };
}

void JournalDisk::run(std::vector<Step> steps, Done done) {
  if (is_changing_) return end_later(done, Error(Code::transient, "its journal is being changed"));
  is_changing_ = true;
  run_from(std::make_shared<std::vector<Step>>(std::move(steps)), 0,
           [this, done = std::move(done)](Status status) {
             is_changing_ = false;
             next_flash_.reset();
             if (mode_ == Mode::off && !failure_) close_flash();
             if (after_change_) std::exchange(after_change_, {})();
             done(std::move(status));
           });
}

// Each step in a turn of its own, because it may close a device.
void JournalDisk::run_from(const std::shared_ptr<std::vector<Step>>& steps, size_t index,
                           const Done& done) {
  Done next = guarded([this, steps, index, done](const Status&) {
    if (index == steps->size()) return done({});
    (*steps)[index](guarded([this, steps, index, done](const Status& status) {
      status.ok() ? run_from(steps, index + 1, done) : end_later(done, status.error());
    }));
  });
  host_.reactor.post([next = std::move(next)] { next({}); });
}

void JournalDisk::open(const Superblock& superblock, const JournalSearch& search, bool writes,
                       Done opened) {
  const Done done = [this, opened = std::move(opened)](Status status) {
    is_open_ = status.ok();
    opened(std::move(status));
  };
  superblock_ = superblock;
  search_ = search;
  is_writable_ = writes;
  const JournalBinding& binding = superblock.journal;
  if (binding.uuid == 0 || (!writes && !binding.is_in_use())) return done({});
  // The disk is complete by itself, so it opens whatever becomes of the journal.
  const auto begin_anew = [this, done] {
    resume([this, done](const Status& status) {
      if (!status.ok() && !failure_)
        host_.log.warning("disk works without its journal",
                          {{"disk", superblock_.disk}, {"why", status.error().message()}});
      done(failure_ ? Status(*failure_) : Status());
    });
  };
  if (!binding.is_in_use()) return begin_anew();
  std::vector<Step> steps = {step(&JournalDisk::find_own), step(&JournalDisk::load_records)};
  if (writes) steps.push_back(step(&JournalDisk::empty));
  run(std::move(steps), [this, writes, begin_anew, done](const Status& status) {
    if (failure_) return done(*failure_);
    if (status.ok()) return writes ? begin_anew() : done({});
    if ((!writes && search_.does_without) || SP_PLANTED_BUG(journal_is_not_needed)) return done({});
    done(needed_journal_error(status.error()));
  });
}

// A crash may have left one superblock that still names a nonce.
void JournalDisk::resume(Done done) {
  const Step repair = [this](const Done& next) { bind(superblock_.journal, next); };
  const Step test = [this](const Done& next) {
    if (!flash_failure_) return next({});
    test_flash(0, host_.clock.now() + flash_test_writes * flash_latency_max, next);
  };
  run({step(&JournalDisk::empty), repair, step(&JournalDisk::find_own), test,
       step(&JournalDisk::begin)},
      std::move(done));
}

// The disk needs no record of the ring.
void JournalDisk::test_flash(uint64_t position, io::Instant deadline, const Done& done) {
  if (position == flash_test_writes) return done({});
  const Buffer zeros = Buffer::zeroed(journal::page_bytes);
  const Bytes bytes = zeros.bytes();
  const auto written = [this, zeros, position, deadline, done](const Status& status) {
    if (status.ok() && host_.clock.now() <= deadline)
      return test_flash(position + 1, deadline, done);
    flash_failure_ =
        status.ok() ? Error(Code::timed_out, "its drive is too slow in a test") : status.error();
    done(*flash_failure_);
  };
  flash_.device->write_gathered(flash_.anchor.offset_of(position), {&bytes, 1}, io::Durable::yes,
                                from_flash(written));
}

void JournalDisk::leave(const Error& why, Done done) {
  const Step note = [this, why](const Done& next) {
    if (!flash_failure_) flash_failure_ = why;
    next({});
  };
  run({step(&JournalDisk::empty), note}, std::move(done));
}

void JournalDisk::suspend(Done done) {
  if (!is_changing_) return run({step(&JournalDisk::empty)}, std::move(done));
  after_change_ = [this, done = std::move(done)] { suspend(done); };
}

bool JournalDisk::is_worth_resuming() const {
  if (is_changing_ || failure_ || lack_ || !is_writable_ || superblock_.journal.uuid == 0)
    return false;
  if (mode_ == Mode::off) return flash_failure_.has_value();
  return flash_.anchor.has_clear_text != 0 && is_all_encrypted(superblock_);
}

void JournalDisk::change(const std::string& path, Done done) {
  if (mode_ == Mode::on && path == flash_.path) return run({}, std::move(done));
  std::vector<Step> steps;
  // The new one is checked first, so that a wrong path changes nothing.
  if (!path.empty()) {
    steps.emplace_back([this, path](const Done& found) {
      if (path.size() > JournalBinding::path_bytes_max)
        return found(Error(Code::invalid, fmt::format("the path of a journal has at most {} bytes",
                                                      JournalBinding::path_bytes_max)));
      if (superblock_.layout.log_offset <= journal::progress_offset)
        return found(Error(Code::refused, "its layout has no place for a journal"));
      journal::find(
          host_, {path}, io::OpenOptions::Mode::read_write,
          [this, self = std::weak_ptr(self_)](const journal::Anchor& anchor) {
            return self.expired() ? Status() : check_spare(anchor);
          },
          [this, found, self = std::weak_ptr(self_)](Result<journal::Found> spare) {
            if (!spare.ok() || self.expired()) return found(spare.ok() ? Status() : spare.error());
            next_flash_ = std::move(spare).value();
            found({});
          });
    });
  }
  steps.push_back(step(&JournalDisk::empty));
  steps.push_back(step(&JournalDisk::release));
  if (!path.empty()) {
    steps.emplace_back([this](const Done& begun) {
      flash_ = *std::exchange(next_flash_, {});
      begin(begun);
    });
  }
  run(std::move(steps), std::move(done));
}

Status JournalDisk::check_own(const journal::Anchor& anchor) const {
  const JournalBinding& binding = superblock_.journal;
  if (anchor.uuid == binding.uuid && check_spare(anchor).ok()) {
    if (!binding.is_in_use() || anchor.nonce == binding.nonce ||
        SP_PLANTED_BUG(journal_believes_foreign))
      return {};
    return Error(Code::damaged, "it belongs to another state of the disk");
  }
  return Error(Code::not_found,
               anchor.disk == 0
                   ? "it is a spare journal"
                   : fmt::format("it is the journal of another disk, with id {}", anchor.disk));
}

Status JournalDisk::check_spare(const journal::Anchor& anchor) const {
  if (anchor.cluster != superblock_.cluster)
    return Error(Code::refused, "it is a journal of another cluster");
  const bool is_unused = anchor.disk_uuid == 0;
  if (is_unused ? anchor.disk == 0 || anchor.disk == superblock_.disk
                : anchor.disk_uuid == superblock_.uuid)
    return {};
  return Error(Code::refused,
               fmt::format("it is the journal of {}disk {}",
                           anchor.disk == superblock_.disk ? "a former " : "", anchor.disk));
}

void JournalDisk::find_own(const Done& done) {
  close_flash();
  std::vector<std::string> paths = {superblock_.journal.path()};
  for (const std::string& path : search_.paths)
    if (path != paths.front()) paths.push_back(path);
  journal::find(
      host_, std::move(paths),
      is_writable_ ? io::OpenOptions::Mode::read_write : io::OpenOptions::Mode::read_only,
      [this, self = std::weak_ptr(self_)](const journal::Anchor& anchor) {
        return self.expired() ? Status() : check_own(anchor);
      },
      [this, done, self = std::weak_ptr(self_)](Result<journal::Found> found) {
        if (self.expired()) return;
        if (!found.ok()) {
          flash_failure_ = found.error();
          return done(found.error());
        }
        flash_ = std::move(found).value();
        done({});
      });
}

// After the flush, a power failure leaves in the journal what is read from it.
void JournalDisk::read_own(const std::function<void(Result<std::vector<journal::Record>>)>& done) {
  Done read = [this, done](const Status& status) {
    if (!status.ok()) return done(status.error());
    journal::read_records(*drive_, superblock_, flash_, done);
  };
  if (!is_writable_) return read({});
  flash_.device->flush(ticket(std::move(read), true));
}

void JournalDisk::load_records(const Done& done) {
  read_own([this, done](Result<std::vector<journal::Record>> records) {
    if (!records.ok()) return done(std::move(records).error());
    if (!records->empty()) SP_PROBE(journal_replayed);
    records_ = journal::Records(flash_.anchor.tail);
    for (journal::Record& record : *records) records_.add(std::move(record));
    durable_ = records_.head();
    mode_ = is_writable_ ? Mode::emptying : Mode::reading;
    done({});
  });
}

void JournalDisk::empty(const Done& done) {
  if (failure_) return done(*failure_);
  if (mode_ == Mode::off) return done({});
  wants_empty_ = true;
  when_empty_.push_back(done);
  consider_batch();
}

// The hard disk has everything. The page of the progress is clear whenever no journal is in use.
void JournalDisk::emptied() {
  JournalBinding unused = superblock_.journal;
  unused.nonce = 0;
  const auto go_on = [this](const Status& status) {
    if (!status.ok()) return;
    mode_ = Mode::off;
    wants_empty_ = false;
    batch_.reset();
    records_ = journal::Records();
    while (!waiting_.empty()) {
      Call& call = *waiting_.front();
      waiting_.pop_front();
      call.unrecorded.clear();
      send_to_drive(call);
    }
    for (const Done& done : std::exchange(when_empty_, {})) done({});
    if (!is_changing_) run({}, [](const Status&) {});  // which closes the flash
    acknowledge_before(UINT64_MAX);
  };
  write_progress(Buffer::zeroed(journal::page_bytes), [this, unused, go_on](const Status& status) {
    if (status.ok()) bind(unused, go_on);
  });
}

// Both superblocks say that no journal is needed, so the anchors may get a new nonce.
void JournalDisk::begin(const Done& done) {
  flash_failure_.reset();
  journal::Anchor anchor = flash_.anchor;
  const bool wipes = anchor.has_clear_text != 0 && is_all_encrypted(superblock_);
  anchor.disk_uuid = superblock_.uuid;
  anchor.disk = superblock_.disk;
  if (anchor.nonce == 0 || !SP_PLANTED_BUG(journal_keeps_nonce))
    anchor.nonce = host_.random.number() | 1;
  anchor.tail = 0;
  anchor.has_clear_text = is_all_encrypted(superblock_) ? 0 : 1;
  JournalBinding binding{.uuid = anchor.uuid, .nonce = anchor.nonce};
  binding.set_path(flash_.path);
  std::vector<Step> steps;
  if (wipes) steps.emplace_back([this](const Done& next) { wipe(0, next); });
  steps.emplace_back([this, anchor](const Done& next) {
    flash_.anchor = anchor;
    journal::write_anchors(*flash_.device, anchor, from_flash(next));
  });
  steps.emplace_back([this, binding](const Done& next) { bind(binding, next); });
  steps.emplace_back([this, anchor](const Done& next) {
    write_progress(journal::encode_progress({anchor.nonce, 0}), next);
  });
  steps.emplace_back([this](const Done& next) {
    durable_ = 0;
    batch_pages_max_ = first_batch_pages_max;
    mode_ = Mode::on;
    host_.log.info("disk uses its journal", {{"disk", superblock_.disk}, {"path", flash_.path}});
    next({});
  });
  run_from(std::make_shared<std::vector<Step>>(std::move(steps)), 0, done);
}

// The disk forgets its journal first. A journal that cannot be made a spare stays as it is.
void JournalDisk::release(const Done& done) {
  if (superblock_.journal.uuid == 0) return done({});
  const Done end = [this, done](const Status&) {
    run_from(std::make_shared<std::vector<Step>>(), 0, [this, done](const Status&) {
      close_flash();
      flash_failure_.reset();
      done({});
    });
  };
  bind({}, [this, done, end](const Status& status) {
    if (!status.ok()) return done(status);
    if (!flash_.device || flash_failure_) return end({});
    wipe(0, [this, end](const Status& wiped) {
      if (!wiped.ok()) return end({});
      const journal::Anchor spare{.cluster = flash_.anchor.cluster,
                                  .uuid = flash_.anchor.uuid,
                                  .ring_pages = flash_.anchor.ring_pages};
      journal::write_anchors(*flash_.device, spare, from_flash(end));
    });
  });
}

void JournalDisk::wipe(uint64_t position, const Done& done) {
  if (position == flash_.anchor.ring_pages) return flash_.device->flush(from_flash(done));
  const Buffer zeros = Buffer::zeroed(journal::segment_bytes);
  flash_.device->write(flash_.anchor.offset_of(position), zeros.bytes(),
                       from_flash([this, zeros, position, done](const Status& status) {
                         status.ok() ? wipe(position + journal::segment_pages, done) : done(status);
                       }));
}

// The completion of a write or a flush there.
JournalDisk::Done JournalDisk::from_flash(const Done& done) {
  return [this, done, ticket = std::make_shared<Ticket>(*this, true)](const Status& status) {
    if (ticket->take() == nullptr) return;
    if (!status.ok()) give_up_flash(status.error());
    done(status);
  };
}

void JournalDisk::close_flash() {
  flash_self_ = std::make_shared<JournalDisk*>(this);
  flash_ = {};
}

void JournalDisk::write_progress(const Buffer& page, const Done& done) {
  const Bytes bytes = page.bytes();
  drive_->write_gathered(journal::progress_offset, {&bytes, 1}, io::Durable::yes,
                         ticket([this, page = page, done = done](const Status& status) {
                           if (!status.ok()) fail(status.error());
                           done(status);
                         }));
}

void JournalDisk::bind(const JournalBinding& binding, const Done& done) {
  SP_ASSERT(!next_binding_);
  next_binding_ = [this, binding, done] {
    JournalBinding next = binding;
    next.generation = superblock_.journal.generation;
    if (!std::ranges::equal(struct_bytes(next), struct_bytes(superblock_.journal)))
      next.generation++;
    superblock_.journal = next;
    Done ended = [this, done](const Status& status) {
      if (!status.ok()) fail(status.error());
      is_writing_superblock_ = false;
      write_superblocks();
      done(status);
    };
    rewrite_superblocks(*drive_, superblock_, ticket(std::move(ended)));
  };
  write_superblocks();
}

bool JournalDisk::is_superblock(uint64_t offset, uint64_t size) const {
  if (size != superblock_bytes || !is_writable_) return false;
  const uint64_t last = (size_bytes() / superblock_bytes - 1) * superblock_bytes;
  return offset == 0 || offset == last || offset + size == superblock_.layout.device_bytes;
}

// One at a time, so that one copy is always whole.
void JournalDisk::write_superblocks() {
  if (is_writing_superblock_ || (!next_binding_ && superblock_writes_.empty())) return;
  is_writing_superblock_ = true;
  if (next_binding_) return std::exchange(next_binding_, {})();
  Call& call = *superblock_writes_.front();
  superblock_writes_.pop_front();
  Buffer page = Buffer::copy_of(call.pieces.front());
  if (auto given = decode_superblock(page.bytes()); given.ok()) {
    if (!SP_PLANTED_BUG(journal_binding_is_overwritten)) given->journal = superblock_.journal;
    superblock_.minor = std::max(superblock_.minor, given->minor);
    if (given->keys.generation >= superblock_.keys.generation) superblock_.keys = given->keys;
    page = Buffer::copy_of(encode_superblock(*given));
  }
  const Bytes bytes = page.bytes();
  drive_->write_gathered(call.offset, {&bytes, 1}, io::Durable::yes,
                         ticket([this, &call, page](const Status& status) {
                           if (!status.ok() && mode_ != Mode::off) fail(status.error());
                           is_writing_superblock_ = false;
                           write_superblocks();
                           part_ended(call, status);
                         }));
}

}  // namespace sp::disk
