#include "access/vhost/guest_disk.h"

#include <bit>
#include <cstring>

namespace sp::vhost {

namespace {

// The memory holds the three parts of the ring, a SlotHead for each slot, and the data of each.
struct SlotHead {
  Descriptor chain[3];
  RequestHeader header;
  SectorRange range;
  Answer answer = static_cast<Answer>(0xff);
  uint8_t padding[47] = {};
};
static_assert(sizeof(SlotHead) == 128);

uint64_t whole_pages(uint64_t bytes) { return (bytes + 4095) / 4096 * 4096; }

uint64_t head_address(const RingLayout& layout, uint64_t slot) {
  return whole_pages(layout.used + layout.available_event_at() + 2) + slot * sizeof(SlotHead);
}

uint64_t data_address(const GuestShape& shape, const RingLayout& layout, uint64_t slot) {
  return whole_pages(head_address(layout, shape.slots)) + slot * shape.slot_bytes;
}

}  // namespace

RingLayout GuestShape::layout() const {
  RingLayout layout{.entries = std::bit_ceil(std::max(slots, 4u))};  // no chain is longer than this
  layout.available = layout.entries * sizeof(Descriptor);
  layout.used = whole_pages(layout.available + layout.used_event_at() + 2);
  return layout;
}

uint64_t GuestShape::memory_bytes() const { return data_address(*this, layout(), slots); }

GuestDisk::GuestDisk(io::Reactor& reactor, MutableBytes memory, GuestShape shape, uint64_t features,
                     uint64_t size_bytes, Callback<void()> kick)
    : reactor_(reactor),
      memory_(memory),
      shape_(shape),
      layout_(shape.layout()),
      features_(features),
      size_bytes_(size_bytes),
      kick_(std::move(kick)),
      slots_(shape.slots) {
  for (uint32_t slot = shape.slots; slot-- > 0;) free_.push_back(static_cast<uint16_t>(slot));
}

void GuestDisk::read(uint64_t offset, MutableBytes into, Done done) {
  add({RequestType::read, offset, into.size(), into, {}, std::move(done)});
}
void GuestDisk::write(uint64_t offset, Bytes from, Done done) {
  add({RequestType::write, offset, from.size(), {}, from, std::move(done)});
}
void GuestDisk::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  add({RequestType::write_zeroes, offset, size, {}, {}, std::move(done)});
}
void GuestDisk::discard(uint64_t offset, uint64_t size, Done done) {
  add({RequestType::discard, offset, size, {}, {}, std::move(done)});
}
void GuestDisk::flush(Done done) { add({.done = std::move(done)}); }

void GuestDisk::add(Call call) {
  SP_ASSERT_OP(call.into.size() + call.from.size(), <=, shape_.slot_bytes);
  if (closed_.ok() && !free_.empty()) return submit(std::move(call));
  waiting_.push_back(std::move(call));
  if (!closed_.ok()) reactor_.post(lifetime_.guard([this] { fail_all(); }));
}

MutableBytes GuestDisk::data_memory() const {
  return memory_.subspan(data_address(shape_, layout_, 0),
                         size_t{shape_.slots} * shape_.slot_bytes);
}

std::byte* GuestDisk::pages_of(const Call& call, uint16_t slot) const {
  const std::byte* const given = call.into.empty() ? call.from.data() : call.into.data();
  const uintptr_t address =
      reinterpret_cast<uintptr_t>(given) - reinterpret_cast<uintptr_t>(memory_.data());
  return at(address < memory_.size() ? address : data_address(shape_, layout_, slot));
}

void GuestDisk::submit(Call call) {
  const uint16_t slot = free_.back();
  free_.pop_back();
  const uint64_t place = head_address(layout_, slot);
  const auto data = static_cast<uint64_t>(pages_of(call, slot) - memory_.data());
  SlotHead head;
  uint16_t count = 0;
  const auto link = [&](uint64_t address, uint64_t size, uint16_t flags) {
    const auto next = static_cast<uint16_t>(count + 1);
    head.chain[count++] = {address, static_cast<uint32_t>(size), flags, next};
  };
  head.header = {call.type, 0, call.offset / sector_bytes};
  link(place + offsetof(SlotHead, header), sizeof head.header, Descriptor::has_next);
  if (call.type == RequestType::read) {
    link(data, call.size, Descriptor::has_next | Descriptor::writable);
  } else if (call.type == RequestType::write) {
    if (at(data) != call.from.data()) std::memcpy(at(data), call.from.data(), call.size);
    link(data, call.size, Descriptor::has_next);
  } else if (call.type != RequestType::flush) {
    head.range = {call.offset / sector_bytes, static_cast<uint32_t>(call.size / sector_bytes)};
    link(place + offsetof(SlotHead, range), sizeof head.range, Descriptor::has_next);
  }
  link(place + offsetof(SlotHead, answer), 1, Descriptor::writable);
  std::memcpy(at(place), &head, sizeof head);

  const Descriptor table{place, count * uint32_t{sizeof(Descriptor)}, Descriptor::indirect};
  std::memcpy(at(layout_.descriptors + slot * sizeof table), &table, sizeof table);
  slots_[slot] = std::move(call);
  store_shared(at(layout_.available + layout_.available_at(next_available_)), slot);
  store_shared(at(layout_.available + RingLayout::index_at), ++next_available_);
  kick_later();
}

// One kick for all requests of this turn.
void GuestDisk::kick_later() {
  if (std::exchange(kick_posted_, true)) return;
  reactor_.post(lifetime_.guard([this] {
    kick_posted_ = false;
    const uint16_t before = std::exchange(kicked_at_, next_available_);
    full_barrier();
    const auto event = load_shared<uint16_t>(at(layout_.used + layout_.available_event_at()));
    const auto flags = load_shared<uint16_t>(at(layout_.used + RingLayout::flags_at));
    if ((features_ & feature::event_index) != 0 ? has_passed(event, before, next_available_)
                                                : (flags & RingLayout::no_notification) == 0)
      kick_();
  }));
}

bool GuestDisk::has_answers() const {
  return closed_.ok() &&
         load_shared<uint16_t>(at(layout_.used + RingLayout::index_at)) != next_used_;
}

Status GuestDisk::interrupt() {
  while (has_answers()) {
    const auto slot = load_shared<uint32_t>(at(layout_.used + layout_.used_at(next_used_++)));
    if (slot >= slots_.size() || !slots_[slot].done)
      return Error(Code::invalid, "the back end has answered a request that is not open");
    complete(static_cast<uint16_t>(slot));
    if (has_answers()) continue;
    store_shared(at(layout_.available + layout_.used_event_at()), next_used_);
    full_barrier();
  }
  return {};
}

void GuestDisk::complete(uint16_t slot) {
  Call call = std::exchange(slots_[slot], {});
  const std::byte answer = *at(head_address(layout_, slot) + offsetof(SlotHead, answer));
  const bool ok = static_cast<Answer>(answer) == Answer::ok;
  const std::byte* const pages = pages_of(call, slot);
  if (ok && call.type == RequestType::read && pages != call.into.data())
    std::memcpy(call.into.data(), pages, call.size);
  free_.push_back(slot);
  if (!waiting_.empty()) {
    submit(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  call.done.call_once(ok ? Status() : Error(Code::io, "the back end reports an error"));
}

void GuestDisk::close(const Error& why) {
  closed_ = why;
  for (Call& call : slots_) {
    if (call.done) waiting_.push_back(std::exchange(call, {}));
  }
  reactor_.post(lifetime_.guard([this] { fail_all(); }));
}

void GuestDisk::fail_all() {
  for (Call& call : std::exchange(waiting_, {})) call.done.call_once(Error(closed_.error()));
}

}  // namespace sp::vhost
