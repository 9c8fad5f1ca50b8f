// The names and files in a store: sp-backup-format(5). Each name carries the checksum of its
// object. What is read from a store is checked like any foreign input. Pure; plain values.
#pragma once
#include "api/schema.h"
#include "backup/volumecare/point.h"

namespace sp::stores {

constexpr char marker_name[] = "sp-store-1";
constexpr char marker_text[] = "This is a store of sp-backup. See sp-backup-format(5).\n";
constexpr size_t part_bytes_max = 96U << 20, point_file_bytes_max = 256U << 20;
constexpr size_t increments_max = 256;

std::string points_folder(const std::string& cluster);
std::string spares_folder(const std::string& cluster);  // has a second copy of each point file
std::string data_folder(const std::string& cluster, const std::string& identity = "");

// Zstd frames with whole records of a stream. An attempt is one stream.
struct PartName {
  std::string base{};  // identity; empty: the stream is a full copy
  uint64_t start = 0;
  uint32_t after = 0;    // link() of the part that the attempt continues; 0 at the beginning
  uint32_t attempt = 0;  // random
  uint64_t number = 0;
  uint64_t end = 0;  // the offset in the volume that it reaches
  uint64_t size_bytes = 0, crc = 0;

  std::string to_text() const;
  bool from_text(const std::string& text);
  uint32_t link() const;
  // `before`: null for the first part of a snapshot.
  bool follows(const PartName* before) const;
};

struct StoredSnapshot {
  std::string identity{}, name{}, base{}, template_name{};
  uint64_t size_bytes = 0;
  std::map<std::string, std::string> tags{};
  std::vector<PartName> parts{};
  void fields(api::Schema& v);
  care::Row row() const;          // as that of a copy
  uint64_t stored_bytes() const;  // of its parts
  uint64_t block_bytes() const;   // its size, rounded up to whole blocks
  // The offset in the volume at which a part begins.
  uint64_t begin_of(size_t part) const { return part == 0 ? 0 : parts[part - 1].end; }
};

struct PointFile {
  uint64_t serial = 0;
  int64_t stored_s = 0;
  std::vector<std::string> chain{};  // ids of the points that it builds on, the full copy first
  int64_t full_time_s = 0;           // when the full copy of its chain was taken
  uint64_t full_bytes = 0, increment_bytes = 0;  // of the chain, with this point
  std::vector<uint32_t> rules{};                 // of its policy: last, hourly, ... yearly
  std::vector<StoredSnapshot> snapshots{};
  void fields(api::Schema& v);
  uint64_t stored_bytes() const;
  const StoredSnapshot* find(std::string_view identity) const;  // null: none
};
std::string encode_point_file(PointFile file);               // one line
Result<PointFile> decode_point_file(std::string_view text);  // Code::damaged

struct PointName {
  uint64_t serial = 0;           // rises with each point and note of a cluster
  std::string entity{}, slot{};  // as name_label() shortens them
  std::string key{};             // point_key()
  std::string id{};              // short_hash() of the file

  std::string to_text() const;
  bool from_text(const std::string& text);
};
std::string name_label(std::string_view text);
std::string short_hash(std::string_view text);
std::string point_key(std::vector<std::string> identities);

// What became known about a point after it was stored. The name says all.
struct NoteName {
  enum class Kind { damaged, intact, ended, gone };
  uint64_t serial = 0;
  std::string id{};  // of the point; for `ended` and `gone`, of the full copy of its chain
  Kind kind = Kind::damaged;
  int64_t time_s = 0;

  std::string to_text() const;
  bool from_text(const std::string& text);
};

}  // namespace sp::stores
