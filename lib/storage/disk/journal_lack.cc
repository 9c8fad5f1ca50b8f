// A JournalDisk that is open although the journal with its newest writes is of no use.
#include <fmt/format.h>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "platform/base/reason.h"
#include "storage/disk/journal_parts.h"

namespace sp::disk {

namespace {

// The nonce of each journal is odd.
constexpr uint64_t nonce_of_no_journal = 2;
// After a power loss the drive of the journal may appear later than the hard disk.
constexpr io::Duration missing_journal_pause = std::chrono::seconds(5);
// Each look reads the whole ring.
constexpr io::Duration damaged_journal_pause = std::chrono::seconds(30);

}  // namespace

Error JournalDisk::needed_journal_error(const Error& why) const {
  SP_PROBE(journal_refused);
  const bool is_given_up = superblock_.journal.nonce == nonce_of_no_journal;
  const bool is_damaged = is_given_up || why.code() == Code::damaged;
  const std::string state =
      is_given_up ? "given up"
                  : fmt::format("{} ({})", is_damaged ? "damaged or out of date" : "missing",
                                why.message());
  const char* const advice =
      is_writable_ ? "" : ": give --journal PATH if it has another path, or else --without-journal";
  return Error(is_damaged ? Code::damaged : Code::io,
               fmt::format("the newest writes of disk {} are in its journal, which is {}{}",
                           superblock_.disk, state, advice))
      .because(Reason::journal_missing);
}

void JournalDisk::open_lacking(const Error& why, Done opened) {
  SP_ASSERT(is_writable_ && mode_ == Mode::off && superblock_.journal.is_in_use());
  lack_ = Lack{why};
  is_open_ = true;
  // A crash may have left one superblock that still names the journal.
  if (superblock_.journal.nonce == nonce_of_no_journal)
    return run({step(&JournalDisk::bind_to_none)}, std::move(opened));
  look_later();
  opened({});
}

void JournalDisk::look_later() {
  const bool is_damaged = lack_->why.code() == Code::damaged;
  look_timer_.arm(is_damaged ? damaged_journal_pause : missing_journal_pause, [this] {
    run({step(&JournalDisk::look_for_own)}, [this](const Status&) {
      if (!lack_->has_returned) look_later();
    });
  });
}

// It does all that an opening does before its first write.
void JournalDisk::look_for_own(const Done& done) {
  const Step read = [this](const Done& next) {
    read_own([next](const Result<std::vector<journal::Record>>& records) {
      next(records.ok() ? Status() : Status(records.error()));
    });
  };
  const auto looked = [this, done](const Status& status) {
    lack_->has_returned = status.ok();
    if (!status.ok()) lack_->why = needed_journal_error(status.error());
    done({});
  };
  run_from(std::make_shared<std::vector<Step>>(std::vector{step(&JournalDisk::find_own), read}), 0,
           looked);
}

void JournalDisk::give_up_own(Done done) {
  SP_ASSERT(lack_ && !lack_->is_given_up && !is_changing_);
  look_timer_.cancel();
  run({step(&JournalDisk::look_for_own), step(&JournalDisk::bind_to_none)}, std::move(done));
}

// The records of a journal that came back later would overwrite what is written from here on.
void JournalDisk::bind_to_none(const Done& done) {
  if (lack_->has_returned) return done({});
  JournalBinding binding = superblock_.journal;
  binding.nonce = SP_PLANTED_BUG(journal_is_forgotten_first) ? 0 : nonce_of_no_journal;
  bind(binding, [this, done](const Status& status) {
    lack_->is_given_up = status.ok();
    done(status);
  });
}

void JournalDisk::end_lack(Done done) {
  SP_ASSERT(is_given_up());
  const Step clear = [this](const Done& next) {
    write_progress(Buffer::zeroed(journal::page_bytes), next);
  };
  const Step unbind = [this](const Done& next) {
    JournalBinding unused = superblock_.journal;
    unused.nonce = 0;
    bind(unused, next);
  };
  run({clear, unbind}, [this, done = std::move(done)](Status status) {
    if (status.ok()) lack_.reset();
    done(std::move(status));
  });
}

}  // namespace sp::disk
