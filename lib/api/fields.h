// Fields: the members of a request's JSON object, read by name with their bounds. Faults are
// collected; finish() reports all of them, and members that nobody asked for. Also the forms of
// names and of global ids (sp-api(7)).
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/value.h"
#include "cluster/map/map.h"

namespace sp::api {

class VolumeNames;

constexpr size_t given_name_bytes_max = 199;  // of what the map has by name: state::check_name
enum class NameKind { volume, snapshot, template_, placement_group, bucket, tag };
// Empty when `name` is well formed, else why not.
std::string check_name(NameKind kind, std::string_view name);

class Fields {
 public:
  explicit Fields(const Value& object);

  std::optional<std::string> text(std::string_view key);
  std::optional<std::string> name(std::string_view key, NameKind kind);
  std::optional<std::string> name_or_none(std::string_view key, NameKind kind);  // "" is none
  std::string choice(std::string_view key, const std::vector<std::string_view>& words);  // or ""
  // Numbers may stand in quotes, here and below.
  std::optional<uint64_t> number(std::string_view key, uint64_t min, uint64_t max);
  std::optional<bool> boolean(std::string_view key);
  // Bytes: whole sectors, bounded; rounded up to whole blocks.
  std::optional<uint64_t> size(std::string_view key);
  struct Limit {
    uint64_t whole = 0;
    uint32_t thousandths = 0;  // beside it
    bool operator==(const Limit&) const = default;
  };
  std::optional<Limit> limit(std::string_view key);  // "-": 0, unlimited
  std::optional<std::vector<uint16_t>> ids(std::string_view key, uint64_t max);
  // A list of them; not given: empty.
  std::vector<std::string> texts(std::string_view key, size_t count_max);
  std::map<std::string, std::string> tags(std::string_view key);
  const Value* find(std::string_view key);  // marks it as known
  bool has(std::string_view key);           // given, and not null
  void require(std::string_view key);       // a fault unless it is given
  void fault(std::string text) { faults_.push_back(std::move(text)); }
  // Something that the request names. If nothing else is wrong, that is what finish() says.
  void missing(std::string text) {
    fault(std::move(text));
    ++missing_;
  }
  // Known to the API, and of no effect here when it has any of the values that the other calls give
  // as "nothing".
  void ignore(std::string_view key) { find(key); }
  void wrong(std::string_view key, std::string_view expected);
  void allow_unknown() { allows_unknown_ = true; }
  bool allows_unknown() const { return allows_unknown_; }
  const Value& object() const { return object_; }
  Status finish();  // may be repeated

 private:
  const Value& object_;
  std::set<std::string, std::less<>> known_;
  std::vector<std::string> faults_;
  size_t missing_ = 0;  // of them
  bool allows_unknown_ = false;
};

// As map/global_id.h says.
std::string location_id(ClusterId cluster);                 // "location.b"
std::string global_id(ClusterId cluster, VolumeId volume);  // without '~'
std::string global_id(const map::Map& map, VolumeId volume);
// Of "~GLOBALID", in any case of letters; nothing for another text.
std::optional<map::GlobalId> parse_global_id(std::string_view name);
// The row with this name or "~GLOBALID", also if it is hidden or in the trash; or null.
const map::Volume* find_any_row(const map::Map& map, VolumeNames& names, std::string_view name);
// Finds a volume by its name or "~GLOBALID". Code::not_found (also for a snapshot: the text says
// that it is one), Code::invalid.
Result<const map::Volume*> find_volume(const map::Map& map, VolumeNames& names,
                                       std::string_view name);
// The same for a snapshot; Code::transient while it is being taken.
Result<const map::Volume*> find_snapshot(const map::Map& map, VolumeNames& names,
                                         std::string_view name);
// The name that clients use: its name, or "~GLOBALID" when it has none.
std::string shown_name(const map::Map& map, const map::Volume& volume);
// Whether clients are told of it: a volume, or a snapshot that was taken.
bool is_shown(const map::Map& map, VolumeId volume);

}  // namespace sp::api
