// One record of the audit log, and its line in a file (sp-audit-log(5)). Each line has the hash of
// the line before it, so the lines of one writer form a chain. Pure.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/value.h"

namespace sp::audit {

struct NamedVolume {
  std::string name, id;  // either may be empty
  bool operator==(const NamedVolume&) const = default;
};

// A member that is empty or 0 is not written.
struct Record {
  int64_t time_ms = 0;
  uint64_t node = 0;  // that wrote it
  std::string kind;   // request, command, refusal, lost, start or gap
  std::string call, object, command, outcome;
  std::string token, token_id, tenant, source, relay, service;
  std::string request;  // the same in all records of one API request
  std::string arguments;
  std::vector<NamedVolume> volumes;
  std::string era;  // with `index`, the same in all nodes' records of one command
  uint64_t index = 0;
  uint64_t count = 0;
  uint64_t sequence = 0;  // in its chain, from 1
  std::string previous, hash;
};

constexpr size_t line_bytes_max = 1u << 20;
constexpr size_t named_volumes_max = 1024;  // in one record

// Hides what looks like a token or an NVMe secret. People paste them into the wrong place.
void mask_secrets(std::string& text);
// Masks secrets, cuts the texts to their bounds, and replaces all but printable ASCII.
void make_printable(Record& record);
size_t memory_bytes(const Record& record);  // with all that it has allocated
std::string to_json(const Record& record);
Record record_of(const api::Value& object);

// The end of a chain.
struct Head {
  uint64_t sequence = 0;
  std::string hash;
};
// The next line after `head`, with its line end. `head` moves on.
std::string chained_line(Record record, Head& head);
// These take a line without its end. Nothing: it is no record.
std::optional<Record> parse_line(std::string_view line);
std::optional<int64_t> time_of_line(std::string_view line);  // fast
bool has_right_hash(std::string_view line);

std::string time_text(int64_t time_ms);  // RFC 3339, in UTC

}  // namespace sp::audit
