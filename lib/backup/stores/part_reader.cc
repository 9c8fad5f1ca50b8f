#include "backup/stores/part_reader.h"

#include <zstd.h>

namespace sp::stores {

using replicate::RecordType;

PartReader::PartReader(const StoredSnapshot& snapshot, size_t index, std::string content,
                       bool begins_part)
    : snapshot_(snapshot),
      index_(index),
      content_(std::move(content)),
      has_head_(begins_part && snapshot.parts[index].number == 0),
      zstd_(ZSTD_createDCtx(), ZSTD_freeDCtx) {}

// Yields fewer bytes only at the end.
Result<size_t> PartReader::unpack(MutableBytes into) {
  ZSTD_inBuffer in{content_.data(), content_.size(), unpacked_to_};
  ZSTD_outBuffer out{into.data(), into.size(), 0};
  while (out.pos < out.size) {
    const size_t code = ZSTD_decompressStream(zstd_.get(), &out, &in);
    if (ZSTD_isError(code) != 0) return Error(Code::damaged, ZSTD_getErrorName(code)).with("zstd");
    if (in.pos == in.size) break;
  }
  unpacked_to_ = in.pos;
  return out.pos;
}

// Only the first frame of an attempt has a head.
Status PartReader::assume_head(uint64_t start) {
  start = std::min(start, snapshot_.size_bytes);
  decoder_ = {};
  const auto head = replicate::Encoder().begin({.snapshot = snapshot_.identity,
                                                .size_bytes = snapshot_.size_bytes,
                                                .start = start - start % limits::block_bytes});
  for (Bytes rest = head; !rest.empty();) {
    const size_t size = decoder_.wanted();
    SP_CHECK(decoder_.take(rest.first(size)));
    rest = rest.subspan(size);
  }
  return {};
}

Status PartReader::check_head() const {
  const replicate::Head& head = decoder_.head();
  if (head.snapshot == snapshot_.identity && head.base == snapshot_.base &&
      head.size_bytes == snapshot_.size_bytes && head.start == snapshot_.parts[index_].start)
    return {};
  return Error(Code::damaged, "it belongs to another stream");
}

Result<std::optional<Record>> PartReader::end_part(bool has_end_record) const {
  uint64_t reached = decoder_.position();
  if (index_ > 0) reached = std::max(reached, snapshot_.parts[index_ - 1].end);
  const bool is_last = index_ + 1 == snapshot_.parts.size();
  if (reached != snapshot_.parts[index_].end || (is_last && !has_end_record))
    return Error(Code::damaged, "records are missing");
  return std::optional<Record>();
}

Result<std::optional<Record>> PartReader::next() {
  if (decoder_.records() == 0 && !has_head_) SP_CHECK(assume_head(snapshot_.begin_of(index_)));
  if (std::exchange(can_go_on_, false)) SP_CHECK(assume_head(decoder_.position()));
  for (bool is_at_header = decoder_.records() != 0;;) {
    Buffer piece = Buffer::allocate(decoder_.wanted());
    SP_TRY(const size_t size, unpack(piece.mutable_bytes()));
    if (size == 0 && is_at_header) return end_part(false);
    if (size < piece.size()) return Error(Code::damaged, "it ends inside a record");
    // The end record sums up all parts. Here their names prove that none is missing.
    if (is_at_header && load<replicate::RecordHeader>(piece.bytes()).type == RecordType::end)
      return end_part(true);
    const auto taken = decoder_.take(piece.bytes());
    if (!taken.ok()) {
      can_go_on_ = !is_at_header && decoder_.records() != 0;
      return Error(Code::damaged, taken.error().message());
    }
    const std::optional<replicate::Decoder::Record>& record = *taken;
    is_at_header = record.has_value();
    if (!record) continue;
    if (record->type != RecordType::head)
      return std::optional(Record{record->type, record->offset, record->size, std::move(piece)});
    SP_CHECK(check_head());
  }
}

}  // namespace sp::stores
