#include "audit/record.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <ctime>

#include "platform/crypto/keys.h"

namespace sp::audit {

namespace {

constexpr size_t text_bytes_max = 300, arguments_bytes_max = 2000;
constexpr std::string_view line_start = R"({"timeMs":)", hash_start = R"(,"hash":")";

constexpr std::pair<const char*, std::string Record::*> text_members[] = {
    {"kind", &Record::kind},           {"call", &Record::call},
    {"object", &Record::object},       {"command", &Record::command},
    {"outcome", &Record::outcome},     {"token", &Record::token},
    {"tokenId", &Record::token_id},    {"tenant", &Record::tenant},
    {"source", &Record::source},       {"relay", &Record::relay},
    {"service", &Record::service},     {"request", &Record::request},
    {"arguments", &Record::arguments}, {"era", &Record::era},
    {"previous", &Record::previous},
};
constexpr std::pair<const char*, uint64_t Record::*> number_members[] = {
    {"node", &Record::node},
    {"sequence", &Record::sequence},
    {"index", &Record::index},
    {"count", &Record::count},
};

void cut_to_printable(std::string& text, size_t bytes_max) {
  mask_secrets(text);
  if (text.size() > bytes_max) text = text.substr(0, bytes_max) + "...";
  for (char& c : text)
    if (c < ' ' || c > '~') c = '?';
}

std::string hash_of(std::string_view text) { return to_hex(crypto::sha256(as_bytes(text))); }

}  // namespace

void mask_secrets(std::string& text) {
  constexpr size_t secret_bytes_least = 32;
  // Linear in the size, since a client chooses the text: a long run of letters is read only once.
  const auto mask = [&text](std::string_view start, const char* letters) {
    std::string masked;
    size_t copied = 0;
    for (size_t at = text.find(start); at != text.npos; at = text.find(start, at)) {
      at += start.size();
      if (at == text.size() || text[at] < '0' || text[at] > '9') continue;
      const size_t end = std::min(text.find_first_not_of(letters, at), text.size());
      if (end - at < secret_bytes_least) continue;
      masked.append(text, copied, at - copied) += '*';
      copied = at = end;
    }
    // The swap also frees the memory of a long text that has become short.
    if (copied != 0) text.swap(masked.append(text, copied));
  };
  mask("sp_", "0123456789abcdefghijklmnopqrstuvwxyz_");
  mask("DHHC-1:", "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+/=:");
}

void make_printable(Record& record) {
  for (const auto& [name, member] : text_members)
    cut_to_printable(record.*member,
                     member == &Record::arguments ? arguments_bytes_max : text_bytes_max);
  if (record.volumes.size() > named_volumes_max) record.volumes.resize(named_volumes_max);
  for (NamedVolume& volume : record.volumes) {
    cut_to_printable(volume.name, text_bytes_max);
    cut_to_printable(volume.id, text_bytes_max);
  }
}

size_t memory_bytes(const Record& record) {
  size_t bytes = sizeof record + record.volumes.capacity() * sizeof(NamedVolume);
  for (const auto& [name, member] : text_members) bytes += (record.*member).capacity();
  for (const NamedVolume& volume : record.volumes)
    bytes += volume.name.capacity() + volume.id.capacity();
  return bytes;
}

std::string time_text(int64_t time_ms) {
  const time_t seconds = time_ms / 1000;
  tm parts{};
  gmtime_r(&seconds, &parts);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", parts.tm_year + 1900,
                     parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec,
                     time_ms % 1000);
}

std::string to_json(const Record& record) {
  api::Json json;
  json.begin_object().key("timeMs").number(record.time_ms).put("time", time_text(record.time_ms));
  for (const auto& [name, member] : number_members)
    if (record.*member != 0) json.put_number(name, record.*member);
  for (const auto& [name, member] : text_members)
    if (!(record.*member).empty()) json.put(name, record.*member);
  if (!record.volumes.empty()) {
    json.key("volumes").begin_array();
    for (const NamedVolume& volume : record.volumes)
      json.begin_object().put("name", volume.name).put("id", volume.id).end_object();
    json.end_array();
  }
  if (!record.hash.empty()) json.put("hash", record.hash);
  return json.end_object().take();
}

Record record_of(const api::Value& object) {
  Record record;
  record.time_ms = object["timeMs"].integer_or_zero();
  for (const auto& [name, member] : number_members)
    record.*member = static_cast<uint64_t>(object[name].integer_or_zero());
  for (const auto& [name, member] : text_members) record.*member = object[name].text_or_empty();
  for (const api::Value& volume : object["volumes"].elements())
    record.volumes.push_back({volume["name"].text_or_empty(), volume["id"].text_or_empty()});
  record.hash = object["hash"].text_or_empty();
  cut_to_printable(record.hash, text_bytes_max);
  make_printable(record);  // a file may come from anywhere
  return record;
}

std::string chained_line(Record record, Head& head) {
  record.sequence = ++head.sequence;
  record.previous = head.hash;
  record.hash.clear();
  std::string line = to_json(record);
  line.pop_back();
  head.hash = hash_of(line);
  return fmt::format("{}{}{}\"}}\n", line, hash_start, head.hash);
}

std::optional<Record> parse_line(std::string_view line) {
  const auto object = api::parse_json(line, line_bytes_max);
  if (!object.ok()) return std::nullopt;
  Record record = record_of(*object);
  if (record.sequence == 0 || record.hash.empty()) return std::nullopt;
  return record;
}

std::optional<int64_t> time_of_line(std::string_view line) {
  if (!line.starts_with(line_start)) return std::nullopt;
  int64_t time_ms = 0;
  const auto read =
      std::from_chars(line.data() + line_start.size(), line.data() + line.size(), time_ms);
  return read.ec == std::errc() ? std::optional(time_ms) : std::nullopt;
}

bool has_right_hash(std::string_view line) {
  const size_t at = line.rfind(hash_start);
  return at != line.npos &&
         line.substr(at + hash_start.size()) == hash_of(line.substr(0, at)) + "\"}";
}

}  // namespace sp::audit
