#include "backup/stores/part_writer.h"

#include <deque>

#include "backup/stream/stream_format.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/io/waits.h"

namespace sp::stores {

namespace {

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
        moved_(std::move(moved)),
        packer_(options.frame_bytes, options.threads) {}

  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    Status status = std::exchange(has_begun_, true) ? add_record(head, body) : add_head(head);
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

  Status add_head(Bytes bytes) {
    replicate::Decoder decoder;
    for (Bytes rest = bytes; !rest.empty();) {
      const size_t size = decoder.wanted();
      SP_CHECK(decoder.take(rest.first(size)));
      rest = rest.subspan(size);
    }
    const replicate::Head& head = decoder.head();
    snapshot_ = {head.snapshot,   head.name, head.base,      head.template_name,
                 head.size_bytes, head.tags, snapshot_.parts};
    name_ = {.base = head.base,
             .start = head.start,
             .after = snapshot_.parts.empty() ? 0 : snapshot_.parts.back().link(),
             .attempt = static_cast<uint32_t>(host_.random.number()),
             .end = head.start};
    begin_part();
    return packer_.add_head(bytes);
  }

  void begin_part() {
    packer_.begin(part_label(snapshot_.identity, name_), name_.end);
    is_open_ = true;
    packer_.content.reserve(options_.part_bytes + options_.part_bytes / 2);
  }

  // The end record comes in one piece with its payload.
  Status add_record(Bytes head, Bytes body) {
    if (!is_open_) begin_part();
    const auto header = load<replicate::RecordHeader>(head);
    const bool is_end = header.type == replicate::RecordType::end;
    if (!is_end) name_.end = header.offset + header.size;
    moved_(name_.end);
    return packer_.add(header, is_end ? head.subspan(sizeof header) : body);
  }

  Task<Status> after_record(Status status) {
    SP_AWAIT_DONE(io::next_turn(host_.reactor));
    SP_CO_CHECK(status);
    if (packer_.content.size() >= options_.part_bytes ||
        packer_.raw_bytes() >= options_.part_bytes * compression_ratio_max ||
        packer_.index.extents.size() == part_extents_max)
      SP_AWAIT_CHECK(upload_part());
    co_return {};
  }

  Task<Status> after_stream() {
    SP_AWAIT_DONE(io::next_turn(host_.reactor));
    if (is_open_) SP_AWAIT_CHECK(upload_part());
    if (SP_PLANTED_BUG(stores_writes_point_before_data)) co_return {};
    for (Task<Status>& put : puts_) SP_AWAIT_CHECK(std::move(put));
    co_return {};
  }

  Task<Status> upload_part() {
    SP_CO_CHECK(packer_.end_frame());
    std::string& part = packer_.content;
    part += encode_part_index(packer_.index, part_label(snapshot_.identity, name_));
    if (puts_.size() == puts_at_once) {
      SP_AWAIT_CHECK(std::move(puts_.front()));
      puts_.pop_front();
    }
    name_.size_bytes = part.size();
    name_.crc = crc64(as_bytes(part));
    snapshot_.parts.push_back(name_);
    puts_.push_back(store_.put(folder_ + name_.to_text(), std::exchange(part, {})));
    ++name_.number;
    is_open_ = false;
    co_return {};
  }

  io::Host& host_;
  ObjectStore& store_;
  std::string folder_;
  PartOptions options_;
  StoredSnapshot& snapshot_;
  std::function<void(uint64_t)> moved_;
  PartPacker packer_;
  bool has_begun_ = false;
  bool is_open_ = false;  // the packer has a part that is not uploaded yet
  PartName name_;         // of that part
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
