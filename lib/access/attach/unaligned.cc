#include "access/attach/unaligned.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "platform/base/limits.h"
#include "platform/base/planted.h"

namespace sp::attach {

namespace {

constexpr uint64_t block = limits::block_bytes;
uint64_t round_down(uint64_t value) { return value / block * block; }
uint64_t round_up(uint64_t value) { return (value + block - 1) / block * block; }

template <class T>
T& take_spare(std::vector<std::unique_ptr<T>>& all, std::vector<T*>& spare) {
  if (spare.empty()) return *all.emplace_back(std::make_unique<T>());
  T& taken = *spare.back();
  spare.pop_back();
  return taken;
}

}  // namespace

struct Unaligned::Operation {
  Kind kind = Kind::read;
  uint64_t offset = 0, end = 0;
  std::byte* into = nullptr;
  const std::byte* from = nullptr;
  Buffer* into_buffer = nullptr;  // in place of `into`
  Buffer from_buffer;             // owns `from`
  uint32_t parts = 0;             // that have not ended
  Status status;
  Done done;
};

// Either whole blocks of one operation, or parts of one block, of any number of operations.
struct Unaligned::Change {
  uint64_t begin = 0, end = 0;
  std::vector<Operation*> operations;  // in order of arrival
  bool is_partial = false;
  bool is_ordered = false;  // it is partial, or has waited: no change of its blocks may pass it
  bool takes_more = false;  // it is partial, and has not begun to write
  size_t at = 0;            // index in active_
  Buffer content;
  BlockParts parts;

  bool conflicts_with(const Change& other) const {
    return (is_ordered || other.is_ordered) && begin < other.end && other.begin < end;
  }
  bool is_stored() const {
    return std::ranges::count(operations, Kind::write_stored, &Operation::kind) > 0;
  }
  // Only parts that arrived from front to back are recognised.
  bool covers_block() const {
    uint64_t covered = begin;
    for (const Operation* const operation : operations)
      if (operation->offset <= covered) covered = std::max(covered, operation->end);
    return covered >= end;
  }
  void put_parts_into_content() {
    takes_more = false;
    parts.list.clear();
    parts.stores_zeros = is_stored();
    for (const Operation* const operation : operations) {
      const uint64_t first = std::max(operation->offset, begin);
      const uint64_t size = std::min(operation->end, end) - first;
      parts.list.push_back({static_cast<uint16_t>(first - begin), static_cast<uint16_t>(size)});
      std::byte* const inside = content.data() + (first - begin);
      if (operation->from != nullptr)
        std::memcpy(inside, operation->from + (first - operation->offset), size);
      else
        std::memset(inside, 0, size);
    }
  }
};

Unaligned::Unaligned(client::BlockDevice& device) : device_(device) {}

Unaligned::~Unaligned() = default;

Unaligned::Operation& Unaligned::make(Kind kind, uint64_t offset, uint64_t size, Done done) {
  SP_ASSERT_OP(size, >, 0u);
  Operation& operation = take_spare(operations_, spare_operations_);
  operation = {.kind = kind, .offset = offset, .end = offset + size, .done = std::move(done)};
  return operation;
}

void Unaligned::read(uint64_t offset, MutableBytes into, Done done) {
  Operation& operation = make(Kind::read, offset, into.size(), std::move(done));
  operation.into = into.data();
  split(operation);
}

void Unaligned::write(uint64_t offset, Bytes from, Done done) {
  Operation& operation = make(Kind::write, offset, from.size(), std::move(done));
  operation.from = from.data();
  split(operation);
}

void Unaligned::write_stored(uint64_t offset, Bytes from, Done done) {
  Operation& operation = make(Kind::write_stored, offset, from.size(), std::move(done));
  operation.from = from.data();
  split(operation);
}

void Unaligned::read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) {
  Operation& operation = make(Kind::read, offset, size, std::move(done));
  if (is_partial(operation)) {
    into = Buffer::allocate(size);
    operation.into = into.data();
  } else {
    operation.into_buffer = &into;
  }
  split(operation);
}

void Unaligned::write_buffer(uint64_t offset, const Buffer& from, Done done) {
  Operation& operation = make(Kind::write, offset, from.size(), std::move(done));
  operation.from = from.data();
  operation.from_buffer = from;
  split(operation);
}

void Unaligned::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  split(make(Kind::zero, offset, size, std::move(done)));
}

void Unaligned::discard(uint64_t offset, uint64_t size, Done done) {
  const uint64_t begin = round_up(offset), end = round_down(offset + size);
  // Nothing whole to discard: the flush completes in a later turn, as a discard would.
  if (begin >= end) return device_.flush(std::move(done));
  split(make(Kind::discard, begin, end - begin, std::move(done)));
}

void Unaligned::flush(Done done) { device_.flush(std::move(done)); }

bool Unaligned::is_partial(const Operation& operation) const {
  return (operation.offset % block != 0 || operation.end % block != 0) &&
         !device_.takes_any_range();
}

void Unaligned::split(Operation& operation) {
  const auto add = [&](uint64_t begin, uint64_t end, bool is_part) {
    ++operation.parts;
    if (operation.kind == Kind::read) return start_read(operation, begin, end, is_part);
    if (!is_part || !join_last_change(operation, begin)) enqueue(operation, begin, end, is_part);
  };
  if (!is_partial(operation)) return add(operation.offset, operation.end, false);
  const uint64_t first_whole = round_up(operation.offset), end_of_whole = round_down(operation.end);
  if (first_whole > end_of_whole) return add(end_of_whole, first_whole, true);  // inside one block
  if (operation.offset < first_whole) add(first_whole - block, first_whole, true);
  if (first_whole < end_of_whole) add(first_whole, end_of_whole, false);
  if (end_of_whole < operation.end) add(end_of_whole, end_of_whole + block, true);
}

void Unaligned::start_read(Operation& operation, uint64_t begin, uint64_t end, bool is_part) {
  const auto done = [this, &operation](const Status& status) { part_done(operation, status); };
  if (operation.into_buffer != nullptr)
    return device_.read_buffer(begin, end - begin, *operation.into_buffer, done);
  if (!is_part)
    return device_.read(begin, {operation.into + (begin - operation.offset), end - begin}, done);
  const Buffer content = Buffer::allocate(block);
  device_.read(
      begin, content.mutable_bytes(), [this, &operation, begin, content](const Status& status) {
        const uint64_t first = std::max(operation.offset, begin);
        if (status.ok())
          std::memcpy(operation.into + (first - operation.offset), content.data() + (first - begin),
                      std::min(operation.end, begin + block) - first);
        part_done(operation, status);
      });
}

bool Unaligned::join_last_change(Operation& operation, uint64_t offset) {
  for (const auto* list : {&waiting_, &active_}) {
    const auto last = std::find_if(list->rbegin(), list->rend(), [offset](const Change* change) {
      return change->begin <= offset && offset < change->end;
    });
    if (last == list->rend()) continue;
    if (!(*last)->takes_more || (*last)->operations.size() == BlockParts::count_max) return false;
    (*last)->operations.push_back(&operation);
    return true;
  }
  return false;
}

void Unaligned::enqueue(Operation& operation, uint64_t begin, uint64_t end, bool is_part) {
  Change& change = take_spare(changes_, spare_changes_);
  change.begin = begin;
  change.end = end;
  change.operations.assign(1, &operation);
  change.is_partial = change.is_ordered = change.takes_more = is_part;
  const auto blocks = [&change](const Change* other) { return change.conflicts_with(*other); };
  const bool waits = (is_part || ordered_count_ > 0) && (std::ranges::any_of(active_, blocks) ||
                                                         std::ranges::any_of(waiting_, blocks));
  change.is_ordered = is_part || waits;
  if (change.is_ordered) ++ordered_count_;
  waits ? waiting_.push_back(&change) : start(change);
}

void Unaligned::start(Change& change) {
  change.at = active_.size();
  active_.push_back(&change);
  if (!change.is_partial) return write_whole(change);
  change.content = Buffer::zeroed(block);
  if (change.covers_block()) return write_block(change);
  if (!device_.takes_parts() || SP_PLANTED_BUG(client_writes_block_back))
    return read_and_write(change);
  // A flush only waits for the next turn. The requests of this turn may bring more parts.
  device_.flush([this, &change](const Status&) { write_parts(change); });
}

void Unaligned::write_whole(Change& change) {
  const Operation& operation = *change.operations.front();
  const uint64_t begin = change.begin, size = change.end - begin;
  const auto done = [this, &change](const Status& status) { finish(change, status); };
  if (operation.kind == Kind::zero) return device_.write_zeroes(begin, size, done);
  if (operation.kind == Kind::discard) return device_.discard(begin, size, done);
  if (operation.from_buffer.size() == size)
    return device_.write_buffer(begin, operation.from_buffer, done);
  const Bytes from{operation.from + (begin - operation.offset), size};
  if (operation.kind == Kind::write_stored) return device_.write_stored(begin, from, done);
  device_.write(begin, from, done);
}

void Unaligned::read_and_write(Change& change) {
  device_.read(change.begin, change.content.mutable_bytes(), [this, &change](const Status& status) {
    status.ok() ? write_block(change) : finish(change, status);
  });
}

void Unaligned::write_parts(Change& change) {
  if (change.covers_block()) return write_block(change);
  change.put_parts_into_content();
  const auto done = [this, &change](const Status& status) { finish(change, status); };
  device_.write_parts(change.begin, change.content.bytes(), change.parts, done);
}

void Unaligned::write_block(Change& change) {
  change.put_parts_into_content();
  const auto done = [this, &change](const Status& status) { finish(change, status); };
  const Bytes from = change.content.bytes();
  if (change.is_stored()) return device_.write_stored(change.begin, from, done);
  device_.write(change.begin, from, done);
}

// The owner may destroy the adapter in each completion.
void Unaligned::finish(Change& change, const Status& status) {
  active_.back()->at = change.at;
  active_[change.at] = active_.back();
  active_.pop_back();
  if (change.is_ordered) --ordered_count_;
  if (!waiting_.empty()) start_waiting(change);
  change.content = {};
  spare_changes_.push_back(&change);
  if (change.operations.size() == 1) return part_done(*change.operations.front(), status);
  auto end_part = lifetime_.guard([&](Operation* operation) { part_done(*operation, status); });
  for (Operation* const operation : std::exchange(change.operations, {})) end_part(operation);
}

void Unaligned::part_done(Operation& operation, const Status& status) {
  if (!status.ok() && operation.status.ok()) operation.status = status.error();
  if (--operation.parts > 0) return;
  operation.from_buffer = {};
  Done done = std::move(operation.done);
  Status outcome = std::move(operation.status);
  spare_operations_.push_back(&operation);
  done.call_once(std::move(outcome));
}

// Only those that waited for `ended` are compared with all others: a guest can have many open.
void Unaligned::start_waiting(const Change& ended) {
  for (auto here = waiting_.begin(); here != waiting_.end();) {
    Change& candidate = **here;
    const auto blocks = [&](const Change* other) { return candidate.conflicts_with(*other); };
    if (!blocks(&ended) || std::any_of(std::reverse_iterator(here), waiting_.rend(), blocks) ||
        std::ranges::any_of(active_, blocks)) {
      ++here;
      continue;
    }
    here = waiting_.erase(here);
    start(candidate);
  }
}

}  // namespace sp::attach
