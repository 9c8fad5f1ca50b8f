#include "backup/stores/part_writer.h"

#include <zstd.h>

#include <deque>

#include "backup/stream/stream_format.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/io/waits.h"

namespace sp::stores {

namespace {

constexpr int compression_level = 1, compression_job_bytes = 1 << 20;
// An interruption repeats a part, so one that compresses very well must end, too.
constexpr size_t compression_ratio_max = 16;

class PartWriter final : public replicate::ByteSink {
 public:
  PartWriter(io::Host& host, ObjectStore& store, std::string folder, PartOptions options,
             StoredSnapshot& snapshot, std::function<void(uint64_t)> moved)
      : host_(host),
        store_(store),
        folder_(std::move(folder)),
        options_(options),
        snapshot_(snapshot),
        moved_(std::move(moved)) {
    ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_compressionLevel, compression_level);
    // A library without threads refuses these two, and still compresses.
    ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_nbWorkers, options.threads);
    ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_jobSize, compression_job_bytes);
  }

  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    Status status = std::exchange(has_begun_, true) ? note_record(head) : note_head(head);
    if (status.ok()) status = compress(head, ZSTD_e_continue);
    if (status.ok()) status = compress(body, ZSTD_e_continue);
    answer(after_record(std::move(status)), std::move(done));
  }
  void write_zeros(uint64_t, Callback<void(Status)>) override { SP_UNREACHABLE(); }
  void finish(Callback<void(Status)> done) override { answer(after_stream(), std::move(done)); }

 private:
  void answer(Task<Status> task, Callback<void(Status)> done) {
    answers_.add(std::move(task), [done = std::move(done)](Status status) mutable {
      done.call_once(std::move(status));
    });
  }

  Status note_head(Bytes bytes) {
    replicate::Decoder decoder;
    while (!bytes.empty()) {
      const size_t size = decoder.wanted();
      SP_CHECK(decoder.take(bytes.first(size)));
      bytes = bytes.subspan(size);
    }
    const replicate::Head& head = decoder.head();
    snapshot_ = {head.snapshot,   head.name, head.base,      head.template_name,
                 head.size_bytes, head.tags, snapshot_.parts};
    name_ = {.base = head.base,
             .start = head.start,
             .after = snapshot_.parts.empty() ? 0 : snapshot_.parts.back().link(),
             .attempt = static_cast<uint32_t>(host_.random.number()),
             .end = head.start};
    return {};
  }

  Status note_record(Bytes bytes) {
    const auto header = load<replicate::RecordHeader>(bytes);
    if (header.type != replicate::RecordType::end) name_.end = header.offset + header.size;
    moved_(name_.end);
    return {};
  }

  Status compress(Bytes bytes, ZSTD_EndDirective directive) {
    if (raw_bytes_ == 0) part_.reserve(options_.part_bytes + options_.part_bytes / 2);
    raw_bytes_ += bytes.size();
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    for (size_t left = 1; directive == ZSTD_e_end ? left != 0 : in.pos < in.size;) {
      ZSTD_outBuffer out{output_.data(), output_.size(), 0};
      left = ZSTD_compressStream2(zstd_.get(), &out, &in, directive);
      if (ZSTD_isError(left) != 0) return Error(Code::failed, ZSTD_getErrorName(left)).with("zstd");
      name_.crc = crc64(as_bytes(output_).first(out.pos), name_.crc);
      part_.append(output_, 0, out.pos);
    }
    return {};
  }

  Task<Status> after_record(Status status) {
    SP_AWAIT_DONE(io::next_turn(host_.reactor));
    SP_CO_CHECK(status);
    if (part_.size() >= options_.part_bytes ||
        raw_bytes_ >= options_.part_bytes * compression_ratio_max)
      SP_AWAIT_CHECK(upload_part());
    co_return {};
  }

  Task<Status> after_stream() {
    SP_AWAIT_DONE(io::next_turn(host_.reactor));
    if (raw_bytes_ != 0) SP_AWAIT_CHECK(upload_part());
    if (SP_PLANTED_BUG(stores_writes_point_before_data)) co_return {};
    for (Task<Status>& put : puts_) SP_AWAIT_CHECK(std::move(put));
    co_return {};
  }

  Task<Status> upload_part() {
    SP_CO_CHECK(compress({}, ZSTD_e_end));
    if (puts_.size() == puts_at_once) {
      SP_AWAIT_CHECK(std::move(puts_.front()));
      puts_.pop_front();
    }
    name_.size_bytes = part_.size();
    snapshot_.parts.push_back(name_);
    puts_.push_back(store_.put(folder_ + name_.to_text(), std::exchange(part_, {})));
    ++name_.number;
    name_.crc = 0;
    raw_bytes_ = 0;
    co_return {};
  }

  io::Host& host_;
  ObjectStore& store_;
  std::string folder_;
  PartOptions options_;
  StoredSnapshot& snapshot_;
  std::function<void(uint64_t)> moved_;
  std::unique_ptr<ZSTD_CCtx, size_t (*)(ZSTD_CCtx*)> zstd_{ZSTD_createCCtx(), ZSTD_freeCCtx};
  std::string output_ = std::string(ZSTD_CStreamOutSize(), '\0');
  bool has_begun_ = false;
  PartName name_;  // of the part that is being filled
  std::string part_;
  size_t raw_bytes_ = 0;
  std::deque<Task<Status>> puts_;
  io::TaskGroup answers_;
};

}  // namespace

std::unique_ptr<replicate::ByteSink> make_part_writer(io::Host& host, ObjectStore& store,
                                                      std::string folder, PartOptions options,
                                                      StoredSnapshot& snapshot,
                                                      std::function<void(uint64_t)> moved) {
  return std::make_unique<PartWriter>(host, store, std::move(folder), options, snapshot,
                                      std::move(moved));
}

}  // namespace sp::stores
