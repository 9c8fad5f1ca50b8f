// StreamReader: the records of a snapshot stream, one after the other, out of a ByteSource. Ask
// again after each answer. Thread rule: one reactor; callbacks run in a later turn, and may
// destroy the reader.
#pragma once
#include <memory>
#include <optional>

#include "backup/stream/byte_stream.h"
#include "backup/stream/stream_format.h"
#include "platform/base/buffer.h"
#include "platform/base/task.h"

namespace sp::replicate {

class StreamReader {
 public:
  struct Record {
    RecordType type = RecordType::head;
    uint64_t offset = 0, size = 0;
    Buffer content;  // of data
  };
  using Next = Callback<void(Result<Record>)>;
  explicit StreamReader(std::unique_ptr<ByteSource> source);

  // The first is the head, the last the end: then nothing follows in the source either.
  // Code::closed: the source ended before the stream did; Code::damaged, Code::invalid as Decoder.
  void next(Next next);
  Task<Result<Record>> next();
  const Head& head() const { return decoder_.head(); }
  const Decoder& decoder() const { return decoder_; }
  uint64_t bytes() const { return bytes_; }  // read so far

 private:
  void read();
  void have(size_t size);
  void take();
  void check_over(Record end);

  std::unique_ptr<ByteSource> source_;
  Decoder decoder_;
  Buffer piece_;  // of wanted() bytes, or more
  size_t filled_ = 0;
  uint64_t bytes_ = 0;
  Record end_;
  Next next_;
};

// Reads a stream to its end: whether it is whole.
class Verifying {
 public:
  Verifying(std::unique_ptr<ByteSource> source, Callback<void(Status)> done);
  const StreamReader& reader() const { return reader_; }

 private:
  void step();
  StreamReader reader_;
  Callback<void(Status)> done_;
};

}  // namespace sp::replicate
