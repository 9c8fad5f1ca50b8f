// What holds for a volume between any two events, whatever the servers answer.
#include <algorithm>

#include "access/client/volume_impl.h"
#include "platform/base/assert.h"

namespace sp::client {

void VolumeImpl::check_counts() const {
  if (closed_) return;
  SP_ASSERT_OP(oldest_open_ + answered_.size(), ==, next_number_);
  SP_ASSERT(answered_.empty() || !answered_.front());
  SP_ASSERT_OP(started_ + waiting_.size() + again_.size() + room_.size(), <=, pieces_.size());
  SP_ASSERT_OP(room_.size(), <=, counters_.without_room);
}

void VolumeImpl::check_invariants() const {
  check_counts();
  if (closed_ || host_.buggify == nullptr) return;
  // Only in the simulator, because it takes time for each piece.
  check_states();
  check_writes();
}

void VolumeImpl::check_states() const {
  const auto count_of = [this](PieceState state) {
    const auto is_in_state = [state](const auto& entry) { return entry.second.state == state; };
    return static_cast<size_t>(std::ranges::count_if(pieces_, is_in_state));
  };
  SP_ASSERT_OP(count_of(PieceState::resting) + count_of(PieceState::sent), ==, started_);
  SP_ASSERT_OP(count_of(PieceState::waiting), ==, waiting_.size() + again_.size());
  SP_ASSERT_OP(count_of(PieceState::roomless), ==, room_.size());
  for (const auto* const queue : {&waiting_, &again_})
    for (const uint64_t id : *queue) SP_ASSERT(pieces_.at(id).state == PieceState::waiting);
}

// Each open number has its piece, oldest_of() finds the lowest one, and writes that may be on their
// way share no block.
void VolumeImpl::check_writes() const {
  std::vector<std::pair<uint64_t, uint64_t>> ranges;  // first block, and end
  std::ptrdiff_t numbered = 0;
  uint64_t number_before = 0;
  for (const auto& [id, piece] : pieces_) {
    if (!changes(piece.operation->kind) || piece.state == PieceState::held) {
      SP_ASSERT_OP(piece.number, ==, 0U);
      continue;
    }
    const uint64_t first =
        uint64_t{piece.object.index} * limits::blocks_per_object + piece.first_block;
    ranges.emplace_back(first, first + piece.block_count);
    if (piece.number == 0) continue;
    ++numbered;
    SP_ASSERT(is_open_number(piece.number));
    if (renumbered_.contains(piece.number)) continue;
    SP_ASSERT_OP(piece.number, >, number_before);
    number_before = piece.number;
  }
  SP_ASSERT_OP(std::ranges::count(answered_, false), ==, numbered);
  std::ranges::sort(ranges);
  for (size_t i = 1; i < ranges.size(); ++i)
    SP_ASSERT_OP(ranges[i - 1].second, <=, ranges[i].first);
}

bool VolumeImpl::is_open_number(uint64_t number) const {
  return number >= oldest_open_ && number < next_number_ && !answered_[number - oldest_open_];
}

}  // namespace sp::client
