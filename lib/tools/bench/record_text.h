// The file of `sp-bench --record`: lines of a word, numbers and a checksum. Pure.
//
// A line is written after what it states has happened. So each beginning of the file is true, and a
// recorder that dies leaves a record that only demands less.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/bench/disk_story.h"
#include "tools/bench/record_stamps.h"

namespace sp::bench {

constexpr size_t record_line_bytes_max = 100'000;

// Times are milliseconds since the recording began.
std::string head_line(const Recording& recording);
std::string counts_line(const Recording& recording, const std::vector<uint64_t>& counts);
std::string log_line(const Recording& recording, uint64_t changed_ms, const wire::DiskLog& log);
std::string silence_line(const Recording& recording, uint64_t answered_ms, DiskId disk);
std::string end_line(const Recording& recording, uint64_t longest_wait_ms);

struct Record {
  Recording recording;
  std::vector<uint64_t> counts;  // of the acknowledged writes of each stream
  std::map<DiskId, DiskStory> disks;
  std::optional<uint64_t> longest_wait_ms;  // none: the record has no end

  uint64_t acknowledged() const;
};

class RecordReader {
 public:
  // Code::invalid: the text is no record, or is damaged before its last intact line.
  Status take(std::string_view line);
  Result<Record> finish();

 private:
  bool take_numbers(std::string_view word, const std::vector<uint64_t>& numbers);

  Record record_;
  uint64_t line_count_ = 0, first_broken_ = 0;
};

}  // namespace sp::bench
