#include "tools/bench/record_stamps.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <optional>

#include "platform/base/checksum.h"
#include "platform/base/limits.h"

namespace sp::bench {

namespace {

constexpr size_t stamped_bytes = 512;
constexpr uint64_t stamp_magic = 0x3130434552505300;  // "\0SPREC01"
constexpr uint64_t streams_max = 4096;

using SectorWords = std::array<uint64_t, stamped_bytes / sizeof(uint64_t)>;

struct SectorStamp {
  uint64_t generation = 0, nonce = 0, offset = 0, pass = 0;
};

// The rest is noise, so that no drive can compress it or find it twice.
SectorWords words_of(const SectorStamp& head) {
  SectorWords words{stamp_magic, head.generation, head.nonce, head.offset, head.pass};
  const uint64_t seed = mix64(mix64(mix64(head.nonce) ^ head.offset) ^ head.pass) ^ head.generation;
  for (size_t i = 5; i < words.size(); ++i) words[i] = mix64(seed + i);
  return words;
}

// The pass of a sector, 0 for what was there before the recording, or nothing if it is foreign.
std::optional<uint64_t> pass_in(const Recording& recording, uint64_t offset, Bytes sector) {
  SectorWords words;
  std::memcpy(words.data(), sector.data(), stamped_bytes);
  if (words == SectorWords{}) return 0;
  const SectorStamp head{words[1], words[2], words[3], words[4]};
  if (words != words_of(head)) return std::nullopt;
  if (head.nonce == recording.nonce) return head.offset == offset ? head.pass : 0;
  if (head.generation < recording.generation) return 0;
  return std::nullopt;
}

}  // namespace

Status Recording::check() const {
  if (!std::has_single_bit(write_bytes) || write_bytes < limits::block_bytes ||
      write_bytes > limits::object_bytes)
    return Error(Code::invalid, "with --record, --block is a power of two from 4K to 4M");
  if (objects == 0 || objects > UINT32_MAX)
    return Error(Code::invalid, "--record needs a volume of at least 4 MiB");
  if (depth == 0 || depth > std::min(places(), streams_max))
    return Error(Code::invalid, "the volume is too small for this --block and --depth");
  return {};
}

uint64_t Recording::places() const { return objects * (limits::object_bytes / write_bytes); }

uint64_t Recording::offset_of(uint64_t place) const {
  return place % objects * limits::object_bytes + place / objects * write_bytes;
}

uint64_t Recording::place_at(uint64_t offset) const {
  return offset % limits::object_bytes / write_bytes * objects + offset / limits::object_bytes;
}

uint64_t Recording::pass_of(uint64_t place, const std::vector<uint64_t>& counts) const {
  const uint64_t stream = place % depth, turn = place / depth;
  return counts[stream] <= turn ? 0 : (counts[stream] - turn - 1) / places_of(stream) + 1;
}

void stamp(const Recording& recording, uint64_t offset, uint64_t pass, MutableBytes into) {
  for (size_t at = 0; at < into.size(); at += stamped_bytes) {
    const SectorWords words = words_of({recording.generation, recording.nonce, offset + at, pass});
    std::memcpy(into.data() + at, words.data(), stamped_bytes);
  }
}

std::string_view name_of(WriteState state) {
  constexpr std::string_view names[] = {"intact", "missing",    "old",
                                        "torn",   "unreadable", "foreign"};
  return names[static_cast<size_t>(state)];
}

WriteState judge_write(const Recording& recording, uint64_t offset, uint64_t pass, Bytes content) {
  uint64_t oldest = UINT64_MAX, newest = 0, of_block = 0;
  bool has_mixed_block = false;
  for (size_t at = 0; at < content.size(); at += stamped_bytes) {
    const auto found = pass_in(recording, offset + at, content.subspan(at, stamped_bytes));
    if (!found) return WriteState::foreign;
    if (at % limits::block_bytes == 0) of_block = *found;
    has_mixed_block |= *found != of_block;
    oldest = std::min(oldest, *found), newest = std::max(newest, *found);
  }
  if (pass == 0 || (oldest >= pass && !has_mixed_block)) return WriteState::intact;
  if (newest >= pass || has_mixed_block) return WriteState::torn;
  return newest == 0 ? WriteState::missing : WriteState::old;
}

}  // namespace sp::bench
