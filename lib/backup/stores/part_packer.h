// PartPacker: compresses records into frames, and keeps the index of these. Pure; zstd may have its
// own threads.
#pragma once
#include "backup/stores/part_index.h"
#include "backup/stream/stream_format.h"

struct ZSTD_CCtx_s;

namespace sp::stores {

// Before compression. A reader of one block downloads its whole frame.
constexpr size_t frame_bytes_usual = 4U << 20;

class PartPacker {
 public:
  // `threads`: that compress; 0: the caller does.
  PartPacker(size_t frame_bytes, int threads);

  // Forgets the last part. `start`: the offset in the volume at which this one begins.
  void begin(std::string label, uint64_t start);
  Status add_head(Bytes head);
  Status add(const replicate::RecordHeader& header, Bytes payload);
  Status end_frame();
  size_t raw_bytes() const { return raw_bytes_; }

  std::string content;  // the label and the frames
  PartIndex index;

 private:
  Status compress(Bytes bytes, bool ends_frame);

  size_t frame_bytes_;
  std::unique_ptr<ZSTD_CCtx_s, size_t (*)(ZSTD_CCtx_s*)> zstd_;
  std::string output_;
  Frame frame_;  // that is being filled
  size_t raw_bytes_ = 0, raw_bytes_before_frame_ = 0;
};

}  // namespace sp::stores
