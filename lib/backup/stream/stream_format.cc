#include "backup/stream/stream_format.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/assert.h"
#include "platform/base/checksum.h"
#include "platform/base/units.h"

namespace sp::replicate {

namespace {

constexpr std::array<char, 8> stream_magic = {'S', 'P', 'S', 'T', 'R', 'E', 'A', 'M'};
constexpr uint32_t version = 1, record_magic = 0x52535053;  // "SPSR"
constexpr size_t checked_bytes = offsetof(RecordHeader, checksum), end_bytes = 8;
constexpr size_t value_bytes_max = 1024, tags_max = 256;

uint64_t checksum_of(const RecordHeader& header, Bytes payload) {
  return crc64(payload, crc64(struct_bytes(header).first(checked_bytes)));
}
// Over the checksums of all records: as good as one over everything, and nothing is read twice.
uint64_t digest_with(uint64_t digest, const RecordHeader& header) {
  return crc64(struct_bytes(header.checksum), digest);
}

// "key value", one a line. Values have no control characters, so no line has two meanings.
std::string text_of(const Head& head) {
  std::string text;
  const auto put = [&text](std::string_view key, const std::string& value) {
    if (!value.empty()) text += fmt::format("{} {}\n", key, value);
  };
  put("snapshot", head.snapshot);
  put("name", head.name);
  put("size", std::to_string(head.size_bytes));
  put("created", std::to_string(head.created_ms));
  put("template", head.template_name);
  put("base", head.base);
  put("base-name", head.base_name);
  if (head.start != 0) put("start", std::to_string(head.start));
  for (const auto& [name, value] : head.tags) put("tag", name + "=" + value);
  return text;
}

bool is_plain(std::string_view value) {
  return !value.empty() && value.size() <= value_bytes_max &&
         std::all_of(value.begin(), value.end(),
                     [](char c) { return static_cast<unsigned char>(c) >= 0x20 && c != 0x7f; });
}

// A number of which the text is the only one.
bool read(std::string_view text, uint64_t& into, uint64_t max) {
  const auto number = parse_number(text, max);
  if (!number.ok() || std::to_string(*number) != text) return false;
  into = *number;
  return true;
}

bool read_line(std::string_view line, Head& head) {
  const size_t space = line.find(' ');
  if (space == std::string_view::npos || !is_plain(line)) return false;
  const std::string_view key = line.substr(0, space), value = line.substr(space + 1);
  if (!is_plain(value)) return false;
  const std::pair<std::string_view, std::string*> texts[] = {{"snapshot", &head.snapshot},
                                                             {"name", &head.name},
                                                             {"template", &head.template_name},
                                                             {"base", &head.base},
                                                             {"base-name", &head.base_name}};
  for (const auto& [name, into] : texts) {
    if (key != name) continue;
    if (!into->empty()) return false;
    *into = value;
    return true;
  }
  if (key == "size") return read(value, head.size_bytes, limits::volume_bytes_max);
  if (key == "start") return read(value, head.start, limits::volume_bytes_max);
  if (key == "created") {
    uint64_t created = 0;
    if (!read(value, created, INT64_MAX)) return false;
    head.created_ms = static_cast<int64_t>(created);
  }
  if (key == "tag") {
    const size_t equal = value.find('=');
    return equal != std::string_view::npos && equal > 0 && head.tags.size() < tags_max &&
           head.tags.emplace(value.substr(0, equal), value.substr(equal + 1)).second;
  }
  return true;  // of a newer sender: nothing that has to be understood
}

constexpr uint64_t rounded_up(uint64_t size) {
  return (size + limits::block_bytes - 1) / limits::block_bytes * limits::block_bytes;
}

}  // namespace

std::string Token::text() const {
  const std::string text =
      fmt::format("{}:{}:{}", snapshot, base.empty() ? std::string("-") : base, offset);
  return fmt::format("{}:{:08x}", text, crc32c(as_bytes(text)));
}

Result<Token> Token::parse(std::string_view text) {
  Token token;
  std::string_view rest = text, parts[4];
  for (auto& part : parts) {
    const size_t end = std::min(rest.find(':'), rest.size());
    part = rest.substr(0, end);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  token.snapshot = parts[0];
  token.base = parts[1] == "-" ? std::string_view() : parts[1];
  const bool good = !token.snapshot.empty() &&
                    read(parts[2], token.offset, limits::volume_bytes_max) && token.text() == text;
  if (good) return token;
  return Error(Code::invalid, fmt::format("'{}' is no token: copy all that 'sp-snap receive' has "
                                          "printed, or ask it with 'sp-snap receive --token NAME'",
                                          text.substr(0, 200)));
}

RecordHeader Encoder::header(RecordType type, uint64_t offset, uint64_t size, Bytes payload) {
  RecordHeader made{record_magic, type, static_cast<uint32_t>(payload.size()), 0, offset, size, 0};
  made.checksum = checksum_of(made, payload);
  digest_ = digest_with(digest_, made);
  ++records_;
  return made;
}

std::vector<std::byte> Encoder::begin(const Head& head) {
  const std::string text = text_of(head);
  SP_ASSERT_OP(text.size(), <=, head_bytes_max);
  const StreamStart start{stream_magic, version, 0};
  const RecordHeader made = header(RecordType::head, 0, 0, as_bytes(text));
  Writer out;
  out.raw(struct_bytes(start)).raw(struct_bytes(made)).raw(as_bytes(text));
  return std::move(out).take();
}

RecordHeader Encoder::data(uint64_t offset, Bytes payload) {
  content_bytes_ += payload.size();
  return header(RecordType::data, offset, payload.size(), payload);
}

RecordHeader Encoder::zeros(uint64_t offset, uint64_t size) {
  return header(RecordType::zeros, offset, size, {});
}

std::vector<std::byte> Encoder::end() {
  Writer digest, out;
  digest.number(digest_);
  const RecordHeader made = header(RecordType::end, records_, content_bytes_, digest.view());
  out.raw(struct_bytes(made)).raw(digest.view());
  return std::move(out).take();
}

Error Decoder::damaged(const char* what) const {
  return {Code::damaged, fmt::format("the stream is damaged: {} in record {}", what, records_)};
}

Result<std::optional<Decoder::Record>> Decoder::take(Bytes bytes) {
  SP_ASSERT_OP(bytes.size(), ==, wanted_);
  switch (next_) {
    case Next::start:
      SP_CHECK(take_start(bytes));
      next_ = Next::header;
      wanted_ = sizeof(RecordHeader);
      return std::optional<Record>();
    case Next::header:
      header_ = load<RecordHeader>(bytes);
      SP_CHECK(check_header());
      if (header_.payload_bytes == 0) return complete({});
      next_ = Next::payload;
      wanted_ = header_.payload_bytes;
      return std::optional<Record>();
    case Next::payload: return complete(bytes);
    case Next::nothing: break;
  }
  SP_UNREACHABLE();
}

Status Decoder::take_start(Bytes bytes) {
  const auto start = load<StreamStart>(bytes);
  if (start.magic != stream_magic)
    return Error(Code::invalid,
                 "this is no snapshot stream: it does not begin as those of 'sp-snap send' do (is "
                 "it compressed?)");
  if (start.version != version || start.reserved != 0)
    return Error(Code::invalid, fmt::format("the stream is of version {}, and this program reads "
                                            "version {}: upgrade it",
                                            start.version, version));
  return {};
}

// Before the payload is read: its length, and what it says of places.
Status Decoder::check_header() const {
  if (header_.magic != record_magic || header_.reserved != 0) return damaged("no record");
  const uint32_t payload = header_.payload_bytes;
  if ((records_ == 0) != (header_.type == RecordType::head)) return damaged("a head out of place");
  switch (header_.type) {
    case RecordType::head:
      if (payload == 0 || payload > head_bytes_max) return damaged("a wrong length");
      return {};
    case RecordType::data:
      if (payload == 0 || payload != header_.size || payload > limits::io_bytes_max)
        return damaged("a wrong length");
      return check_place();
    case RecordType::zeros:
      if (payload != 0 || header_.size == 0) return damaged("a wrong length");
      return check_place();
    case RecordType::end:
      if (payload != end_bytes) return damaged("a wrong length");
      return {};
  }
  return damaged("an unknown type");
}

Status Decoder::check_place() const {
  const uint64_t end = rounded_up(head_.size_bytes);
  const bool good = header_.offset % limits::block_bytes == 0 &&
                    header_.size % limits::block_bytes == 0 && header_.offset >= position_ &&
                    header_.offset <= end && header_.size <= end - header_.offset;
  return good ? Status() : damaged("a range out of place");
}

Result<std::optional<Decoder::Record>> Decoder::complete(Bytes payload) {
  if (checksum_of(header_, payload) != header_.checksum) return damaged("a wrong checksum");
  const Record record{header_.type, header_.offset, header_.size};
  next_ = Next::header;
  wanted_ = sizeof(RecordHeader);
  switch (header_.type) {
    case RecordType::head: SP_CHECK(take_head(payload)); break;
    case RecordType::data: content_bytes_ += payload.size(); [[fallthrough]];
    case RecordType::zeros: position_ = header_.offset + header_.size; break;
    case RecordType::end:
      SP_CHECK(check_end(payload));
      next_ = Next::nothing;
      wanted_ = 0;
      position_ = rounded_up(head_.size_bytes);
      return std::optional(record);
  }
  digest_ = digest_with(digest_, header_);
  ++records_;
  return std::optional(record);
}

Status Decoder::take_head(Bytes payload) {
  std::string_view text = as_text(payload);
  while (!text.empty()) {
    const size_t end = text.find('\n');
    if (end == std::string_view::npos || !read_line(text.substr(0, end), head_))
      return damaged("a wrong line");
    text.remove_prefix(end + 1);
  }
  if (head_.snapshot.empty() || head_.size_bytes == 0) return damaged("no snapshot");
  if (head_.start % limits::block_bytes != 0 || head_.start > head_.size_bytes)
    return damaged("a wrong start");
  position_ = head_.start;
  return {};
}

Status Decoder::check_end(Bytes payload) const {
  if (header_.offset != records_ || header_.size != content_bytes_ ||
      load<uint64_t>(payload) != digest_)
    return damaged("records are missing");
  return {};
}

}  // namespace sp::replicate
