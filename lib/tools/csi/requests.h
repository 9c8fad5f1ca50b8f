// Reads and checks the parts that several CSI requests have. Pure functions. Errors are
// Code::invalid.
#pragma once
#include "api/calls/volume_members.h"
#include "csi.pb.h"

namespace sp::csi {

using Parameters = google::protobuf::Map<std::string, std::string>;
using Capabilities = google::protobuf::RepeatedPtrField<pb::Capability>;

template <class Map>
std::string value_or_empty(const Map& map, const std::string& key) {
  const auto found = map.find(key);
  return found == map.end() ? std::string() : found->second;
}

Status require(const std::string& value, std::string_view what);
Status require_path(const std::string& path, std::string_view what);

Status check_capability(const pb::Capability& capability);
bool needs_share(const pb::Capability& capability);  // a file system for several writing workers
bool is_for_reading(const pb::Capability& capability);

// The least size in whole blocks that is in the range and has `bytes_min`. Without one, the error
// has Reason::too_large.
Result<uint64_t> size_in(const pb::Range& range, uint64_t bytes_min);
bool is_in(const pb::Range& range, uint64_t bytes);

// What a StorageClass or a VolumeAttributesClass sets.
struct VolumeSettings {
  std::string template_name;
  api::LimitsWish limits;
  api::Schema::Tags tags;

  Status read(const Parameters& parameters);          // overrides what was read before
  Status read_mutable(const Parameters& parameters);  // likewise, of a VolumeAttributesClass
};
Result<api::Schema::Tags> snapshot_tags_of(const Parameters& parameters);

// Shortens the text, and replaces the characters that a tag cannot have.
std::string as_tag_value(std::string_view text);

}  // namespace sp::csi
