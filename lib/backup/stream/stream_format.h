// The format of snapshot streams, sp-stream(5): what a snapshot holds, or what of it differs from
// an earlier one, as one sequence of bytes. Pure: an Encoder makes the records, a Decoder takes
// them apart and believes nothing: every length is checked before anything is allocated by it,
// every record by its checksum, their order, and that none is missing at the end. Plain values.
#pragma once
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/limits.h"
#include "platform/base/result.h"

namespace sp::replicate {

constexpr uint32_t head_bytes_max = 64u << 10;

struct StreamStart {
  std::array<char, 8> magic;  // "SPSTREAM"
  uint32_t version;
  uint32_t reserved;
};
static_assert(sizeof(StreamStart) == 16);

enum class RecordType : uint32_t { head = 1, data = 2, zeros = 3, end = 4 };

struct RecordHeader {
  uint32_t magic;
  RecordType type;
  uint32_t payload_bytes;
  uint32_t reserved;
  uint64_t offset;    // data, zeros: in the volume; end: how many records came before
  uint64_t size;      // data, zeros: of the range; end: bytes of content in all
  uint64_t checksum;  // CRC-64 of the 32 bytes before, then of the payload
};
static_assert(sizeof(RecordHeader) == 40);

// What a stream is of. Identities: backup/stream/catalogue.h; what was received has that of its
// origin, wherever it is.
struct Head {
  std::string snapshot, name;   // identity, and the name that it had
  std::string base, base_name;  // of the snapshot that it builds on; empty: everything is here
  std::string template_name;
  uint64_t size_bytes = 0;
  uint64_t start = 0;  // what lies before was sent by an earlier stream
  int64_t created_ms = 0;
  std::map<std::string, std::string> tags;
  bool operator==(const Head&) const = default;
};

// Where a stream is to go on after it broke off: as text that needs no quotes.
struct Token {
  std::string snapshot, base;
  uint64_t offset = 0;
  bool operator==(const Token&) const = default;
  std::string text() const;
  static Result<Token> parse(std::string_view text);
};

// Makes the records of one stream; the payload of data follows its header as it is.
class Encoder {
 public:
  std::vector<std::byte> begin(const Head& head);  // StreamStart and the first record
  RecordHeader data(uint64_t offset, Bytes payload);
  RecordHeader zeros(uint64_t offset, uint64_t size);
  std::vector<std::byte> end();

 private:
  RecordHeader header(RecordType type, uint64_t offset, uint64_t size, Bytes payload);
  uint64_t records_ = 0, content_bytes_ = 0, digest_ = 0;
};

// Takes a stream in pieces of the size that it asks for, until the end.
class Decoder {
 public:
  struct Record {
    RecordType type = RecordType::head;
    uint64_t offset = 0, size = 0;
  };
  size_t wanted() const { return wanted_; }  // 0: the stream is over, and whole
  // Exactly wanted() bytes. A record when they complete one: of data they are its content. After an
  // error, Code::damaged, or Code::invalid for what is no stream, nothing more can be taken.
  Result<std::optional<Record>> take(Bytes bytes);
  const Head& head() const { return head_; }  // from the first record on
  // A break here means that everything before has come.
  uint64_t position() const { return position_; }
  uint64_t records() const { return records_; }
  uint64_t content_bytes() const { return content_bytes_; }
  uint64_t digest() const { return digest_; }

 private:
  Status take_start(Bytes bytes);
  Status check_header() const;
  Status check_place() const;
  Result<std::optional<Record>> complete(Bytes payload);
  Status take_head(Bytes payload);
  Status check_end(Bytes payload) const;
  Error damaged(const char* what) const;

  enum class Next : uint8_t { start, header, payload, nothing };
  Next next_ = Next::start;
  size_t wanted_ = sizeof(StreamStart);
  RecordHeader header_{};
  Head head_;
  uint64_t position_ = 0, records_ = 0, content_bytes_ = 0, digest_ = 0;
};

}  // namespace sp::replicate
