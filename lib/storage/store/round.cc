#include "storage/store/round.h"

#include <algorithm>
#include <cstring>

#include "storage/store/record_views.h"

namespace sp::store {

namespace {

constexpr size_t joined_bytes_max = 1 << 20;  // a write takes further pieces up to here

bool aligned(const std::byte* at) {
  return reinterpret_cast<uintptr_t>(at) % Buffer::alignment == 0;
}

}  // namespace

RoundBuilder::RoundBuilder(uint32_t pages_max, uint64_t data_offset)
    : pages_max_(pages_max),
      data_offset_(data_offset),
      memory_(Buffer::zeroed(size_t{pages_max} * page_bytes)) {}

void RoundBuilder::begin(uint64_t first_lsn) {
  first_lsn_ = first_lsn;
  used_.clear();
  if (settled_ > 0) used_.push_back(settled_);
  to_be_written_ = false;
  may_be_capped_ = true;
  pieces_.clear();
  log_pieces_.clear();
}

void RoundBuilder::reopen(Bytes records) {
  SP_ASSERT_OP(records.size(), <=, cap_records_max);
  std::copy(records.begin(), records.end(), memory_.data() + sizeof(LogPageHeader));
  settled_ = static_cast<uint32_t>(records.size());
}

void RoundBuilder::keep_open() { settled_ = used_[0]; }

void RoundBuilder::close() { settled_ = 0; }

uint32_t RoundBuilder::pages_with(size_t count, size_t bytes) const {
  if (count == 0) return pages();
  const size_t per_page = log_payload_bytes / bytes;
  SP_ASSERT_OP(per_page, >, 0u);
  size_t left = count;
  if (!used_.empty()) left -= std::min(left, (log_payload_bytes - used_.back()) / bytes);
  return pages() + static_cast<uint32_t>((left + per_page - 1) / per_page);
}

uint64_t RoundBuilder::append(RecordKind kind, uint8_t flags, std::initializer_list<Bytes> parts) {
  const size_t size = record_bytes(parts);
  SP_ASSERT_OP(size, <=, log_payload_bytes);
  if (used_.empty() || used_.back() + size > log_payload_bytes) add_page();
  const size_t at = size_t{pages() - 1} * page_bytes + sizeof(LogPageHeader) + used_.back();
  encode_record(memory_.mutable_bytes().subspan(at, size), kind, flags, parts);
  used_.back() += static_cast<uint32_t>(size);
  to_be_written_ = true;
  may_be_capped_ = may_be_capped_ && may_be_capped(kind, flags);
  return first_lsn_ + pages() - 1;
}

void RoundBuilder::write_anyway() {
  if (used_.empty()) add_page();
  to_be_written_ = true;
  may_be_capped_ = false;
}

void RoundBuilder::spill() {
  add_page();
  may_be_capped_ = false;
}

void RoundBuilder::add_page() {
  SP_ASSERT_OP(pages(), <, pages_max_);
  used_.push_back(0);
}

void RoundBuilder::add_data(uint32_t slot, const std::byte* from, size_t index) {
  if (index > 0) {
    DataPiece& last = pieces_.back();
    if (last.slot + last.count == slot && last.from + size_t{last.count} * page_bytes == from) {
      last.count++;
      return;
    }
  }
  pieces_.push_back({slot, 1, from});
}

bool RoundBuilder::fits_cap() const {
  return may_be_capped_ && pages() == 1 && used_[0] <= cap_records_max;
}

Bytes RoundBuilder::cap(const disk::Superblock& superblock, LogPageHeader header, uint64_t nonce) {
  header.lsn = first_lsn_;
  header.round_pages = 1;
  header.record_bytes = static_cast<uint16_t>(used_[0]);
  header.settled = static_cast<uint16_t>(settled_);
  seal_cap(memory_.mutable_bytes().first(page_bytes), superblock, header, nonce);
  return page_bytes_at(0, 1);
}

void RoundBuilder::seal(const disk::Superblock& superblock, LogPageHeader header) {
  header.round_first = first_lsn_;
  header.round_pages = pages();
  for (uint32_t i = 0; i < pages(); i++) {
    header.lsn = first_lsn_ + i;
    header.record_bytes = static_cast<uint16_t>(used_[i]);
    header.settled = static_cast<uint16_t>(i == 0 ? settled_ : 0);
    seal_log_page(memory_.mutable_bytes().subspan(size_t{i} * page_bytes, page_bytes), superblock,
                  header);
  }
}

Bytes RoundBuilder::page_bytes_at(uint32_t index, uint32_t count) const {
  return memory_.bytes().subspan(size_t{index} * page_bytes, size_t{count} * page_bytes);
}

void RoundBuilder::add_pages(uint64_t offset, Bytes pages) {
  log_pieces_.emplace_back(offset, pages);
}

void RoundBuilder::gather(uint64_t offset, Bytes bytes) {
  const bool joins = !writes_.empty() && offset == gathered_end_ &&
                     writes_.back().piece_count < io::gather_pieces_max &&
                     offset + bytes.size() - writes_.back().offset <= joined_bytes_max;
  if (!joins) writes_.push_back({offset, static_cast<uint32_t>(gathered_.size()), 0});
  writes_.back().piece_count++;
  gathered_.push_back(bytes);
  gathered_end_ = offset + bytes.size();
}

const std::vector<RoundBuilder::DeviceWrite>& RoundBuilder::join_writes(
    std::vector<Buffer>& staging) {
  writes_.clear();
  gathered_.clear();
  for (const DataPiece& piece : pieces_) {
    Bytes bytes{piece.from, size_t{piece.count} * page_bytes};
    if (!aligned(piece.from)) bytes = staging.emplace_back(Buffer::copy_of(bytes)).bytes();
    gather(data_offset_ + uint64_t{piece.slot} * page_bytes, bytes);
  }
  for (const auto& [offset, pages] : log_pieces_) gather(offset, pages);
  return writes_;
}

}  // namespace sp::store
