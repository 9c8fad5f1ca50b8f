#include "backup/stores/format.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "backup/volumecare/site_config.h"
#include "platform/base/checksum.h"
#include "platform/crypto/keys.h"

namespace sp::stores {

namespace {

// With rclone's encryption, a name in a directory can have 143 bytes.
constexpr size_t label_bytes_max = 40, hash_digits = 16;
constexpr uint64_t stored_number_max = uint64_t{1} << 37;  // of serials and times
constexpr std::array<std::string_view, 4> note_kinds = {"damaged", "intact", "ended", "gone"};

// Takes a name apart. The caller checks the result by printing it again.
struct NameReader {
  std::string word(char end) {
    const std::string_view found = rest.substr(0, rest.find(end));
    rest.remove_prefix(std::min(found.size() + 1, rest.size()));
    return std::string(found);
  }
  uint64_t number(char end, uint64_t max, int base = 10) {
    const std::string digits = word(end);
    uint64_t value = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), value, base);
    return std::min(value, max);
  }
  std::string_view rest;
};

bool is_short_hash(std::string_view text) {
  return text.size() == hash_digits &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

bool is_well_formed(const StoredSnapshot& snapshot) {
  const PartName* before = nullptr;
  for (const PartName& part : snapshot.parts) {
    if (!part.follows(before) || part.base != snapshot.base) return false;
    before = &part;
  }
  for (const auto& [name, value] : snapshot.tags) {
    if (name.starts_with("sp-") || !api::check_name(api::NameKind::tag, name).empty() ||
        !api::check_name(api::NameKind::tag, value).empty())
      return false;
  }
  return before != nullptr && api::is_identity(snapshot.identity) &&
         api::check_name(api::NameKind::snapshot, snapshot.name).empty();
}

bool is_one_point(const PointFile& file) {
  std::vector<care::Row> rows;
  rows.reserve(file.snapshots.size());
  for (const StoredSnapshot& snapshot : file.snapshots) rows.push_back(snapshot.row());
  const care::Points points = care::points_of(std::move(rows));
  if (points.empty()) return false;
  const care::Point& point = points.begin()->second.front();
  return point.whole() && point.snapshots.size() == file.snapshots.size();
}

}  // namespace

std::string points_folder(const std::string& cluster) { return cluster + "/points/"; }
std::string spares_folder(const std::string& cluster) { return cluster + "/spare/"; }
std::string data_folder(const std::string& cluster, const std::string& identity) {
  return fmt::format("{}/data/{}{}", cluster, identity, identity.empty() ? "" : "/");
}

std::string PartName::to_text() const {
  return fmt::format("{}_{}_{:08x}_{:08x}/{:07}_{}_{}_{:016x}.zst", base.empty() ? "full" : base,
                     start, after, attempt, number, end, size_bytes, crc);
}

bool PartName::from_text(const std::string& text) {
  NameReader name{text};
  base = name.word('_');
  if (base == "full") base.clear();
  start = name.number('_', limits::volume_bytes_max);
  after = static_cast<uint32_t>(name.number('_', UINT32_MAX, 16));
  attempt = static_cast<uint32_t>(name.number('/', UINT32_MAX, 16));
  number = name.number('_', UINT32_MAX);
  end = name.number('_', limits::volume_bytes_max);
  size_bytes = name.number('_', part_bytes_max);
  crc = name.number('.', UINT64_MAX, 16);
  return to_text() == text && (base.empty() || api::is_identity(base));
}

uint32_t PartName::link() const { return crc32c(as_bytes(to_text())); }

bool PartName::follows(const PartName* before) const {
  if (before == nullptr) return number == 0 && start == 0;
  if (base != before->base || end < before->end) return false;
  return number == 0 ? start == before->end && after == before->link()
                     : attempt == before->attempt && number == before->number + 1;
}

void StoredSnapshot::fields(api::Schema& v) {
  v("identity", identity);
  v("name", name);
  v("base", base, api::as::optional);
  v("template", template_name, api::as::optional);
  v("size", size_bytes, api::as::range(1, limits::volume_bytes_max));
  v("tags", tags);
  v("parts", parts);
}

care::Row StoredSnapshot::row() const {
  care::Row row{.name = name,
                .global_id = api::global_id_of(identity),
                .template_name = template_name,
                .size_bytes = size_bytes,
                .tags = {tags.begin(), tags.end()}};
  row.tags[care::tag::origin] = identity;
  return row;
}

uint64_t StoredSnapshot::block_bytes() const {
  return (size_bytes + limits::block_bytes - 1) / limits::block_bytes * limits::block_bytes;
}

void PointFile::fields(api::Schema& v) {
  v("serial", serial);
  v("stored", stored_s, api::as::range(0, stored_number_max));
  v("chain", chain);
  v("fullTime", full_time_s, api::as::range(0, 2 * stored_number_max));
  v("fullBytes", full_bytes);
  v("incrementBytes", increment_bytes);
  v("rules", rules);
  v("snapshots", snapshots);
}

uint64_t StoredSnapshot::stored_bytes() const {
  uint64_t bytes = 0;
  for (const PartName& part : parts) bytes += part.size_bytes;
  return bytes;
}

uint64_t PointFile::stored_bytes() const {
  uint64_t bytes = 0;
  for (const StoredSnapshot& snapshot : snapshots) bytes += snapshot.stored_bytes();
  return bytes;
}

const StoredSnapshot* PointFile::find(std::string_view identity) const {
  const auto found = std::ranges::find(snapshots, identity, &StoredSnapshot::identity);
  return found == snapshots.end() ? nullptr : &*found;
}

std::string encode_point_file(PointFile file) { return api::encode(std::move(file)) + "\n"; }

Result<PointFile> decode_point_file(std::string_view text) {
  const auto json = api::parse_json(text, point_file_bytes_max);
  auto file = json.ok() ? api::decode<PointFile>(*json, "the point") : json.error();
  if (!file.ok()) return Error(Code::damaged, file.error().message());
  if (file->chain.size() > increments_max || !std::ranges::all_of(file->chain, is_short_hash) ||
      !std::ranges::all_of(file->snapshots, is_well_formed) || !is_one_point(*file))
    return Error(Code::damaged, "it does not describe one recovery point");
  return file;
}

std::string PointName::to_text() const {
  return fmt::format("{:08}_{}_{}_{}_{}.json", serial, entity, slot, key, id);
}

bool PointName::from_text(const std::string& text) {
  NameReader name{text};
  serial = name.number('_', stored_number_max);
  entity = name_label(name.word('_'));
  slot = name_label(name.word('_'));
  key = name.word('_');
  id = name.word('.');
  return to_text() == text && is_short_hash(key) && is_short_hash(id);
}

std::string name_label(std::string_view text) {
  std::string label(text.substr(0, std::min(text.find('+'), label_bytes_max)));
  for (char& c : label)
    if (c == '_' || (c != '.' && !care::is_plain_name({&c, 1}))) c = '-';
  return label;
}

std::string short_hash(std::string_view text) {
  return to_hex(crypto::sha256(as_bytes(text))).substr(0, hash_digits);
}

std::string point_key(std::vector<std::string> identities) {
  std::ranges::sort(identities);
  return short_hash(fmt::format("{}", fmt::join(identities, " ")));
}

std::string NoteName::to_text() const {
  return fmt::format("{:08}_{}_{}_{}.note", serial, id, note_kinds.at(static_cast<size_t>(kind)),
                     time_s);
}

bool NoteName::from_text(const std::string& text) {
  NameReader name{text};
  serial = name.number('_', stored_number_max);
  id = name.word('_');
  const auto* const word = std::ranges::find(note_kinds, name.word('_'));
  if (word == note_kinds.end()) return false;
  kind = static_cast<Kind>(word - note_kinds.begin());
  time_s = static_cast<int64_t>(name.number('.', stored_number_max));
  return to_text() == text && is_short_hash(id);
}

}  // namespace sp::stores
