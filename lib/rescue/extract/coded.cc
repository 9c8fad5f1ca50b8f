#include "rescue/extract/coded.h"

#include <algorithm>

#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"

namespace sp::bare {

using limits::block_bytes;

void Coded::read(const Place& place, uint16_t first, uint16_t count, MutableBytes into,
                 Callback<void(bool)> done) {
  place_ = place;
  wanted_ = {first, count};
  into_ = into;
  done_ = std::move(done);
  held_.read_column(stripe::object_of(place.stripe, place.k, place.position), place.stripe.number,
                    first, count, into, [this](bool whole) {
                      if (whole) return done_.call_once(true);
                      const auto [at, is_new] = heads_.try_emplace(place_.stripe);
                      head_ = &at->second;
                      is_new ? read_head(place_.k) : begin_rows();
                    });
}

// Block after block, each from either column.
void Coded::read_head(uint32_t column) {
  const auto block = static_cast<uint16_t>(head_->blocks.size());
  if (block > 0 && (!head_->head || block == head_->head->blocks())) return begin_rows();
  const Buffer data = Buffer::allocate(block_bytes);
  held_.read_column(stripe::head_of(place_.stripe, place_.k, column), place_.stripe.number, block,
                    1, data.mutable_bytes(), [this, column, data](bool whole) {
                      if (!whole && column == place_.k) return read_head(column + 1);
                      if (whole && head_->blocks.empty())
                        head_->head = stripe::decode_head(data.bytes());
                      head_->blocks.push_back(whole ? data : Buffer());
                      read_head(place_.k);
                    });
}

void Coded::begin_rows() {
  const auto& head = head_->head;
  if (!head || head->number != place_.stripe.number || head->members.size() != place_.k)
    return done_.call_once(false);
  const stripe::BlockSet& own = head->members[place_.position];
  for (uint32_t i = 0; i < wanted_.count; ++i)
    if (!own.test(wanted_.first + i)) return done_.call_once(false);
  row_ = stripe::row_of(own, wanted_.first);
  columns_.clear();
  next_column();
}

void Coded::next_column() {
  const auto known = std::ranges::count_if(columns_, [](const Buffer& b) { return b.size() > 0; });
  if (known == place_.k) return done_.call_once(compute());
  if (columns_.size() == place_.position) columns_.emplace_back();
  const size_t position = columns_.size();
  if (position == place_.k + map::parity_columns) return done_.call_once(false);
  columns_.push_back(Buffer::zeroed(size_t{wanted_.count} * block_bytes));
  filled_bytes_ = 0;
  runs_.clear();
  if (position >= place_.k) {
    runs_.push_back({static_cast<uint16_t>(row_), wanted_.count});
    return next_run();
  }
  const std::vector<uint16_t> blocks = stripe::numbers_of(head_->head->members[position]);
  for (size_t row = row_; row < std::min<size_t>(row_ + wanted_.count, blocks.size()); ++row) {
    if (runs_.empty() || runs_.back().first + runs_.back().count != blocks[row])
      runs_.push_back({blocks[row], 0});
    ++runs_.back().count;
  }
  std::ranges::reverse(runs_);
  next_run();
}

void Coded::next_run() {
  if (runs_.empty()) return next_column();
  const Run run = runs_.back();
  runs_.pop_back();
  const auto position = static_cast<uint32_t>(columns_.size() - 1);
  const MutableBytes into =
      columns_.back().mutable_bytes().subspan(filled_bytes_, size_t{run.count} * block_bytes);
  filled_bytes_ += into.size();
  held_.read_column(stripe::object_of(place_.stripe, place_.k, position), place_.stripe.number,
                    run.first, run.count, into, [this](bool whole) {
                      if (whole) return next_run();
                      columns_.back() = Buffer();
                      next_column();
                    });
}

bool Coded::compute() {
  std::vector<Bytes> row(place_.k + map::parity_columns);
  for (uint32_t i = 0; i < wanted_.count; ++i) {
    const size_t offset = size_t{i} * block_bytes;
    for (size_t position = 0; position < columns_.size(); ++position)
      if (columns_[position].size() > 0)
        row[position] = columns_[position].bytes().subspan(offset, block_bytes);
    const MutableBytes block = into_.subspan(offset, block_bytes);
    const size_t at = head_->head->crc_at(place_.position, row_ + i);
    const Buffer& crcs = head_->blocks[at / block_bytes];
    if (crcs.size() == 0 || !stripe::compute_block(place_.k, row, place_.position, block))
      return false;
    if (crc64(block) != load<uint64_t>(crcs.bytes().subspan(at % block_bytes)) &&
        !SP_PLANTED_BUG(bare_believes_parity))
      return false;
  }
  return true;
}

}  // namespace sp::bare
