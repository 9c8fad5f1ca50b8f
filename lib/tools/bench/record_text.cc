#include "tools/bench/record_text.h"

#include <fmt/format.h>

#include <numeric>

#include "platform/base/checksum.h"
#include "platform/base/units.h"

namespace sp::bench {

namespace {

constexpr std::string_view head_word = "sp-bench-record-1";

std::string sum_text(uint64_t nonce, std::string_view text) {
  return fmt::format("{:016x}", crc64(std::as_bytes(std::span(text)), nonce));
}

// With the nonce in its checksum, a line of another record counts as broken.
std::string sealed_line(uint64_t nonce, std::string_view word,
                        const std::vector<uint64_t>& numbers) {
  const std::string text = fmt::format("{} {}", word, fmt::join(numbers, " "));
  return text + " " + sum_text(nonce, text) + "\n";
}

bool open_line(uint64_t nonce, std::string_view line, std::string_view& word,
               std::vector<uint64_t>& numbers) {
  if (line.ends_with('\r')) line.remove_suffix(1);
  const size_t end = line.rfind(' ');
  if (end == std::string_view::npos || line.substr(end + 1) != sum_text(nonce, line.substr(0, end)))
    return false;
  word = line.substr(0, line.find(' '));
  for (size_t at = word.size(); at < end;) {
    const size_t next = line.find(' ', at + 1);
    const auto number = parse_number(line.substr(at + 1, next - at - 1), UINT64_MAX);
    if (!number.ok()) return false;
    numbers.push_back(*number);
    at = next;
  }
  return true;
}

Error no_record() { return {Code::invalid, "this is no file of 'sp-bench --record'"}; }

}  // namespace

std::string head_line(const Recording& r) {
  return sealed_line(
      0, head_word,
      {r.cluster, r.volume, r.generation, r.nonce, r.objects, r.write_bytes, r.depth});
}

std::string counts_line(const Recording& recording, const std::vector<uint64_t>& counts) {
  return sealed_line(recording.nonce, "acknowledged", counts);
}

std::string log_line(const Recording& recording, uint64_t changed_ms, const wire::DiskLog& log) {
  return sealed_line(recording.nonce, "log",
                     {changed_ms, log.disk, log.uuid, log.opening, log.session, log.opened_at,
                      log.durable_to, log.blocks_repaired});
}

std::string silence_line(const Recording& recording, uint64_t answered_ms, DiskId disk) {
  return sealed_line(recording.nonce, "silent", {answered_ms, disk});
}

std::string end_line(const Recording& recording, uint64_t longest_wait_ms) {
  return sealed_line(recording.nonce, "end", {longest_wait_ms});
}

uint64_t Record::acknowledged() const {
  return std::accumulate(counts.begin(), counts.end(), uint64_t{0});
}

Status RecordReader::take(std::string_view line) {
  std::string_view word;
  std::vector<uint64_t> numbers;
  const bool is_intact = open_line(record_.recording.nonce, line, word, numbers);
  if (++line_count_ == 1) {
    if (!is_intact || word != head_word || numbers.size() != 7) return no_record();
    record_.recording = {numbers[0],
                         static_cast<VolumeId>(numbers[1]),
                         static_cast<uint32_t>(numbers[2]),
                         numbers[3],
                         numbers[4],
                         numbers[5],
                         numbers[6]};
    if (!record_.recording.check().ok()) return no_record();
    record_.counts.resize(record_.recording.depth);
    return {};
  }
  if (!is_intact) {
    if (first_broken_ == 0) first_broken_ = line_count_;
    return {};
  }
  if (first_broken_ == 0 && take_numbers(word, numbers)) return {};
  return Error(Code::invalid, fmt::format("line {} is damaged: use an intact copy of the file",
                                          first_broken_ != 0 ? first_broken_ : line_count_));
}

bool RecordReader::take_numbers(std::string_view word, const std::vector<uint64_t>& numbers) {
  if (record_.longest_wait_ms) return false;
  if (word == "acknowledged" && numbers.size() == record_.counts.size()) {
    record_.counts = numbers;
  } else if (word == "log" && numbers.size() == 8) {
    const wire::DiskLog log{.disk = static_cast<DiskId>(numbers[1]),
                            .uuid = numbers[2],
                            .opening = numbers[3],
                            .session = static_cast<uint32_t>(numbers[4]),
                            .opened_at = numbers[5],
                            .durable_to = numbers[6],
                            .blocks_repaired = numbers[7]};
    record_.disks[log.disk].take(numbers[0], log);
  } else if (word == "silent" && numbers.size() == 2) {
    record_.disks[static_cast<DiskId>(numbers[1])].fall_silent(numbers[0]);
  } else if (word == "end" && numbers.size() == 1) {
    record_.longest_wait_ms = numbers[0];
  } else {
    return false;
  }
  return true;
}

Result<Record> RecordReader::finish() {
  if (line_count_ == 0) return no_record();
  if (record_.acknowledged() == 0)
    return Error(Code::invalid, "it has no acknowledged write: record again");
  return std::move(record_);
}

}  // namespace sp::bench
