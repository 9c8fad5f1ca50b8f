#include "api/fields.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "api/volume_names.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/global_id.h"
#include "cluster/map/target_rules.h"
#include "platform/base/reason.h"
#include "platform/base/text.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

constexpr uint64_t sector_bytes = 512;

bool is_alnum(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

// Shell scripts put numbers into quotes.
std::optional<uint64_t> whole_number(const Value& value) {
  if (const int64_t* number = value.integer())
    return *number < 0 ? std::nullopt : std::optional<uint64_t>(*number);
  const std::string* text = value.text();
  if (text == nullptr) return std::nullopt;
  uint64_t number = 0;
  const char* const end = text->data() + text->size();
  const auto read = std::from_chars(text->data(), end, number);
  return read.ec == std::errc() && read.ptr == end ? std::optional(number) : std::nullopt;
}

std::optional<double> any_number(const Value& value) {
  if (value.real() != nullptr) return *value.real();
  const std::string* text = value.text();
  if (text == nullptr) return std::nullopt;
  double number = 0;
  const char* const end = text->data() + text->size();
  const auto read = std::from_chars(text->data(), end, number, std::chars_format::fixed);
  return read.ec == std::errc() && read.ptr == end ? std::optional(number) : std::nullopt;
}

std::optional<std::string> tag_value(const Value& value) {
  if (value.boolean() != nullptr) return *value.boolean() ? "true" : "false";
  const bool plain =
      value.text() != nullptr || value.integer() != nullptr || value.real() != nullptr;
  return plain ? std::optional(value.text_or_empty()) : std::nullopt;
}

// False when malformed or larger than 64 bits.
bool from_base32(std::string_view text, uint64_t& value) {
  value = 0;
  if (text.empty() || text.size() > 13 || (text.size() > 1 && text.front() == '0')) return false;
  for (const char c : text) {
    const size_t digit = std::string_view(map::digits32).find(c);
    if (digit == std::string_view::npos || value >> 59 != 0) return false;
    value = value << 5 | digit;
  }
  return true;
}

struct NameRule {
  std::string_view what, extra, reserved;  // extra characters besides letters and digits
  size_t bytes_max;
  char in_front = 0;  // may be the first character, though it is not one of the others
};

const NameRule& rule_of(NameKind kind) {
  constexpr size_t named = given_name_bytes_max;
  static constexpr NameRule volume{"volume name", "_-.:", "list status", named, '#'},
      snapshot{"snapshot name", "_-.:@", "list status", named, '*'},
      template_{"template name", "_-", "list", named},
      placement{"placement group name", "_-", "list", 128},
      bucket{"bucket name", "_-.:", "", named, '#'}, tag{"tag name", "_-.:", "", 200};
  switch (kind) {
    case NameKind::volume: return volume;
    case NameKind::snapshot: return snapshot;
    case NameKind::template_: return template_;
    case NameKind::placement_group: return placement;
    case NameKind::bucket: return bucket;
    case NameKind::tag: return tag;
  }
  SP_UNREACHABLE();
}

}  // namespace

std::string check_name(NameKind kind, std::string_view name) {
  const NameRule& rule = rule_of(kind);
  std::string_view rest = name;
  if (rule.in_front != 0 && rest.starts_with(rule.in_front)) rest.remove_prefix(1);
  const bool good = !rest.empty() &&
                    name.size() <= std::min<size_t>(rule.bytes_max, limits::name_bytes_max) &&
                    std::all_of(rest.begin(), rest.end(), [&](char c) {
                      return is_alnum(c) || rule.extra.find(c) != std::string_view::npos;
                    });
  if (name.starts_with('.') && (kind == NameKind::volume || kind == NameKind::snapshot))
    return fmt::format("'{}' begins with a dot: it could not be the name of a device",
                       name.substr(0, 64));
  if (kind == NameKind::volume && name.find('@') != std::string_view::npos)
    return fmt::format("'{}' is the name of a snapshot, not of a volume: see sp-snap(8)",
                       name.substr(0, 64));
  if (!good)
    return fmt::format("'{}' is not a {}: letters, digits and {} only, at most {} bytes",
                       name.substr(0, 64), rule.what, rule.extra,
                       std::min<size_t>(rule.bytes_max, limits::name_bytes_max));
  const bool status_too = kind == NameKind::volume || kind == NameKind::snapshot;
  if (name == "list" || (name == "status" && status_too)) {
    if (rule.reserved.find(name) != std::string_view::npos)
      return fmt::format("'{}' is reserved and cannot be a {}", name, rule.what);
  }
  return "";
}

Fields::Fields(const Value& object) : object_(object) {
  if (object.object() == nullptr && !object.is_null()) fault("the request must be a JSON object");
}

const Value* Fields::find(std::string_view key) {
  if (!allows_unknown_) known_.emplace(key);
  const Value& value = object_[key];
  return value.is_null() ? nullptr : &value;
}

bool Fields::has(std::string_view key) { return find(key) != nullptr; }

void Fields::wrong(std::string_view key, std::string_view expected) {
  fault(fmt::format("{} must be {}", key, expected));
}

void Fields::require(std::string_view key) {
  if (!has(key)) fault(fmt::format("{} is missing", key));
}

std::optional<std::string> Fields::text(std::string_view key) {
  const Value* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->text() != nullptr) return *value->text();
  wrong(key, "a text");
  return std::nullopt;
}

std::optional<std::string> Fields::name(std::string_view key, NameKind kind) {
  auto value = text(key);
  if (!value) return std::nullopt;
  if (const std::string why = check_name(kind, *value); !why.empty()) {
    fault(fmt::format("{}: {}", key, why));
    return std::nullopt;
  }
  return value;
}

std::optional<std::string> Fields::name_or_none(std::string_view key, NameKind kind) {
  const Value* value = find(key);
  const bool none = value != nullptr && value->text() != nullptr && value->text()->empty();
  return none ? std::nullopt : name(key, kind);
}

std::string Fields::choice(std::string_view key, const std::vector<std::string_view>& words) {
  const auto word = text(key);
  if (!word) return "";
  if (std::find(words.begin(), words.end(), *word) != words.end()) return *word;
  wrong(key, fmt::format("one of {}", fmt::join(words, ", ")));
  return "";
}

std::optional<uint64_t> Fields::number(std::string_view key, uint64_t min, uint64_t max) {
  const Value* value = find(key);
  if (value == nullptr) return std::nullopt;
  const auto number = whole_number(*value);
  if (number && *number >= min && *number <= max) return number;
  wrong(key, fmt::format("a whole number, {} to {}", min, max));
  return std::nullopt;
}

std::optional<bool> Fields::boolean(std::string_view key) {
  const Value* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->boolean() != nullptr) return *value->boolean();
  wrong(key, "true or false");
  return std::nullopt;
}

std::optional<uint64_t> Fields::size(std::string_view key) {
  const auto value = number(key, 1, limits::volume_bytes_max);
  if (!value) return std::nullopt;
  if (*value % sector_bytes != 0) {
    wrong(key, fmt::format("a multiple of {} bytes", sector_bytes));
    return std::nullopt;
  }
  return (*value + limits::block_bytes - 1) / limits::block_bytes * limits::block_bytes;
}

std::optional<Fields::Limit> Fields::limit(std::string_view key) {
  const Value* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->text() != nullptr && *value->text() == "-") return Limit{};
  if (const auto whole = whole_number(*value)) return Limit{*whole, 0};
  if (const auto number = any_number(*value); number && *number >= 0 && *number < 1e15) {
    // The least is not none.
    const auto parts = std::max<uint64_t>(static_cast<uint64_t>(std::llround(*number * 1000)),
                                          *number > 0 ? 1 : 0);
    return Limit{parts / 1000, static_cast<uint32_t>(parts % 1000)};
  }
  wrong(key, "a positive number, or 0 or \"-\" for unlimited");
  return std::nullopt;
}

std::optional<std::vector<uint16_t>> Fields::ids(std::string_view key, uint64_t max) {
  const Value* value = find(key);
  if (value == nullptr) return std::nullopt;
  std::vector<uint16_t> ids;
  bool good = value->array() != nullptr && value->array()->size() <= limits::disks_max;
  for (const Value& element : value->elements()) {
    const auto id = whole_number(element);
    good = good && id && *id >= 1 && *id <= max;
    if (good) ids.push_back(static_cast<uint16_t>(*id));
  }
  if (!good) {
    wrong(key, fmt::format("a list of numbers, 1 to {}", max));
    return std::nullopt;
  }
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

std::vector<std::string> Fields::texts(std::string_view key, size_t count_max) {
  const Value* value = find(key);
  std::vector<std::string> texts;
  if (value == nullptr) return texts;
  bool good = value->array() != nullptr && value->array()->size() <= count_max;
  for (const Value& element : value->elements()) {
    good = good && element.text() != nullptr;
    if (good) texts.push_back(*element.text());
  }
  if (!good) wrong(key, fmt::format("a list of at most {} texts", count_max));
  return texts;
}

std::map<std::string, std::string> Fields::tags(std::string_view key) {
  std::map<std::string, std::string> tags;
  const Value* value = find(key);
  if (value == nullptr) return tags;
  if (value->object() == nullptr) wrong(key, "an object of texts");
  for (const auto& [name, content] : value->members()) {
    const std::string why = check_name(NameKind::tag, name);
    const auto text = tag_value(content);
    const bool good =
        text && text->size() <= limits::name_bytes_max &&
        std::all_of(text->begin(), text->end(), [](char c) {
          return is_alnum(c) || std::string_view("_-.:").find(c) != std::string_view::npos;
        });
    if (!why.empty())
      fault(fmt::format("{}: {}", key, why));
    else if (!good)
      fault(fmt::format("{}.{} must be a text of letters, digits and _-.: of at most {} bytes", key,
                        name, limits::name_bytes_max));
    else
      tags.emplace(name, *text);
  }
  return tags;
}

Status Fields::finish() {
  for (const auto& [name, value] : object_.members()) {
    if (!allows_unknown_ && known_.insert(name).second)
      fault(fmt::format("{} is not a member of this request", name.substr(0, 64)));
  }
  if (faults_.empty()) return {};
  std::string message;
  for (size_t i = 0; i < faults_.size() && i < 20; ++i)
    message += (i == 0 ? "" : "; ") + faults_[i];
  return Error(missing_ == faults_.size() ? Code::not_found : Code::invalid, std::move(message));
}

std::string location_id(ClusterId cluster) { return map::location_text(cluster); }
std::string global_id(ClusterId cluster, VolumeId volume) {
  return map::global_id_text(cluster, volume);
}
std::string global_id(const map::Map& map, VolumeId volume) {
  return map::global_id_text(map, volume);
}

std::optional<map::GlobalId> parse_global_id(std::string_view name) {
  const std::string lower = lower_case(name);  // digits of ids have no case
  const size_t middle = lower.find(".b.");
  uint64_t cluster = 0, serial = 0;
  if (!lower.starts_with('~') || middle == std::string::npos ||
      !from_base32(lower.substr(1, middle - 1), cluster) ||
      !from_base32(lower.substr(middle + 3), serial) || serial > UINT32_MAX)
    return std::nullopt;
  return map::GlobalId{cluster, static_cast<VolumeId>(serial)};
}

const map::Volume* find_any_row(const map::Map& map, VolumeNames& names, std::string_view name) {
  if (!name.starts_with('~')) return names.find(map, name);
  const auto id = parse_global_id(name);
  if (!id) return nullptr;
  const auto row = map.volumes.find(id->serial);
  const bool is_born_so = row != map.volumes.end() && map::born_of(map, id->serial) == *id;
  if (is_born_so && row->second.transit == 0) return &row->second;
  // It may have come back before its first row was freed.
  const map::Volume* const moved = map.system_members.empty() ? nullptr : names.find(map, *id);
  return moved == nullptr && is_born_so ? &row->second : moved;
}

namespace {

// Volumes and snapshots share their names and ids.
Result<const map::Volume*> find_row(const map::Map& map, VolumeNames& names, std::string_view name,
                                    NameKind kind) {
  const std::string_view what = kind == NameKind::snapshot ? "snapshot" : "volume";
  const auto missing = [&] {
    return Error(Code::not_found, fmt::format("{} '{}' does not exist", what, name.substr(0, 200)))
        .because(Reason::unknown_name);
  };
  const map::Volume* const row = find_any_row(map, names, name);
  if (row != nullptr && map::has_departed(map, *row))
    return Error(Code::transient,
                 fmt::format("{} '{}' is changing to another member: try again", what, name));
  if (row != nullptr) {
    if (row->transit != 0 || map::is_in_trash(map, row->id)) return missing();
    return row;
  }
  if (name.starts_with('~')) {
    const std::string prefix = "~" + location_id(map.cluster.id) + ".";
    if (lower_case(name).starts_with(prefix) || !map.system_members.empty()) return missing();
    return Error(Code::not_found,
                 fmt::format("'{}' is not a {} of this cluster: its ids begin with {}",
                             name.substr(0, 200), what, prefix));
  }
  if (const std::string why = check_name(kind, name); !why.empty())
    return Error(Code::invalid, why);
  return missing();
}

}  // namespace

Result<const map::Volume*> find_volume(const map::Map& map, VolumeNames& names,
                                       std::string_view name) {
  SP_TRY(const map::Volume* row, find_row(map, names, name, NameKind::volume));
  if (!map::is_snapshot(map, row->id)) return row;
  return Error(Code::not_found,
               fmt::format("volume '{0}' does not exist: '{0}' is a snapshot, which never changes; "
                           "attach it read-only, make a volume of it, or see sp-snap(8)",
                           name));
}

Result<const map::Volume*> find_snapshot(const map::Map& map, VolumeNames& names,
                                         std::string_view name) {
  SP_TRY(const map::Volume* row, find_row(map, names, name, NameKind::snapshot));
  if (!map::is_snapshot(map, row->id))
    return Error(Code::not_found,
                 fmt::format("snapshot '{0}' does not exist: '{0}' is a volume; take a snapshot of "
                             "it first, or see sp-volume(8)",
                             name));
  if (map::in_open_cut(map, row->id))
    return Error(Code::transient,
                 fmt::format("snapshot '{}' is still being taken: try again", name));
  return row;
}

std::string shown_name(const map::Map& map, const map::Volume& volume) {
  return volume.name.empty() ? "~" + global_id(map, volume.id) : volume.name;
}

bool is_shown(const map::Map& map, VolumeId volume) {
  if (map::is_in_trash(map, volume) || map::is_in_transit(map, volume)) return false;
  return !map::is_snapshot(map, volume) || !map::in_open_cut(map, volume);
}

}  // namespace sp::api
