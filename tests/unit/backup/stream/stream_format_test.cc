#include "backup/stream/stream_format.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdio>
#include <fstream>

#include "platform/base/checksum.h"
#include "source_tree.h"

using namespace sp;
using namespace sp::replicate;

namespace {

constexpr uint64_t block = limits::block_bytes;

Head a_head() {
  Head head;
  head.snapshot = "6f16hecol4e6a.b.2";
  head.name = "web1@monday";
  head.base = "6f16hecol4e6a.b.1";
  head.base_name = "web1@sunday";
  head.template_name = "demo";
  head.size_bytes = 10 * block;
  head.created_ms = 1'700'000'000'000;
  head.tags = {{"job", "nightly"}, {"vm", "17"}};
  return head;
}

using Stream = std::vector<std::byte>;
void append(Stream& stream, Bytes bytes) {
  stream.insert(stream.end(), bytes.begin(), bytes.end());
}

Stream a_stream(const Head& head = a_head()) {
  Encoder encoder;
  Stream stream = encoder.begin(head);
  const Stream content(2 * block, std::byte{7});
  append(stream, struct_bytes(encoder.data(block, content)));
  append(stream, content);
  append(stream, struct_bytes(encoder.zeros(4 * block, 3 * block)));
  append(stream, encoder.end());
  return stream;
}

struct Decoded {
  std::string records;  // "data 4096+8192"
  std::optional<Error> error;
  Decoder decoder;
  size_t taken = 0;
  bool whole() const { return !error && decoder.wanted() == 0; }
};
Decoded decode(Bytes stream) {
  Decoded out;
  while (out.decoder.wanted() != 0 && out.decoder.wanted() <= stream.size() - out.taken) {
    const Bytes piece = stream.subspan(out.taken, out.decoder.wanted());
    auto record = out.decoder.take(piece);
    out.taken += piece.size();
    if (!record.ok()) {
      out.error = std::move(record).error();
      break;
    }
    if (!*record) continue;
    constexpr const char* names[] = {"", "head", "data", "zeros", "end"};
    out.records += std::string(out.records.empty() ? "" : ", ") +
                   names[static_cast<size_t>((*record)->type)] + " " +
                   std::to_string((*record)->offset) + "+" + std::to_string((*record)->size);
  }
  return out;
}

// A stream with a record that an honest encoder would not make: its checksum is right.
Stream with_record(RecordHeader header, Bytes payload) {
  Encoder encoder;
  Stream stream = encoder.begin(a_head());
  const size_t magic_at = sizeof(StreamStart);
  header.magic = load<uint32_t>(Bytes(stream).subspan(magic_at));
  header.checksum =
      crc64(payload, crc64(struct_bytes(header).first(offsetof(RecordHeader, checksum))));
  append(stream, struct_bytes(header));
  append(stream, payload);
  return stream;
}

}  // namespace

TEST_CASE("a stream comes out as it went in") {
  const Decoded out = decode(a_stream());
  REQUIRE(out.whole());
  CHECK_EQ(out.records, "head 0+0, data 4096+8192, zeros 16384+12288, end 3+8192");
  CHECK(out.decoder.head() == a_head());
  CHECK_EQ(out.taken, a_stream().size());
  CHECK_EQ(out.decoder.content_bytes(), 2 * block);
}

TEST_CASE("a stream that goes on begins where the one before it ended") {
  Head head = a_head();
  head.start = 4 * block;
  Encoder encoder;
  Stream stream = encoder.begin(head);
  append(stream, struct_bytes(encoder.zeros(4 * block, block)));
  const Decoded out = decode(stream);
  REQUIRE_FALSE(out.error);
  CHECK_EQ(out.decoder.position(), 5 * block);
  // The same behind a head that begins later.
  head.start = 5 * block;
  CHECK(decode(with_record({0, RecordType::zeros, 0, 0, 11 * block, block, 0}, {})).error);
}

TEST_CASE("a stream that is cut anywhere is not whole, and no damage goes unseen") {
  const Stream stream = a_stream();
  for (size_t size = 0; size < stream.size(); size += size < 600 ? 1 : 997)
    CHECK_FALSE(decode(Bytes(stream).first(size)).whole());
  for (size_t at = 0; at < stream.size(); at += at < 600 ? 1 : 499) {
    CAPTURE(at);
    Stream flipped = stream;
    flipped[at] ^= std::byte{0x10};
    const Decoded out = decode(flipped);
    CHECK_FALSE(out.whole());
    if (out.error)
      CHECK((out.error->code() == Code::damaged || out.error->code() == Code::invalid));
  }
}

TEST_CASE("records that are missing, doubled or in another order are noticed") {
  const Stream stream = a_stream();
  const size_t head = sizeof(StreamStart) + sizeof(RecordHeader) +
                      load<RecordHeader>(Bytes(stream).subspan(sizeof(StreamStart))).payload_bytes;
  const size_t data = sizeof(RecordHeader) + 2 * block, zeros = sizeof(RecordHeader);
  const auto put_together = [&](std::vector<std::pair<size_t, size_t>> parts) {
    Stream made;
    for (const auto& [at, size] : parts) append(made, Bytes(stream).subspan(at, size));
    return decode(made);
  };
  const size_t end = stream.size() - head - data - zeros;
  CHECK(put_together({{0, head + data + zeros + end}}).whole());
  CHECK(put_together({{0, head + data}, {head + data + zeros, end}}).error);
  CHECK(put_together({{0, head}, {head + data, zeros + end}}).error);
  CHECK(put_together({{0, head}, {head + data, zeros}, {head, data}}).error);
  CHECK(put_together({{0, head + data}, {head, data}}).error);
  CHECK(put_together({{0, head}, {0, head}}).error);
  CHECK(put_together({{sizeof(StreamStart), head}}).error->code() == Code::invalid);
}

TEST_CASE("what a stream says of lengths and places is not believed") {
  const Stream content(2 * block, std::byte{1});
  const auto refused = [&](RecordHeader header, Bytes payload) {
    const Decoded out = decode(with_record(header, payload));
    return out.error && out.error->code() == Code::damaged;
  };
  const auto size = static_cast<uint32_t>(content.size());
  CHECK_FALSE(refused({0, RecordType::data, size, 0, 8 * block, size, 0}, content));
  CHECK(refused({0, RecordType::data, size, 0, 9 * block, size, 0}, content));
  CHECK(refused({0, RecordType::data, size, 0, 1, size, 0}, content));
  CHECK(refused({0, RecordType::data, size, 0, 0, block, 0}, content));
  CHECK(refused({0, RecordType::data, size, 7, 0, size, 0}, content));
  CHECK(refused({0, RecordType::data, UINT32_MAX, 0, 0, UINT32_MAX, 0}, content));
  CHECK(refused({0, RecordType::data, 0, 0, 0, 0, 0}, {}));
  CHECK(refused({0, RecordType::zeros, 0, 0, 0, 0, 0}, {}));
  CHECK(refused({0, RecordType::zeros, 0, 0, block, ~uint64_t{block} + 1, 0}, {}));
  CHECK(refused({0, RecordType::zeros, size, 0, 0, size, 0}, content));
  CHECK(refused({0, RecordType::end, 8, 0, 1, 0, 0}, Bytes(content).first(8)));
  CHECK(refused({0, static_cast<RecordType>(9), 0, 0, 0, block, 0}, {}));
}

TEST_CASE("a head without a snapshot, or with a line that means nothing, is refused") {
  Head head = a_head();
  head.snapshot.clear();
  CHECK(decode(a_stream(head)).error);
  head = a_head();
  head.size_bytes = 0;
  CHECK(decode(a_stream(head)).error);
  head = a_head();
  head.start = head.size_bytes + block;
  CHECK(decode(a_stream(head)).error);
  head = a_head();
  head.name = "two\nlines";
  CHECK(decode(a_stream(head)).error);
  head = a_head();
  head.tags = {{"", "x"}};
  CHECK(decode(a_stream(head)).error);
}

TEST_CASE("a newer version is named, and what is no stream at all") {
  Stream stream = a_stream();
  stream[8] = std::byte{2};
  CHECK_NE(decode(stream).error->message().find("version 2"), std::string::npos);
  const Stream compressed(100, std::byte{0x28});
  CHECK_NE(decode(compressed).error->message().find("compressed"), std::string::npos);
}

TEST_CASE("the worked example of sp-stream(5) is what the encoder makes") {
  Head head;
  head.snapshot = "2k.b.7.1700000000";
  head.name = "web1@mon";
  head.size_bytes = 3 * block;
  head.created_ms = 1'700'000'000'000;
  Encoder encoder;
  Stream stream = encoder.begin(head);
  const Stream content(block, std::byte{0x2a});
  append(stream, struct_bytes(encoder.data(block, content)));
  append(stream, content);
  append(stream, encoder.end());
  REQUIRE(decode(stream).whole());

  std::ifstream page(sp::test::source_tree() / "man/sp-stream.5");
  REQUIRE_MESSAGE(page.good(), "man/sp-stream.5 is missing");
  size_t lines = 0, end = 0;
  for (std::string line; std::getline(page, line);) {
    // An offset in four columns, two spaces, bytes.
    size_t offset = 0;
    char hex[17] = {};
    if (line.size() < 14 || line[4] != ' ' || line[5] != ' ' ||
        std::sscanf(line.c_str(), "%zu %16[0-9a-f]", &offset, hex) != 2)
      continue;
    const std::string shown = hex;
    REQUIRE_LE(offset + shown.size() / 2, stream.size());
    CHECK_EQ(to_hex(Bytes(stream).subspan(offset, shown.size() / 2)), shown);
    end = std::max(end, offset + shown.size() / 2);
    ++lines;
  }
  CHECK_EQ(lines, 27);
  CHECK_EQ(end, stream.size());
}

TEST_CASE("a token comes back from its text, and one that was copied in part is refused") {
  for (const Token& token : {Token{"6f16hecol4e6a.b.2", "6f16hecol4e6a.b.1", 1 << 30},
                             Token{"6f16hecol4e6a.b.2", "", 0}}) {
    const std::string text = token.text();
    const auto again = Token::parse(text);
    REQUIRE(again.ok());
    CHECK(*again == token);
    for (size_t size = 0; size < text.size(); ++size)
      CHECK_FALSE(Token::parse(text.substr(0, size)).ok());
    CHECK_FALSE(Token::parse(text + ":").ok());
  }
}
