#include "access/client/survey.h"

#include <algorithm>
#include <utility>

namespace sp::client {

namespace {
constexpr uint32_t open_max = 64;
// With fewer objects of each set it is as quick to look at them.
constexpr uint32_t objects_of_set_min = 4;
}  // namespace

Survey::Survey(Inventory& inventory, uint32_t first, uint32_t end, VolumeId since)
    : inventory_(inventory), first_(first), end_(end), since_(since), some_(end - first) {}

void Survey::run(Callback<void(Status)> done) {
  done_ = std::move(done);
  next_set_ = first_ + 1;
  ask(first_);
}

void Survey::ask(uint32_t object) {
  ++open_;
  const auto list = std::make_shared<ObjectList>();
  inventory_.list(object, since_, *list, [weak = weak_from_this(), object, list](Status status) {
    if (const auto self = weak.lock()) self->take(object, std::move(status), *list);
  });
}

void Survey::take(uint32_t object, Status status, const ObjectList& list) {
  --open_;
  if (!status.ok() && status.error().code() == Code::refused) {
    all_ = true;
  } else if (!status.ok()) {
    if (!error_) error_ = std::move(status).error();
  } else {
    // With another stride the volume has moved meanwhile: its sets have other objects now.
    all_ = all_ || (stride_ == 0 ? (end_ - first_) / list.stride < objects_of_set_min
                                 : list.stride != stride_);
    stride_ = list.stride;
    for (const uint32_t found : list.objects)
      if (found >= object && found < end_) some_[found - first_] = true;
    uint64_t behind = list.next;
    if (behind > object) behind += (stride_ - (behind - object) % stride_) % stride_;
    if (list.any_behind || behind <= object) {
      for (uint64_t at = std::max<uint64_t>(behind, object); at < end_; at += stride_)
        some_[at - first_] = true;
    } else if (behind < end_ && !all_) {
      ask(static_cast<uint32_t>(behind));
    }
  }
  go_on();
}

void Survey::go_on() {
  const uint64_t sets_end = std::min<uint64_t>(end_, uint64_t{first_} + stride_);
  while (!error_ && !all_ && open_ < open_max && next_set_ < sets_end) ask(next_set_++);
  if (open_ > 0) return;
  done_.call_once(error_ ? Status(std::move(*error_)) : Status());
}

uint32_t Survey::next(uint32_t object) const {
  if (!all_)
    while (object < end_ && !some_[object - first_]) ++object;
  return object;
}

}  // namespace sp::client
