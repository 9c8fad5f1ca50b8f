#include "access/vhost/ring.h"

#include <algorithm>
#include <bit>

#include "platform/base/planted.h"

namespace sp::vhost {

Ring::Ring(GuestMemory& memory, const RingLayout& layout, bool has_event_index, std::byte* marks)
    : memory_(memory), layout_(layout), has_event_index_(has_event_index), marks_(marks) {
  memory_changed();
  if (fault_ == nullptr) recover();
}

bool Ring::fail(const char* why) {
  if (fault_ == nullptr) fault_ = why;
  left_.clear();
  return false;
}

void Ring::memory_changed() {
  available_ = used_ = nullptr;
  if (!std::has_single_bit(layout_.entries) || layout_.entries > ring_entries_max) {
    fail("the size of the ring is not a power of two up to 1024");
    return;
  }
  std::byte* const available = memory_.find(layout_.available, layout_.used_event_at() + 2);
  std::byte* const used = memory_.find(layout_.used, layout_.available_event_at() + 2);
  if (available == nullptr || used == nullptr || reinterpret_cast<uintptr_t>(available) % 2 != 0 ||
      reinterpret_cast<uintptr_t>(used) % 4 != 0) {
    fail("the ring is outside of the memory, or is not aligned");
    return;
  }
  available_ = available;
  used_ = used;
}

void Ring::store_mark(std::byte* at, uint64_t value) {
  store_shared(at, value);
  memory_.accessed();
}

template <class T>
void Ring::store_used(size_t at, T value) {
  store_shared(used_ + at, value);
  memory_.log_written(layout_.used + at, sizeof value);
}

void Ring::recover() {
  next_used_ = load_shared<uint16_t>(used_ + RingLayout::index_at);
  // The predecessor may have ended after it showed answers, and before it cleared their marks.
  const auto shown = static_cast<uint16_t>(next_used_ - load_shared<uint64_t>(marks_));
  for (uint32_t back = 1; back <= std::min<uint64_t>(shown, layout_.entries); ++back) {
    const auto index = static_cast<uint16_t>(next_used_ - back);
    const auto head = load_shared<uint32_t>(used_ + layout_.used_at(index));
    if (head < layout_.entries) store_mark(mark_of(head), 0);
  }
  store_mark(marks_, next_used_);

  std::vector<std::pair<uint64_t, uint16_t>> marked;
  for (uint32_t head = 0; head < layout_.entries; ++head) {
    if (const auto order = load_shared<uint64_t>(mark_of(head)); order != 0)
      marked.emplace_back(order, head);
  }
  std::sort(marked.begin(), marked.end());
  for (const auto& [order, head] : marked) {
    left_.push_back(head);
    last_order_ = order;
  }
  next_available_ = static_cast<uint16_t>(next_used_ + marked.size());
  // It may also have ended between a store to the used ring and the entry in the dirty log.
  memory_.log_written(layout_.used, layout_.available_event_at() + 2);
}

bool Ring::has_requests() const {
  if (fault_ != nullptr) return false;
  if (!left_.empty()) return true;
  return enabled_ && load_shared<uint16_t>(available_ + RingLayout::index_at) != next_available_;
}

bool Ring::take(Chain& chain) {
  if (fault_ != nullptr) return false;
  if (!left_.empty()) {
    chain.head = left_.front();
    left_.pop_front();
    if (!read_chain(chain)) return false;
    open_.set(chain.head);
    return true;
  }
  const auto index = load_shared<uint16_t>(available_ + RingLayout::index_at);
  if (!enabled_ || index == next_available_) return false;
  if (static_cast<uint16_t>(index - next_available_) > layout_.entries)
    return fail("more requests are available than the ring has entries");
  const std::byte* const entry = available_ + layout_.available_at(next_available_);
  chain.head = load_shared<uint16_t>(entry);
  memory_.accessed();
  if (chain.head >= layout_.entries) return fail("a request starts outside of the ring");
  if (open_[chain.head]) return fail("a request is available again before its answer");
  if (!read_chain(chain)) return false;
  if (SP_PLANTED_BUG(vhost_ring_read_twice)) chain.head = load_shared<uint16_t>(entry);
  store_mark(mark_of(chain.head), ++last_order_);
  open_.set(chain.head);
  ++next_available_;
  return true;
}

bool Ring::read_chain(Chain& chain) {
  chain.readable.clear();
  chain.writable.clear();
  uint64_t table = layout_.descriptors, table_entries = layout_.entries;
  uint64_t index = chain.head;
  bool is_indirect = false;
  for (uint32_t count = 0; count <= ring_entries_max; ++count) {
    Descriptor descriptor;
    if (index >= table_entries || !memory_.read(table + index * sizeof descriptor,
                                                std::as_writable_bytes(std::span(&descriptor, 1))))
      return fail("a descriptor is outside of its table or of the memory");
    if ((descriptor.flags & Descriptor::indirect) != 0) {
      if (std::exchange(is_indirect, true)) return fail("an indirect table names another one");
      table = descriptor.address;
      table_entries = descriptor.size / sizeof descriptor;
      index = 0;
      continue;
    }
    const bool writable = (descriptor.flags & Descriptor::writable) != 0;
    if (!writable && chain.writable.size_bytes() > 0)
      return fail("a readable buffer follows a writable one");
    (writable ? chain.writable : chain.readable).add(descriptor.address, descriptor.size);
    if ((descriptor.flags & Descriptor::has_next) == 0)
      return chain.writable.size_bytes() > 0 || fail("a request has no buffer for its status");
    index = descriptor.next;
  }
  return fail("a chain of descriptors has no end");
}

void Ring::clear_marks() {
  for (const UsedEntry& entry : answers_) store_mark(mark_of(entry.head), 0);
}

bool Ring::publish() {
  for (const UsedEntry& entry : answers_) open_.reset(entry.head);
  if (used_ == nullptr) answers_.clear();
  if (answers_.empty()) return false;

  const uint16_t before = next_used_;
  for (const UsedEntry& entry : answers_) {
    const size_t at = layout_.used_at(next_used_++);
    store_used(at, entry.head);
    store_used(at + offsetof(UsedEntry, written_bytes), entry.written_bytes);
  }
  if (SP_PLANTED_BUG(vhost_marks_cleared_first)) clear_marks();
  store_used(RingLayout::index_at, next_used_);
  clear_marks();
  store_mark(marks_, next_used_);
  answers_.clear();

  full_barrier();
  if (has_event_index_) {
    const auto event = load_shared<uint16_t>(available_ + layout_.used_event_at());
    return has_passed(event, before, next_used_);
  }
  const auto flags = load_shared<uint16_t>(available_ + RingLayout::flags_at);
  return (flags & RingLayout::no_notification) == 0;
}

void Ring::want_kicks(bool wanted) {
  if (fault_ != nullptr) return;
  if (!has_event_index_)
    store_used<uint16_t>(RingLayout::flags_at, wanted ? 0 : RingLayout::no_notification);
  else if (wanted)  // otherwise the event stays behind, which has the same effect as the flag
    store_used(layout_.available_event_at(), next_available_);
  if (wanted) full_barrier();
}

}  // namespace sp::vhost
