// Fuzz target of what sp-backup reads from a store: the names of objects, point files, and parts.
#include "backup/stores/part_index.h"
#include "backup/stores/part_reader.h"
#include "backup/stores/upload.h"
#include "fuzz/parsers.h"
#include "platform/base/checksum.h"

namespace {

using namespace sp;
using namespace sp::stores;
using test::require;

template <class Name>
bool parse_name(Bytes input) {
  Name name;
  if (!name.from_text(std::string(as_text(input)))) return false;
  const std::string path = name.to_text();
  require(!path.starts_with('/') && path.find("../") == std::string::npos &&
          path.find('\n') == std::string::npos);
  return true;
}

bool parse_point_file(Bytes input) {
  const auto file = decode_point_file(as_text(input));
  if (!file.ok()) return false;
  require(decode_point_file(encode_point_file(*file)).ok());
  // Both become paths.
  for (const StoredSnapshot& snapshot : file->snapshots)
    require((snapshot.identity + care::volume_name_of(snapshot.row())).find('/') ==
            std::string::npos);
  return true;
}

// The input has names of parts, separated by blanks.
bool resume_upload(Bytes input) {
  Objects listing;
  for (const std::string& name : care::words_of(as_text(input)))
    if (PartName part; part.from_text(name)) listing.push_back({name, part.size_bytes});
  const std::vector<PartName> parts = longest_progress(listing, "");
  for (size_t i = 0; i < parts.size(); ++i)
    require(parts[i].follows(i == 0 ? nullptr : &parts[i - 1]));
  return !parts.empty();
}

// The input is a point file, and then the last part of its first snapshot.
bool read_part(Bytes input) {
  const std::string_view text = as_text(input);
  const size_t part_at = text.find('\n') + 1;
  const auto file = decode_point_file(text.substr(0, part_at));
  if (!file.ok()) return false;
  const StoredSnapshot& snapshot = file->snapshots.front();
  PartReader reader(snapshot, snapshot.parts.size() - 1, std::string(text.substr(part_at)));
  for (uint64_t end = 0;;) {
    const auto next = reader.next();
    if (!next.ok() || !*next) return next.ok();
    require((*next)->offset >= end);
    end = (*next)->offset + (*next)->size;
    require(end < snapshot.size_bytes + limits::block_bytes);
  }
}

// The input is the index of a part with 1 KiB of frames for 1 MiB of a volume. It gets the right
// checksum, or no changed input would pass.
bool read_index(Bytes input) {
  constexpr size_t unchecked_bytes = 16;
  constexpr uint64_t frame_bytes = 1024, end = 1U << 20;
  if (input.size() < index_footer_bytes) return false;
  StoredSnapshot snapshot;
  snapshot.parts.push_back({.end = end, .size_bytes = frame_bytes + input.size()});
  const uint64_t crc = crc64(input.first(input.size() - unchecked_bytes),
                             crc64(as_bytes(part_label("", snapshot.parts[0]))));
  std::string tail(as_text(input));
  tail.replace(tail.size() - unchecked_bytes, sizeof crc, as_text(struct_bytes(crc)));
  const auto index = decode_part_index(tail, snapshot, 0);
  if (!index.ok()) return false;
  for (const Frame& frame : index->frames) require(frame.at + frame.size_bytes <= frame_bytes);
  for (const Extent& extent : index->extents)
    require(extent.offset < extent.end() && extent.end() <= end);
  return true;
}

constexpr test::Parser parsers[] = {parse_name<PartName>,
                                    parse_name<PointName>,
                                    parse_name<NoteName>,
                                    parse_point_file,
                                    resume_upload,
                                    read_part,
                                    read_index};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  return sp::test::run_one(parsers, data, size);
}
// For replay.cc.
extern int (*fuzz_unreached)();
int (*fuzz_unreached)() = [] { return sp::test::first_unreached(parsers); };
