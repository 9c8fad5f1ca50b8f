// Packer: moves blocks within one disk, as its PackPlan says. A move changes no version, so no
// other copy learns of it.
//
// A batch is read in the order of its slots, and verified. It is then written to free slots, made
// durable, and read back. All of this happens outside the rounds. Only then does a round log the
// moves, and the old slots are freed like those of any overwritten block.
//
// A move is logged only if it is certain to take effect: the block still has the slot that was
// read, that slot was not freed in between, and no undecided write or removal concerns the block.
// So a replay needs nothing of the old slot, whose table entry may be gone.
// Thread rule: the store's. The disk is destroyed before it, and drops its completions.
#pragma once
#include <functional>
#include <vector>

#include "storage/store/pack_plan.h"
#include "storage/store/round.h"
#include "storage/store/slot_io.h"

namespace sp::store {

class Packer {
 public:
  using Stepped = std::function<void(PackStep)>;
  struct Events {
    std::function<void()> wants_round;
    std::function<void(Error)> failed;  // may destroy everything
  };

  Packer(io::Reactor& reactor, State& state, SlotIo& slot_io, const Options& options,
         Events events);

  void step(const PackRequest& request, Stepped done);  // see Store::pack
  void stop();                                          // the store has failed
  PackPlan& plan() { return plan_; }
  void note_freed(uint32_t slot);

  bool wants_round() const { return wants_round_; }
  // Appends moves to a round that has all decisions and no call yet. `is_removing`: a set or a
  // volume is half removed.
  void log_moves(RoundBuilder& round, uint32_t pages_limit, bool is_removing);
  void round_durable();  // of any round, before its calls take effect

  bool is_busy() const { return static_cast<bool>(done_); }
  uint32_t slots_held() const { return static_cast<uint32_t>(targets_.size() - applied_); }
  uint64_t blocks_moved() const { return blocks_moved_; }
  uint64_t memory_bytes() const { return content_.capacity() + moves_.capacity() * sizeof(Move); }

 private:
  struct Move {
    StoredBlock source;  // only the slot, until it has been read
    bool is_dropped = false;
    uint64_t lsn = 0;  // 0: not logged
  };

  void begin_batch(const PackRequest& request);
  void keep_cells_to_vacate(std::span<const StoredBlock> blocks);
  void identify(std::vector<uint32_t> slots, std::function<void()> then);
  void read_slice(uint32_t blocks_max);
  void take_slice();
  void write_slice(uint32_t blocks_max);
  void read_back();
  void await_round();
  void end_batch();
  void end_step();
  bool is_certain(const Move& move) const;
  Move* find(uint32_t slot);
  std::byte* content_of(const Move& move);

  State& state_;
  SlotIo& slot_io_;
  PackPlan plan_;
  Events events_;
  Stepped done_;
  PackStep step_;
  io::Timer end_timer_;
  bool is_stopped_ = false, wants_round_ = false, is_in_round_ = false;
  uint64_t blocks_moved_ = 0;

  PackPlan::Batch batch_;
  std::vector<Move> moves_;         // of the batch, by source slot
  std::vector<std::byte> content_;  // in the same order
  size_t moves_read_ = 0, groups_written_ = 0;
  uint32_t batch_moved_ = 0;

  // The slice of one step.
  Buffer buffer_;
  std::vector<StoredBlock> blocks_;
  std::vector<Move*> written_;
  std::vector<uint32_t> targets_;
  size_t logged_ = 0, applied_ = 0;
};

}  // namespace sp::store
