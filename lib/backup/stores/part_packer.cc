#include "backup/stores/part_packer.h"

#include <zstd.h>

#include "platform/base/checksum.h"

namespace sp::stores {

namespace {

// The end of a frame waits for its last job, so jobs are as small as zstd allows.
constexpr int compression_level = 1, compression_job_bytes = 512 << 10;

}  // namespace

PartPacker::PartPacker(size_t frame_bytes, int threads)
    : frame_bytes_(frame_bytes),
      zstd_(ZSTD_createCCtx(), ZSTD_freeCCtx),
      output_(ZSTD_CStreamOutSize(), '\0') {
  ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_compressionLevel, compression_level);
  // A library without threads refuses these two, and still compresses.
  ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_nbWorkers, threads);
  ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_jobSize, compression_job_bytes);
}

void PartPacker::begin(std::string label, uint64_t start) {
  frame_ = {.crc = crc64(as_bytes(label)), .end = start};
  content = std::move(label);
  index = {};
  raw_bytes_ = raw_bytes_before_frame_ = 0;
}

Status PartPacker::compress(Bytes bytes, bool ends_frame) {
  raw_bytes_ += bytes.size();
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  for (size_t left = 1; ends_frame ? left != 0 : in.pos < in.size;) {
    ZSTD_outBuffer out{output_.data(), output_.size(), 0};
    left = ZSTD_compressStream2(zstd_.get(), &out, &in, ends_frame ? ZSTD_e_end : ZSTD_e_continue);
    if (ZSTD_isError(left) != 0) return Error(Code::failed, ZSTD_getErrorName(left)).with("zstd");
    frame_.crc = crc64(as_bytes(output_).first(out.pos), frame_.crc);
    content.append(output_, 0, out.pos);
  }
  return {};
}

Status PartPacker::add_head(Bytes head) { return compress(head, false); }

Status PartPacker::add(const replicate::RecordHeader& header, Bytes payload) {
  SP_CHECK(compress(struct_bytes(header), false));
  SP_CHECK(compress(payload, false));
  if (header.type == replicate::RecordType::end) return {};
  const bool is_data = header.type == replicate::RecordType::data;
  append_extent(index.extents,
                {header.offset, header.size, is_data ? Extent::Kind::data : Extent::Kind::zeros});
  frame_.end = header.offset + header.size;
  return raw_bytes_ - raw_bytes_before_frame_ < frame_bytes_ ? Status() : end_frame();
}

Status PartPacker::end_frame() {
  if (raw_bytes_ == raw_bytes_before_frame_) return {};
  SP_CHECK(compress({}, true));
  frame_.size_bytes = content.size() - frame_.at;
  index.frames.push_back(frame_);
  frame_ = {.at = content.size(), .end = frame_.end};
  raw_bytes_before_frame_ = raw_bytes_;
  return {};
}

}  // namespace sp::stores
