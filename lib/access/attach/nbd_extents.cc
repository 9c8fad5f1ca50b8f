#include "access/attach/nbd_extents.h"

#include <algorithm>

#include "platform/base/limits.h"

namespace sp::attach {

namespace {
constexpr uint64_t object_bytes = limits::object_bytes, block = limits::block_bytes;
}

NbdExtents::NbdExtents(client::Inventory& inventory, uint64_t offset, uint64_t size, bool one)
    : inventory_(inventory), end_(offset + size), one_(one), at_(offset) {}

void NbdExtents::run(Done done) {
  done_ = std::move(done);
  go_on();
}

bool NbdExtents::is_enough() const {
  return at_ == end_ || looked_up_ >= objects_max || extents_.size() >= (one_ ? 2 : extents_max);
}

void NbdExtents::go_on() {
  if (surveyed_) {  // what it has not found is a hole
    const uint64_t next = survey_->next(static_cast<uint32_t>(at_ / object_bytes));
    add(std::min(next * object_bytes, end_), true);
  }
  if (is_enough()) return finish();
  const uint64_t left = (end_ - 1) / object_bytes - at_ / object_bytes + 1;
  // Behind a hole there may be much more of it.
  const bool in_hole = !extents_.empty() && extents_.back().hole;
  if (!surveyed_ && in_hole && left > objects_few) return survey();
  look_up();
}

void NbdExtents::survey() {
  const auto first = static_cast<uint32_t>(at_ / object_bytes);
  const auto end = static_cast<uint32_t>((end_ + object_bytes - 1) / object_bytes);
  survey_ = std::make_shared<client::Survey>(inventory_, first, end, 0);
  survey_->run([this](Status status) {
    if (!status.ok()) return failed(std::move(status).error());
    surveyed_ = true;
    go_on();
  });
}

// More at a time from turn to turn: who asks for one extent mostly has it with the first object.
void NbdExtents::look_up() {
  const auto end = static_cast<uint32_t>((end_ + object_bytes - 1) / object_bytes);
  first_ = static_cast<uint32_t>(at_ / object_bytes);
  const uint32_t most = std::clamp<uint32_t>(looked_up_, 1, look_ups_max);
  count_ = 1;
  while (count_ < most && first_ + count_ < end &&
         (!surveyed_ || survey_->next(first_ + count_) == first_ + count_))
    ++count_;
  looked_up_ += count_;
  open_ = count_;
  for (uint32_t i = 0; i < count_; ++i)
    inventory_.look_up(first_ + i, 0, blocks_[i], [this](Status status) {
      if (!status.ok() && !error_) error_ = std::move(status).error();
      if (--open_ == 0) take_looked_up();
    });
}

void NbdExtents::take_looked_up() {
  if (error_) return failed(std::move(*error_));
  for (uint32_t i = 0; i < count_; ++i) {
    const client::BlockSet& content = blocks_[i].content;
    const uint64_t begin = uint64_t{first_ + i} * object_bytes;
    while (at_ < std::min(begin + object_bytes, end_) && extents_.size() <= extents_max) {
      size_t next = (at_ - begin) / block;
      const bool hole = !content[next];
      while (next < content.size() && content[next] != hole) ++next;
      add(std::min(begin + next * block, end_), hole);
    }
  }
  go_on();
}

void NbdExtents::add(uint64_t end, bool hole) {
  if (end <= at_) return;
  if (extents_.empty() || extents_.back().hole != hole) extents_.push_back({0, hole});
  extents_.back().size += end - at_;
  at_ = end;
}

void NbdExtents::failed(Error error) {
  if (error.code() == Code::refused || error.code() == Code::damaged) {  // nobody knows
    add(end_, false);
  } else if (extents_.empty()) {
    return done_.call_once(std::move(error));
  }
  finish();
}

void NbdExtents::finish() {
  extents_.resize(std::min(extents_.size(), one_ ? 1 : extents_max));
  done_.call_once(std::move(extents_));
}

}  // namespace sp::attach
