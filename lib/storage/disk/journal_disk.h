// JournalDisk: a hard disk with a journal on flash, as one Disk. A small write is durable once it
// is in the journal. Its pages stay in memory until a *batch* has written them to the hard disk, in
// the order of their offsets. Large writes go to the hard disk at once. Without a journal it passes
// everything on. The formats are in journal_format.h.
//
// Invariants:
//  - While the hard disk lacks anything, both superblocks say that the journal is in use, and name
//    its nonce. Without that journal the disk then opens only as one that *lacks* writes.
//  - Nothing is written to a disk that lacks writes until its journal is given up. From then on no
//    journal fits it, and it lacks writes at each opening until end_lack().
//  - Writes are acknowledged in the order of their records. So a crash leaves a prefix of them.
//  - Replaying the records from the tail on never brings back what was overwritten. A large write
//    therefore also journals those of its pages that have a record.
//
// If the flash fails or hangs, the pages go from memory to the hard disk, which then works alone.
// If the hard disk fails a write or a flush, all further ones fail.
//
// It owns both devices. Thread rule: one reactor. The data path is in journal_disk.cc, batches in
// journal_batches.cc, opening and changing the journal in journal_changes.cc, and a disk that lacks
// writes in journal_lack.cc.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/disk/journal_reader.h"
#include "storage/disk/journal_records.h"

namespace sp::disk {

struct JournalState {
  std::string path;  // empty: the disk has no journal
  uint64_t bytes = 0, bytes_used = 0;
  std::string problem;  // why it is not in use
};

class JournalDisk final : public io::Disk {
 public:
  using Done = std::function<void(Status)>;
  // Smaller ones go through the journal. A hard disk writes so much in a fraction of a seek.
  static constexpr uint64_t direct_bytes_min = 256 << 10;
  // A hard disk alone is faster than flash that needs longer for a command.
  static constexpr io::Duration flash_latency_max = std::chrono::milliseconds(40);

  JournalDisk(io::Host& host, std::unique_ptr<io::Disk> drive);
  ~JournalDisk() override;

  uint64_t size_bytes() const override { return drive_->size_bytes(); }
  uint32_t alignment() const override { return journal::page_bytes; }
  io::DiskTraits traits() const override;
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override;
  void write(uint64_t offset, Bytes from, io::DiskDone done) override;
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override;
  void flush(io::DiskDone done) override;
  void discard(uint64_t offset, uint64_t size, io::DiskDone done) override;
  bool peek(uint64_t offset, MutableBytes into) const override;

  // Before anything but the superblocks is read. Reason::journal_missing: the disk needs its
  // journal and does not get it. For writing, the hard disk gets what it lacks
  // first.
  void open(const Superblock& superblock, const JournalSearch& search, bool writes, Done opened);
  // After open() for writing has ended with this Reason::journal_missing. The disk keeps looking
  // for its journal. Once that has returned, reads fail with Code::transient: open the disk again.
  void open_lacking(const Error& why, Done opened);
  void give_up_own(Done done);  // unless a last look finds it
  void end_lack(Done done);     // after that, when the store has marked all copies as outdated
  const Error* lack() const { return lack_ ? &lack_->why : nullptr; }
  bool has_returned() const { return lack_ && lack_->has_returned; }
  bool is_given_up() const { return lack_ && lack_->is_given_up; }

  // These are for a disk that is open for writing. Calls go on meanwhile. Code::transient: another
  // change is in progress.
  // Takes the spare journal at `path` instead of its own, or none if that is empty. Its own becomes
  // a spare.
  void change(const std::string& path, Done done);
  // Stops using the journal, so that the disk is complete without it: for an orderly stop.
  // It waits for a change that is in progress.
  void suspend(Done done);
  // Stops using the journal, and gives `why` as its problem.
  void leave(const Error& why, Done done);
  // Uses the journal again that it has and does not use, or erases clear text from one in use.
  // A journal with a problem has to pass a test first.
  void resume(Done done);

  JournalState state() const;
  bool is_open() const { return is_open_; }  // open() has succeeded
  bool is_in_use() const { return mode_ == Mode::on; }
  bool is_changing() const { return is_changing_ || mode_ == Mode::emptying; }
  bool has_failed() const { return failure_.has_value(); }  // the hard disk
  bool is_worth_resuming() const;  // it has a problem, or still holds clear text
  const std::shared_ptr<const io::DiskCounts>& flash_counts() const { return flash_.counts; }
  bool holds(uint64_t offset) const { return records_.has(offset / journal::page_bytes); }
  std::optional<io::Instant> oldest_write() const;  // of those that wait here
  void check_invariants() const;                    // between two turns of the reactor

 private:
  enum class Mode : uint8_t {
    off,
    on,
    emptying,  // writes wait until the hard disk has all, and its superblocks say so
    reading,   // nothing is written
  };
  struct Call;
  struct Batch;
  class Ticket;
  using Step = std::function<void(const Done&)>;

  // journal_disk.cc
  template <class Function>
  io::DiskDone ticket(Function function, bool is_for_flash = false);
  void drop_calls();
  Call& new_call(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                 io::DiskDone done);
  void start(Call& call);
  void send_to_drive(Call& call);
  void part_ended(Call& call, const Status& status);
  void overlay(uint64_t offset, MutableBytes into, std::span<const journal::Page> pages) const;
  void end_soon(Call& call);
  void wake();
  void append_records();
  void append_record(uint64_t pages_max);
  void record_written(uint64_t position, const Status& status);
  void acknowledge_before(uint64_t position);
  void give_up_flash(const Error& why);
  void fail(const Error& why);

  // journal_batches.cc
  uint64_t pages_allowed() const;
  void consider_batch();
  void begin_batch();
  void write_batch();
  void flush_batch();
  void move_tail();
  void end_batch();

  // journal_changes.cc
  void run(std::vector<Step> steps, Done done);
  void run_from(const std::shared_ptr<std::vector<Step>>& steps, size_t index, const Done& done);
  Done guarded(Done done);
  void end_later(const Done& done, const Error& error);
  Step step(void (JournalDisk::*function)(const Done&));
  Status check_own(const journal::Anchor& anchor) const;
  Status check_spare(const journal::Anchor& anchor) const;
  void find_own(const Done& done);
  void read_own(const std::function<void(Result<std::vector<journal::Record>>)>& done);
  void load_records(const Done& done);
  void test_flash(uint64_t position, io::Instant deadline, const Done& done);
  void empty(const Done& done);
  void emptied();
  void begin(const Done& done);
  void release(const Done& done);
  void wipe(uint64_t position, const Done& done);
  Done from_flash(const Done& done);
  void write_progress(const Buffer& page, const Done& done);
  void bind(const JournalBinding& binding, const Done& done);
  bool is_superblock(uint64_t offset, uint64_t size) const;
  void write_superblocks();
  void close_flash();

  // journal_lack.cc
  Error needed_journal_error(const Error& why) const;
  void look_for_own(const Done& done);
  void look_later();
  void bind_to_none(const Done& done);

  io::Host& host_;
  JournalSearch search_;
  Superblock superblock_;  // of its keys only as of the last write that came through here
  bool is_writable_ = false, is_open_ = false;
  Mode mode_ = Mode::off;
  std::optional<Error> failure_;        // of the hard disk
  std::optional<Error> flash_failure_;  // or why the journal was not found
  struct Lack {
    Error why;
    bool has_returned = false, is_given_up = false;
  };
  std::optional<Lack> lack_;

  journal::Records records_;
  uint64_t durable_ = 0;  // all records before this position
  std::vector<std::unique_ptr<Call>> calls_;
  std::vector<Call*> free_calls_;
  std::deque<Call*> waiting_;  // for their records to be formed, or for the end of `emptying`
  std::deque<std::pair<uint64_t, Call*>> recorded_;  // with the end of their last record
  struct Sent {
    uint64_t position = 0, end = 0;
    bool is_durable = false;
  };
  std::deque<Sent> sent_;
  bool is_waking_ = false;

  std::unique_ptr<Batch> batch_;
  uint64_t batch_pages_max_ = 0;
  uint32_t reads_ = 0;             // at the hard disk
  std::vector<uint64_t> flushes_;  // the numbers of those of callers that are at the hard disk
  uint64_t flush_number_ = 0;

  bool is_changing_ = false;
  bool wants_empty_ = false;
  std::vector<Done> when_empty_;
  std::function<void()> after_change_;
  std::deque<Call*> superblock_writes_;
  std::function<void()> next_binding_;
  bool is_writing_superblock_ = false;

  uint32_t tickets_ = 0;  // that the hard disk and the reactor hold
  io::Timer batch_timer_, look_timer_;
  journal::Found flash_;
  std::optional<journal::Found> next_flash_;
  std::shared_ptr<JournalDisk*> self_, flash_self_;  // the second is new for each use of a flash
  std::unique_ptr<io::Disk> drive_;
};

}  // namespace sp::disk
