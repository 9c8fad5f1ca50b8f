// PartReader: the records in one part of a stored snapshot. A part can be read without those before
// it. No record is larger than the stream format allows, whatever the part claims.
// Pure. The snapshot outlives the reader.
#pragma once
#include "backup/stores/format.h"
#include "backup/stream/stream_reader.h"

struct ZSTD_DCtx_s;

namespace sp::stores {

using Record = replicate::StreamReader::Record;

class PartReader {
 public:
  // `content` begins with the part, or else with one of its later frames.
  PartReader(const StoredSnapshot& snapshot, size_t index, std::string content,
             bool begins_part = true);
  // Data or zeros; nothing at the end of the part. Code::damaged.
  Result<std::optional<Record>> next();
  // Whether next() can go on after its error, because only the data of one record is wrong. It
  // never searches for a record, because the data of a volume can look like one.
  bool can_go_on() const { return can_go_on_; }

 private:
  Result<size_t> unpack(MutableBytes into);
  Status assume_head(uint64_t start);
  Status check_head() const;
  Result<std::optional<Record>> end_part(bool has_end_record) const;

  const StoredSnapshot& snapshot_;
  size_t index_;
  std::string content_;
  bool has_head_;
  bool can_go_on_ = false;
  size_t unpacked_to_ = 0;  // in `content_`
  std::unique_ptr<ZSTD_DCtx_s, size_t (*)(ZSTD_DCtx_s*)> zstd_;
  replicate::Decoder decoder_;
};

}  // namespace sp::stores
