#include "storage/store/read_joiner.h"

#include <cstring>

#include "platform/base/buffer.h"
#include "platform/base/limits.h"
#include "storage/store/bounds.h"

namespace sp::store {

namespace {

bool continues_read(uint64_t end, uint64_t offset) {
  return offset >= end && offset - end <= uint64_t{client_gap_slots} * limits::block_bytes;
}

}  // namespace

void ReadJoiner::read(uint64_t offset, MutableBytes into, bool has_company, io::DiskDone done) {
  const bool follows = continues_read(std::exchange(end_, offset + into.size()), offset);
  if (!follows || !has_company || has_bad_sectors_ ||
      into.size() >= size_t{adjacent_blocks_min} * limits::block_bytes)
    return disk_.read(offset, into, std::move(done));
  if (held_.empty()) reactor_.post_last(lifetime_.guard([this] { send_held(); }));
  held_.push_back({offset, into, std::move(done)});
}

void ReadJoiner::send_held() {
  constexpr uint64_t row_bytes_max = uint64_t{limits::io_blocks_max} * limits::block_bytes;
  Row row;
  for (Held& next : std::exchange(held_, {})) {
    if (!row.empty() && (!continues_read(row.back().offset + row.back().into.size(), next.offset) ||
                         next.offset + next.into.size() - row.front().offset > row_bytes_max))
      read_row(std::exchange(row, {}));
    row.push_back(std::move(next));
  }
  read_row(std::move(row));
}

void ReadJoiner::read_row(Row row) {
  const uint64_t offset = row.front().offset;
  if (row.size() == 1) return disk_.read(offset, row.front().into, std::move(row.front().done));
  const Buffer joined = Buffer::allocate(row.back().offset + row.back().into.size() - offset);
  auto ended = [this, joined, row = std::make_shared<Row>(std::move(row))](const Status& status) {
    if (!status.ok()) {
      has_bad_sectors_ = true;
      for (Held& one : *row) disk_.read(one.offset, one.into, std::move(one.done));
      return;
    }
    const auto alive = lifetime_.watch();
    for (Held& one : *row) {
      if (alive.expired()) return;
      std::memcpy(one.into.data(), joined.data() + (one.offset - row->front().offset),
                  one.into.size());
      one.done.call_once(Status{});
    }
  };
  disk_.read(offset, joined.mutable_bytes(), std::move(ended));
}

}  // namespace sp::store
