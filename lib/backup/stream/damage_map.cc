#include "backup/stream/damage_map.h"

#include <fmt/format.h>

#include "platform/base/units.h"

namespace sp::replicate {

namespace {
constexpr size_t lines_max = 20;
}  // namespace

void DamageMap::add(Kind kind, uint64_t size, const std::string& why) {
  if (size == 0) return;
  if (ranges_.empty() || ranges_.back().kind != kind || ranges_.back().why != why)
    ranges_.push_back({end_, 0, kind, why});
  ranges_.back().size += size;
  end_ += size;
}

uint64_t DamageMap::bytes(Kind kind) const {
  uint64_t bytes = 0;
  for (const Range& range : ranges_)
    if (range.kind == kind) bytes += range.size;
  return bytes;
}

std::string DamageMap::lost_text() const {
  std::string text;
  size_t lines = 0;
  for (const Range& range : ranges_) {
    if (range.kind != Kind::lost || ++lines > lines_max) continue;
    text += fmt::format("{}{} at {} are lost: {}", text.empty() ? "" : "\n",
                        format_size(range.size), range.offset, range.why);
  }
  if (lines > lines_max)
    text += fmt::format("\nand {} more places; the file of --map has all", lines - lines_max);
  return text;
}

std::string DamageMap::file(const std::string& program) const {
  std::string text = fmt::format(
      "# Mapfile. Created by {}\n# current_pos  current_status  current_pass\n"
      "0x{:08X}     +               1\n#      pos        size  status\n",
      program, end_);
  for (size_t i = 0; i < ranges_.size();) {
    uint64_t size = 0;
    const Range& first = ranges_[i];
    for (; i < ranges_.size() && ranges_[i].kind == first.kind; ++i) size += ranges_[i].size;
    text +=
        fmt::format("0x{:08X}  0x{:08X}  {}\n", first.offset, size, static_cast<char>(first.kind));
  }
  return text;
}

}  // namespace sp::replicate
