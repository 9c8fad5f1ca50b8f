// Fuzz target of snapshot streams and of the tokens by which they go on. Half of the inputs get
// their checksums put right, so that what lies behind those is reached.
#include "backup/stream/stream_format.h"
#include "fuzz/parsers.h"
#include "platform/base/checksum.h"

namespace {

using namespace sp;
using namespace sp::replicate;
using test::require;

// As far as the input goes. Whether the stream was whole.
bool decode(std::vector<std::byte> stream, bool mend) {
  Decoder decoder;
  size_t at = 0;
  while (decoder.wanted() != 0 && decoder.wanted() <= stream.size() - at) {
    const MutableBytes piece = MutableBytes(stream).subspan(at, decoder.wanted());
    if (mend && piece.size() == sizeof(RecordHeader) && at != 0) {
      RecordHeader header = load<RecordHeader>(piece);
      const size_t payload = header.payload_bytes, rest = stream.size() - at - piece.size();
      if (payload <= rest) {
        const Bytes content = Bytes(stream).subspan(at + piece.size(), payload);
        header.checksum =
            crc64(content, crc64(struct_bytes(header).first(offsetof(RecordHeader, checksum))));
        std::copy_n(struct_bytes(header).data(), sizeof header, piece.data());
      }
    }
    const uint64_t before = decoder.position();
    const auto record = decoder.take(piece);
    at += piece.size();
    if (!record.ok()) return false;
    require(decoder.wanted() <= std::max<size_t>(limits::io_bytes_max, head_bytes_max));
    if (!*record) continue;
    const uint64_t end = decoder.head().size_bytes + limits::block_bytes;
    require(decoder.position() >= before && decoder.position() < end);
    if ((*record)->type == RecordType::data)
      require((*record)->size == piece.size() && (*record)->offset + (*record)->size < end);
  }
  return decoder.wanted() == 0;
}

bool as_it_is(Bytes input) { return decode({input.begin(), input.end()}, false); }
bool mended(Bytes input) {
  decode({input.begin(), input.end()}, true);
  return true;
}
bool token(Bytes input) {
  const auto parsed = Token::parse(as_text(input));
  if (parsed.ok()) require(parsed->text() == as_text(input));
  return parsed.ok();
}

constexpr test::Parser parsers[] = {as_it_is, mended, token};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  return sp::test::run_one(parsers, data, size);
}
// Of replay.cc.
extern int (*fuzz_unreached)();
int (*fuzz_unreached)() = [] { return sp::test::first_unreached(parsers); };
