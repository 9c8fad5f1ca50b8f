#include "access/attach/unaligned.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "platform/base/limits.h"

namespace sp::attach {

namespace {
constexpr uint64_t block = limits::block_bytes;
constexpr size_t spare_operations_max = 256;
uint64_t round_down(uint64_t value) { return value / block * block; }
uint64_t round_up(uint64_t value) { return (value + block - 1) / block * block; }
}  // namespace

struct Unaligned::Operation {
  Kind kind;
  uint64_t offset, size;
  std::byte* into;
  const std::byte* from;
  Buffer* into_buffer;  // in place of `into`
  Buffer from_buffer;   // owns `from`
  bool partial;         // covers a part of a block
  bool ordered;         // it is partial, or has waited: no change of its blocks may pass it
  uint32_t parts;       // under way
  size_t at;            // index in reads_ or active_
  Status status;
  Done done;

  uint64_t end() const { return offset + size; }
};

Unaligned::Unaligned(client::BlockDevice& device) : device_(device) {}

Unaligned::~Unaligned() {
  for (const auto* list : {&reads_, &active_, &waiting_})
    for (Operation* operation : *list) delete operation;
}

Unaligned::Operation* Unaligned::make(Kind kind, uint64_t offset, uint64_t size, Done done) {
  SP_ASSERT_OP(size, >, 0u);
  std::unique_ptr<Operation> operation;
  if (spare_.empty()) {
    operation = std::make_unique<Operation>();
  } else {
    operation = std::move(spare_.back());
    spare_.pop_back();
  }
  operation->kind = kind;
  operation->offset = offset;
  operation->size = size;
  operation->into = nullptr;
  operation->from = nullptr;
  operation->into_buffer = nullptr;
  operation->partial = (offset % block != 0 || size % block != 0) && !device_.takes_any_range();
  operation->ordered = operation->partial;
  operation->parts = 0;
  operation->at = none;
  operation->status = ok_status();
  operation->done = std::move(done);
  return operation.release();
}

void Unaligned::read(uint64_t offset, MutableBytes into, Done done) {
  Operation* operation = make(Kind::read, offset, into.size(), std::move(done));
  operation->into = into.data();
  put(reads_, operation);
  start(operation);
}

void Unaligned::write(uint64_t offset, Bytes from, Done done) {
  Operation* operation = make(Kind::write, offset, from.size(), std::move(done));
  operation->from = from.data();
  enqueue(operation);
}

void Unaligned::write_stored(uint64_t offset, Bytes from, Done done) {
  Operation* operation = make(Kind::write_stored, offset, from.size(), std::move(done));
  operation->from = from.data();
  enqueue(operation);
}

void Unaligned::read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) {
  Operation* operation = make(Kind::read, offset, size, std::move(done));
  if (operation->partial) {
    into = Buffer::allocate(size);
    operation->into = into.data();
  } else {
    operation->into_buffer = &into;
  }
  put(reads_, operation);
  start(operation);
}

void Unaligned::write_buffer(uint64_t offset, const Buffer& from, Done done) {
  Operation* operation = make(Kind::write, offset, from.size(), std::move(done));
  operation->from = from.data();
  operation->from_buffer = from;
  enqueue(operation);
}

void Unaligned::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  enqueue(make(Kind::zero, offset, size, std::move(done)));
}

void Unaligned::discard(uint64_t offset, uint64_t size, Done done) {
  const uint64_t begin = round_up(offset), end = round_down(offset + size);
  // Nothing whole to discard: the flush completes in a later turn, as a discard would.
  if (begin >= end) return device_.flush(std::move(done));
  enqueue(make(Kind::discard, begin, end - begin, std::move(done)));
}

void Unaligned::flush(Done done) { device_.flush(std::move(done)); }

bool Unaligned::conflicts(const Operation& a, const Operation& b) const {
  if (!a.ordered && !b.ordered) return false;
  return round_down(a.offset) < round_up(b.end()) && round_down(b.offset) < round_up(a.end());
}

void Unaligned::put(std::vector<Operation*>& list, Operation* operation) {
  operation->at = list.size();
  list.push_back(operation);
}

void Unaligned::remove(std::vector<Operation*>& list, Operation* operation) {
  Operation* last = list.back();
  list[operation->at] = last;
  last->at = operation->at;
  list.pop_back();
}

void Unaligned::enqueue(Operation* operation) {
  if (operation->ordered) ++ordered_count_;
  if (ordered_count_ > 0) {
    const auto blocks = [&](const Operation* other) { return conflicts(*operation, *other); };
    if (std::any_of(active_.begin(), active_.end(), blocks) ||
        std::any_of(waiting_.begin(), waiting_.end(), blocks)) {
      if (!std::exchange(operation->ordered, true)) ++ordered_count_;
      waiting_.push_back(operation);
      return;
    }
  }
  put(active_, operation);
  start(operation);
}

void Unaligned::start(Operation* operation) {
  const uint64_t offset = operation->offset, end = operation->end();
  const uint64_t first_whole = round_up(offset), last_whole = round_down(end);
  operation->parts = 1;  // held until all parts are started
  if (!operation->partial) {
    start_middle(operation, offset, end);
  } else if (first_whole > last_whole) {
    start_edge(operation, round_down(offset));  // inside one block
  } else {
    if (offset < first_whole) start_edge(operation, round_down(offset));
    if (first_whole < last_whole) start_middle(operation, first_whole, last_whole);
    if (last_whole < end) start_edge(operation, last_whole);
  }
  part_done(operation, ok_status());
}

void Unaligned::start_middle(Operation* operation, uint64_t begin, uint64_t end) {
  ++operation->parts;
  const uint64_t skip = begin - operation->offset, size = end - begin;
  const auto done = [this, operation](Status status) { part_done(operation, std::move(status)); };
  if (operation->into_buffer != nullptr)
    return device_.read_buffer(begin, size, *operation->into_buffer, done);
  if (operation->from_buffer.size() == size)
    return device_.write_buffer(begin, operation->from_buffer, done);
  switch (operation->kind) {
    case Kind::read: return device_.read(begin, {operation->into + skip, size}, done);
    case Kind::write: return device_.write(begin, {operation->from + skip, size}, done);
    case Kind::write_stored:
      return device_.write_stored(begin, {operation->from + skip, size}, done);
    case Kind::zero: return device_.write_zeroes(begin, size, done);
    case Kind::discard: return device_.discard(begin, size, done);
  }
}

void Unaligned::start_edge(Operation* operation, uint64_t block_offset) {
  ++operation->parts;
  const Buffer buffer = Buffer::allocate(block);
  device_.read(block_offset, buffer.mutable_bytes(),
               [this, operation, block_offset, buffer](Status status) {
                 if (!status.ok()) return part_done(operation, std::move(status));
                 change_edge(operation, block_offset, buffer);
               });
}

void Unaligned::change_edge(Operation* operation, uint64_t block_offset, const Buffer& buffer) {
  const uint64_t begin = std::max(operation->offset, block_offset);
  const uint64_t end = std::min(operation->end(), block_offset + block);
  std::byte* inside = buffer.data() + (begin - block_offset);
  const uint64_t skip = begin - operation->offset, size = end - begin;
  if (operation->kind == Kind::read) {
    std::memcpy(operation->into + skip, inside, size);
    return part_done(operation, ok_status());
  }
  if (operation->from != nullptr)
    std::memcpy(inside, operation->from + skip, size);
  else
    std::memset(inside, 0, size);
  auto done = [this, operation, buffer](Status status) { part_done(operation, std::move(status)); };
  if (operation->kind == Kind::write_stored)
    return device_.write_stored(block_offset, buffer.bytes(), std::move(done));
  device_.write(block_offset, buffer.bytes(), std::move(done));
}

void Unaligned::part_done(Operation* operation, Status status) {
  if (!status.ok() && operation->status.ok()) operation->status = std::move(status);
  if (--operation->parts == 0) finish(operation);
}

void Unaligned::finish(Operation* operation) {
  if (operation->kind == Kind::read) {
    remove(reads_, operation);
  } else {
    remove(active_, operation);
    if (operation->ordered) --ordered_count_;
    if (!waiting_.empty()) start_waiting(*operation);
  }
  operation->from_buffer = {};
  Done done = std::move(operation->done);
  Status status = std::move(operation->status);
  if (spare_.size() < spare_operations_max)
    spare_.emplace_back(operation);
  else
    delete operation;
  done.call_once(std::move(status));  // last: the owner may destroy the adapter in it
}

// Only those that waited for `ended` are compared with all others: a guest can have many open.
void Unaligned::start_waiting(const Operation& ended) {
  std::vector<Operation*> ready;
  for (size_t i = 0; i < waiting_.size();) {
    Operation* candidate = waiting_[i];
    const auto blocks = [&](const Operation* other) { return conflicts(*candidate, *other); };
    const auto here = waiting_.begin() + static_cast<std::ptrdiff_t>(i);
    if (!blocks(&ended) || std::any_of(std::reverse_iterator(here), waiting_.rend(), blocks) ||
        std::any_of(active_.begin(), active_.end(), blocks)) {
      ++i;
      continue;
    }
    waiting_.erase(here);
    put(active_, candidate);
    ready.push_back(candidate);
  }
  for (Operation* operation : ready) start(operation);
}

}  // namespace sp::attach
