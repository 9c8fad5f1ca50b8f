// Reclaimer: frees the oldest part of the log. One reclaim has three steps:
//
//   logging     rounds carry again what only the pages below the target hold, and announce the
//               images of dirty table pages
//   homes       those images are written and flushed
//   publishing  a round carries the new tail
//
// Invariant: the pages below the tail are overwritten only when that round is durable.
// Thread rule: one reactor. The store owns it and its Parts, and destroys the disk first.
#pragma once
#include <vector>

#include "platform/base/lifetime.h"
#include "platform/io/host.h"
#include "storage/store/round.h"
#include "storage/store/state.h"
#include "storage/store/store.h"
#include "storage/store/table_loader.h"

namespace sp::store {

// What a Reclaimer needs of the store that forms the rounds.
class ReclaimedLog {
 public:
  virtual uint64_t next_lsn() const = 0;
  virtual uint64_t log_used() const = 0;     // in pages, from the durable tail on
  virtual uint64_t removal_lsn() const = 0;  // of the removal that is at work; 0: none is logged
  virtual bool can_save_index() const = 0;
  virtual bool has_failed() const = 0;
  // Into the round that is being formed. False: it would exceed `pages_limit`.
  virtual bool log_again(const WriteRecord& record, const SlotList& slots, uint32_t pages_limit,
                         uint64_t& lsn) = 0;
  virtual void publish_tail() = 0;  // a round must follow, even an empty one
  virtual void fail(Error error) = 0;

 protected:
  ~ReclaimedLog() = default;
};

class Reclaimer {
 public:
  struct Parts {
    io::Host& host;
    io::Disk& disk;
    const disk::Layout& layout;
    const Options& options;
    State& state;
    TableLoader& loader;
    RoundBuilder& builder;
  };

  Reclaimer(ReclaimedLog& log, const Parts& parts);
  void start(uint64_t tail) { tail_ = tail; }

  uint64_t tail() const { return tail_; }  // for the next round to carry
  bool is_idle() const { return step_ == Step::idle; }
  bool is_logging() const { return step_ == Step::logging; }
  uint64_t bytes_written() const { return bytes_written_; }
  const Buffer& images() const { return home_images_; }

  // Begins a reclaim if one is due. True: it needs a round, even an empty one.
  bool begin_if_due();
  // While it is logging: adds records to the round that is being formed, up to `pages_limit`.
  void collect(uint32_t pages_limit);
  void note_blocks_written(uint32_t count) { blocks_since_homes_ += count; }
  // A round that carried this tail is durable. Returns the checkpoints that are complete.
  std::vector<Store::Done> round_durable(uint64_t published_tail);

  // The next reclaim frees the whole log.
  void add_checkpoint(Store::Done done) { checkpoints_waiting_.push_back(std::move(done)); }
  void give_up_checkpoints(std::vector<Store::Done>& calls);  // after a failure

 private:
  enum class Step : uint8_t { idle, logging, homes, publishing };

  bool is_urgent() const;
  // Each returns false if something is left for another round.
  bool collect_sets(uint32_t pages_limit);
  bool collect_operations(SetId id, SetState& set, uint32_t pages_limit);
  bool collect_tombstones(uint32_t pages_limit);
  bool collect_homes(uint32_t pages_limit);
  bool anything_before(uint64_t lsn);
  void write_homes_soon();
  void write_homes();
  void homes_step(Status status);

  ReclaimedLog& log_;
  io::Host& host_;
  io::Disk& disk_;
  const disk::Layout& layout_;
  const Options& options_;
  State& state_;
  TableLoader& loader_;
  RoundBuilder& builder_;
  const uint64_t log_pages_;

  Step step_ = Step::idle;
  uint64_t tail_ = 1, target_ = 0;
  std::vector<uint32_t> pages_;  // with an open intent, image not yet written
  uint32_t homes_from_ = 0;      // table pages below it are among them, or need none
  size_t pages_at_ = 0, writes_open_ = 0;
  bool is_flushing_ = false, relief_ = false;  // relief: of the table's share of memory
  uint64_t home_batch_ = 0, blocks_since_homes_ = 0, bytes_written_ = 0;
  Buffer home_images_;
  std::vector<PagePins> images_pins_;
  bool step_begins_ = false;     // the first homes record of this reclaim is still to be logged
  bool homes_are_told_ = false;  // by flag_homes_before_done: one whole reclaim is behind
  std::vector<Store::Done> checkpoints_waiting_, checkpoints_active_;
  Lifetime lifetime_;
};

}  // namespace sp::store
