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
  PartReader(const StoredSnapshot& snapshot, size_t index, std::string content);
  // Data or zeros; nothing at the end of the part. Code::damaged.
  Result<std::optional<Record>> next();

 private:
  Result<size_t> unpack(MutableBytes into);
  Status assume_head();
  Status check_head() const;
  Result<std::optional<Record>> end_part(bool has_end_record) const;

  const StoredSnapshot& snapshot_;
  size_t index_;
  std::string content_;
  size_t unpacked_to_ = 0;  // in `content_`
  std::unique_ptr<ZSTD_DCtx_s, size_t (*)(ZSTD_DCtx_s*)> zstd_;
  replicate::Decoder decoder_;
};

}  // namespace sp::stores
