#include "storage/store/packer.h"

#include <algorithm>
#include <cstring>

#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::store {

namespace {

using BatchKind = PackPlan::Batch::Kind;

constexpr size_t move_record_bytes =
    sizeof(RecordHeader) + sizeof(ObjectBody) + sizeof(RecoveredEntry);

}  // namespace

Packer::Packer(io::Reactor& reactor, State& state, SlotIo& slot_io, const Options& options,
               Events events)
    : state_(state),
      slot_io_(slot_io),
      plan_(state, options.free_cells_percent),
      events_(std::move(events)),
      end_timer_(reactor) {}

void Packer::step(const PackRequest& request, Stepped done) {
  SP_ASSERT(!done_);
  done_ = std::move(done);
  step_ = {};
  if (is_stopped_) return stop();
  if (request.begins_forced_pass) plan_.begin_forced_pass();
  if (moves_.empty()) return begin_batch(request);
  if (moves_read_ < moves_.size()) return read_slice(request.step_blocks);
  if (groups_written_ < batch_.groups.size()) return write_slice(request.step_blocks);
  const bool has_moved = batch_moved_ > 0;
  end_batch();
  // The next round frees the old slots, which the next batch counts on.
  has_moved ? await_round() : end_step();
}

void Packer::stop() {
  is_stopped_ = step_.is_end_of_pass = true;
  if (done_) end_step();
}

void Packer::end_step() {
  end_timer_.arm({}, [this] { std::exchange(done_, {})(std::move(step_)); });
}

void Packer::end_batch() {
  plan_.batch_ended(batch_.kind, std::exchange(batch_moved_, 0));
  moves_.clear();
  moves_read_ = groups_written_ = 0;
}

Packer::Move* Packer::find(uint32_t slot) {
  const auto found =
      std::ranges::lower_bound(moves_, slot, {}, [](const Move& move) { return move.source.slot; });
  return found != moves_.end() && found->source.slot == slot ? &*found : nullptr;
}

std::byte* Packer::content_of(const Move& move) {
  return content_.data() + static_cast<size_t>(&move - moves_.data()) * page_bytes;
}

void Packer::note_freed(uint32_t slot) {
  plan_.note_freed(slot);
  if (Move* const move = find(slot); move != nullptr && !SP_PLANTED_BUG(pack_misses_reused_slot))
    move->is_dropped = true;
}

bool Packer::is_certain(const Move& move) const {
  const StoredBlock& source = move.source;
  const Object* const object = state_.find(source.object);
  // A write that is being dropped is undecided again after a crash.
  return !move.is_dropped && object != nullptr && state_.find_set(object->set)->dropping.empty() &&
         (object->slot(source.block) == source.slot || SP_PLANTED_BUG(pack_moves_replaced_block)) &&
         (!state_.has_undecided(source.object, source.block, 1) ||
          SP_PLANTED_BUG(pack_moves_below_undecided));
}

void Packer::identify(std::vector<uint32_t> slots, std::function<void()> then) {
  slot_io_.identify(std::move(slots),
                    [this, then = std::move(then)](Result<std::vector<StoredBlock>> blocks) {
                      if (is_stopped_) return;
                      if (!blocks.ok()) return events_.failed(std::move(blocks).error());
                      blocks_ = std::move(blocks).value();
                      then();
                    });
}

void Packer::begin_batch(const PackRequest& request) {
  batch_ = plan_.next(request);
  if (batch_.kind == BatchKind::end_of_pass) {
    step_.is_end_of_pass = true;
    content_ = std::vector<std::byte>();
    buffer_ = {};
    return end_step();
  }
  std::vector<uint32_t> slots;
  for (const auto& group : batch_.groups) slots.insert(slots.end(), group.begin(), group.end());
  if (slots.empty()) {
    end_batch();
    return end_step();
  }
  std::ranges::sort(slots);
  for (const uint32_t slot : slots) moves_.push_back({{slot}});
  content_.resize(std::max(content_.size(), slots.size() * page_bytes));
  if (batch_.kind == BatchKind::pack) return end_step();
  identify(std::move(slots), [this] {
    keep_cells_to_vacate(blocks_);
    end_step();
  });
}

void Packer::keep_cells_to_vacate(std::span<const StoredBlock> blocks) {
  for (const auto& cell : batch_.groups) {
    const std::span found(std::ranges::lower_bound(blocks, cell.front(), {}, &StoredBlock::slot),
                          std::ranges::upper_bound(blocks, cell.back(), {}, &StoredBlock::slot));
    if (found.size() == cell.size() && plan_.may_vacate(found)) continue;
    for (const uint32_t slot : cell) find(slot)->is_dropped = true;
  }
}

void Packer::read_slice(uint32_t blocks_max) {
  std::vector<uint32_t> slots;
  for (; moves_read_ < moves_.size() && slots.size() < blocks_max; moves_read_++)
    if (!moves_[moves_read_].is_dropped) slots.push_back(moves_[moves_read_].source.slot);
  identify(std::move(slots), [this] {
    if (blocks_.empty()) return end_step();
    buffer_ = Buffer::allocate(blocks_.size() * page_bytes);
    slot_io_.verify(blocks_, buffer_.data(), background_gap_slots, [this] { take_slice(); });
  });
}

void Packer::take_slice() {
  if (is_stopped_) return;
  for (size_t i = 0; i < blocks_.size(); i++) {
    Move& move = *find(blocks_[i].slot);
    if (move.is_dropped) continue;
    move.source = blocks_[i];
    std::memcpy(content_of(move), buffer_.data() + i * page_bytes, page_bytes);
    if (move.source.is_intact) continue;
    if (SP_PLANTED_BUG(pack_moves_damage)) {
      move.source.crc = crc64({content_of(move), page_bytes});
      continue;
    }
    move.is_dropped = true;
    plan_.note_damage(move.source.slot);
    step_.damaged.push_back(move.source);
  }
  end_step();
}

void Packer::write_slice(uint32_t blocks_max) {
  written_.clear();
  while (groups_written_ < batch_.groups.size() && written_.size() < blocks_max) {
    for (const uint32_t slot : batch_.groups[groups_written_++])
      if (Move* const move = find(slot); is_certain(*move)) written_.push_back(move);
    const auto count = static_cast<uint32_t>(written_.size() - targets_.size());
    if (count > 0 && !plan_.take_targets(batch_.kind, count, targets_))
      written_.resize(targets_.size());
  }
  if (written_.empty()) return end_step();
  buffer_ = Buffer::allocate(written_.size() * page_bytes);
  blocks_.clear();
  for (size_t i = 0; i < written_.size(); i++) {
    std::memcpy(buffer_.data() + i * page_bytes, content_of(*written_[i]), page_bytes);
    blocks_.emplace_back(written_[i]->source).slot = targets_[i];
  }
  step_.blocks_written = static_cast<uint32_t>(written_.size());
  slot_io_.write(targets_, buffer_.data(), [this](Status status) {
    if (is_stopped_) return;
    if (!status.ok()) return events_.failed(std::move(status).error().with("moving blocks"));
    read_back();
  });
}

// Cold data is at no risk from a drive that loses writes, and packing must not change that.
void Packer::read_back() {
  std::ranges::fill(buffer_.mutable_bytes(), std::byte{});
  slot_io_.verify(blocks_, buffer_.data(), client_gap_slots, [this] {
    if (is_stopped_) return;
    for (size_t i = 0; i < blocks_.size(); i++)
      if (!blocks_[i].is_intact && !SP_PLANTED_BUG(pack_believes_write))
        written_[i]->is_dropped = true;
    await_round();
  });
}

void Packer::await_round() {
  wants_round_ = true;
  events_.wants_round();
}

void Packer::log_moves(RoundBuilder& round, uint32_t pages_limit, bool is_removing) {
  for (; logged_ < targets_.size() && round.pages_with(1, move_record_bytes) <= pages_limit;
       logged_++) {
    Move& move = *written_[logged_];
    if (is_removing || !is_certain(move)) continue;
    const StoredBlock& block = blocks_[logged_];
    const SetId set =
        SP_PLANTED_BUG(pack_misses_split) ? block.set : state_.find(block.object)->set;
    state_.table().claim(block.slot,
                         make_descriptor(block.object, set, block.block, block.version, block.crc));
    const ObjectBody head{block.version.packed(), set.packed(), block.object.volume,
                          block.object.index, 1};
    const RecoveredEntry entry{block.version.packed(), block.crc, block.slot, block.block, 0};
    move.lsn =
        round.append(RecordKind::repair, flag_moved, {struct_bytes(head), struct_bytes(entry)});
  }
  is_in_round_ = true;
  round.write_anyway();
}

void Packer::round_durable() {
  if (!std::exchange(is_in_round_, false)) return;
  for (; applied_ < logged_; applied_++) {
    const StoredBlock& block = blocks_[applied_];
    const uint64_t lsn = written_[applied_]->lsn;
    if (lsn == 0) {
      SP_PROBE(store_move_given_up);
      state_.table().release(block.slot);
      continue;
    }
    if (batch_.kind == BatchKind::pack) SP_PROBE(store_block_packed);
    if (batch_.kind == BatchKind::vacate) SP_PROBE(store_cell_vacated);
    state_.move_block(*state_.find(block.object), block.block, block.slot, block.version, lsn);
    batch_moved_++;
    blocks_moved_++;
  }
  if (applied_ < targets_.size()) return;
  targets_.clear();
  logged_ = applied_ = 0;
  wants_round_ = false;
  end_step();
}

}  // namespace sp::store
