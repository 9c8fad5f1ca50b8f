// Verifies the chains of a directory, each from its newest line to its oldest.
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "audit/files_linux.h"

namespace sp::audit {

namespace {

// `later` is the record that follows in the file. Empty: the two fit.
std::string fault_between(const Record& record, const Record& later) {
  if (later.sequence > record.sequence + 1)
    return fmt::format("records {} to {} are missing", record.sequence + 1, later.sequence - 1);
  if (later.sequence != record.sequence + 1)
    return fmt::format("record {} follows record {}", later.sequence, record.sequence);
  if (later.previous != record.hash) return fmt::format("record {} was replaced", record.sequence);
  return "";
}

void count_record(Verdict& verdict, const Record& record,
                  const std::vector<std::string>& expected) {
  if (verdict.records++ == 0) {
    verdict.node = record.node;
    verdict.last_ms = record.time_ms;
    verdict.hash = record.hash;
  }
  verdict.first_ms = record.time_ms;
  if (record.kind == "lost") verdict.lost += record.count;
  if (std::ranges::count(expected, record.hash) != 0) verdict.found.push_back(record.hash);
}

Result<Verdict> verify_chain(const ChainFiles& files, const std::vector<std::string>& expected) {
  Verdict verdict;
  BackwardLines lines(files, {});
  const uint64_t newest_file = files.rbegin()->first;
  uint64_t faults = 0, oldest_file = newest_file;
  const auto complain = [&](const std::string& fault) {
    if (!fault.empty() && faults++ == 0) verdict.fault = files.at(oldest_file) + ": " + fault;
  };
  // The newest file may be empty after a crash, but then its number follows the last record.
  const auto check_end = [&](uint64_t last) {
    if (newest_file > last + 1 && faults++ == 0)
      verdict.fault = fmt::format("{}: records {} to {} are missing", files.at(newest_file),
                                  last + 1, newest_file - 1);
  };
  std::optional<Record> later;
  while (true) {
    SP_TRY(const bool has_line, lines.step());
    if (!has_line) break;
    oldest_file = lines.place().file;
    std::optional<Record> record = parse_line(lines.line());
    if (!record) {
      if (later || lines.is_complete())  // else it is being written
        complain(fmt::format("the line before byte {} is no record", lines.place().offset));
      continue;
    }
    if (!has_right_hash(lines.line()))
      complain(fmt::format("record {} was changed", record->sequence));
    if (later) complain(fault_between(*record, *later));
    if (!later) check_end(record->sequence);
    count_record(verdict, *record, expected);
    later = std::move(record);
  }
  // Rotation deletes whole files, and only while enough of them are left.
  const bool is_rotated = files.size() >= files_kept;
  const bool has_oldest = os::open_fd(files.begin()->second, O_PATH).ok();
  const uint64_t first = !is_rotated ? 1 : has_oldest ? files.begin()->first : oldest_file;
  if (later && later->sequence != first)
    complain(fmt::format("records before {} are missing", later->sequence));
  // Without the newest file, the writer has rotated all of the listed files away.
  if (!later && os::open_fd(files.at(newest_file), O_PATH).ok())
    check_end(is_rotated && files.begin()->first != 0 ? files.begin()->first - 1 : 0);
  if (faults > 1) verdict.fault += fmt::format(", and {} earlier faults", faults - 1);
  // People keep the newest hash for --expect, so a power failure must not take its record.
  if (const auto fd = os::open_fd(files.at(newest_file), O_RDONLY | O_NONBLOCK); fd.ok())
    (void)fdatasync(fd->number());
  return verdict;
}

}  // namespace

Result<std::vector<Verdict>> verify_chains(const std::string& directory,
                                           const std::vector<std::string>& expected) {
  SP_TRY(const auto chains, list_chains(directory));
  std::vector<Verdict> verdicts;
  for (const auto& [chain, files] : chains) {
    SP_TRY(Verdict verdict, verify_chain(files, expected));
    verdict.chain = chain;
    verdicts.push_back(std::move(verdict));
  }
  return verdicts;
}

}  // namespace sp::audit
