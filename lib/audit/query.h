// Questions to the audit log and their answers, and how the records of several writers are joined.
// Pure.
#pragma once
#include <string>
#include <vector>

#include "audit/record.h"

namespace sp::audit {

constexpr uint64_t page_records_max = 1000;

// A text that is empty selects everything.
struct Query {
  int64_t since_ms = 0, until_ms = INT64_MAX;  // `until_ms` is excluded
  std::string token, tenant, volume;
  std::string call;      // its whole name, or a part of that in small letters
  bool refused = false;  // only what was refused or has failed
  uint64_t limit = 100;
  bool is_folded = false;  // see fold()
  std::string cursor;      // Page::next of the page before

  bool selects(const Record& record) const;
  bool may_select(std::string_view line) const;  // fast; false: the record is not selected
};

struct Page {
  std::vector<Record> records;  // the newest first
  std::string next;             // empty: there are no older records
  uint64_t unreadable = 0;      // lines that were passed over
  uint64_t lost = 0;            // records that were never written, and might have been selected
};

// What the verification of one chain has found.
struct Verdict {
  std::string chain;
  uint64_t node = 0, records = 0, lost = 0;
  int64_t first_ms = 0, last_ms = 0;
  std::string hash;                // of the last record
  std::string fault;               // the newest one; empty: the chain is intact
  std::vector<std::string> found;  // those of the expected hashes that the chain has
};
std::string to_json(const std::vector<Verdict>& verdicts);

// Adds those that the record does not name yet.
void add_volumes(Record& record, const std::vector<NamedVolume>& volumes);
void sort_newest_first(std::vector<Record>& records);
std::string folding_key(const Record& record);  // the same for the records that fold() joins
// One record for each API request, and one for each command that no request has caused.
// The newest come first.
std::vector<Record> fold(std::vector<Record> records);

}  // namespace sp::audit
