#include "cluster/map/journal.h"

#include "cluster/map/field_codec.h"
#include "cluster/map/host_secrets.h"

namespace sp::map {

namespace {

constexpr uint8_t journal_format = 2;  // the first byte; that of map::encode is 1

enum class EntryKind : uint8_t { removal = 0, row = 1, pairs = 2 };

struct JournalEntry {
  Table table = Table::cluster;
  Bytes key;
  EntryKind kind = EntryKind::removal;
  Bytes value;
};

// The value of EntryKind::pairs: a bucket with the pairs that are set, and the keys that are gone.
using PairsChange = std::pair<KeyValueBucket, std::vector<std::string>>;

void put_entry(Writer& out, const JournalEntry& entry) {
  out.number(entry.table).text(as_text(entry.key)).number(entry.kind);
  if (entry.kind != EntryKind::removal) out.text(as_text(entry.value));
}

JournalEntry take_entry(Reader& in) {
  JournalEntry entry;
  entry.table = in.number<Table>();
  entry.key = in.raw(in.number<uint32_t>());
  entry.kind = in.number<EntryKind>();
  if (entry.kind != EntryKind::removal) entry.value = in.raw(in.number<uint32_t>());
  return entry;
}

bool is_wholly_sealed(Bytes encoded) {
  const auto row = decode_value<HostSecret>(encoded);
  return row && is_sealed(row->secret) && !is_in_clear(*row);
}

void put_change(Writer& out, const Change& change) {
  if (!change.row) return put_entry(out, {change.table, change.key, EntryKind::removal, {}});
  if (change.table != Table::host_secret || is_wholly_sealed(*change.row))
    return put_entry(out, {change.table, change.key, EntryKind::row, *change.row});
  HostSecret withheld;
  withheld.name = decode_value<std::string>(change.key).value_or("");
  put_entry(out, {change.table, change.key, EntryKind::row, encode_value(withheld)});
}

// The bucket may be missing: it was deleted before its rows were taken, as a later entry says.
bool apply_pairs(Map& map, Bytes value) {
  auto change = decode_value<PairsChange>(value);
  if (!change) return false;
  KeyValueBucket& bucket = map.buckets[change->first.name];
  bucket.name = change->first.name;
  bucket.version = change->first.version;
  for (auto& [key, text] : change->first.pairs) bucket.pairs[key] = std::move(text);
  for (const std::string& key : change->second) bucket.pairs.erase(key);
  return true;
}

bool apply_entry(Map& map, const JournalEntry& entry) {
  if (entry.kind == EntryKind::pairs)
    return entry.table == Table::bucket && apply_pairs(map, entry.value);
  if (entry.kind != EntryKind::row && entry.kind != EntryKind::removal) return false;
  Change change{entry.table, {entry.key.begin(), entry.key.end()}, std::nullopt};
  if (entry.kind == EntryKind::row) change.row.emplace(entry.value.begin(), entry.value.end());
  return apply(map, change);
}

// `only`: the one table that is wanted.
std::optional<Map> replay_journal(Bytes bytes, std::optional<Table> only) {
  Reader in(bytes);
  if (in.number<uint8_t>() != journal_format) return decode_map(bytes);
  Map map;
  while (!in.rest().empty()) {
    const JournalEntry entry = take_entry(in);
    if (in.failed()) return std::nullopt;
    if (entry.table == only.value_or(entry.table) && !apply_entry(map, entry)) return std::nullopt;
  }
  return map;
}

}  // namespace

bool RowSlicer::next(const Map& map, Writer& out, size_t bytes) {
  if (table_ == 0) {
    out.number(journal_format);
    put_change(out, to_change(map.cluster));
    table_ = static_cast<uint8_t>(Table::cluster) + 1;
  }
  for_each_row_type([&]<class Row>(std::type_identity<Row>) { add_rows<Row>(map, out, bytes); });
  return table_ <= static_cast<uint8_t>(table_last);
}

template <class Row>
void RowSlicer::add_rows(const Map& map, Writer& out, size_t bytes) {
  if (static_cast<uint8_t>(Rows<Row>::table) != table_) return;
  const auto& rows = Rows<Row>::in(map);
  const auto last = after_ ? decode_value<typename Rows<Row>::Key>(*after_) : std::nullopt;
  const bool has_all = scan_rows(rows, last, [&](const Row& row) {
    if (out.size() >= bytes) return false;
    Change change = to_change(row);
    put_change(out, change);
    after_ = std::move(change.key);
    return true;
  });
  if (!has_all) return;
  ++table_;
  after_.reset();
}

void ChangeEncoder::add(Writer& out, const Change& change) {
  if (change.table == Table::bucket) return add_bucket(out, change);
  put_change(out, change);
}

void ChangeEncoder::add_bucket(Writer& out, const Change& change) {
  const std::string name = decode_value<std::string>(change.key).value_or("");
  auto after = change.row ? decode_value<KeyValueBucket>(*change.row) : std::nullopt;
  const auto before = buckets_.extract(name);
  if (!after || before.empty()) {
    put_change(out, change);
  } else {
    const auto& old = before.mapped().pairs;
    PairsChange pairs{{name, after->version, {}}, {}};
    for (const auto& [key, text] : after->pairs)
      if (const auto was = old.find(key); was == old.end() || was->second != text)
        pairs.first.pairs.emplace(key, text);
    for (const auto& [key, text] : old)
      if (!after->pairs.contains(key)) pairs.second.push_back(key);
    put_entry(out, {change.table, change.key, EntryKind::pairs, encode_value(pairs)});
  }
  if (after) buckets_.emplace(name, std::move(*after));
}

std::optional<Map> decode_kept(Bytes bytes, uint64_t index) {
  std::optional<Map> map = replay_journal(bytes, std::nullopt);
  if (map) map->index = index;
  return map;
}

std::map<uint32_t, Era> eras_of_kept(Bytes bytes) {
  std::optional<Map> map = replay_journal(bytes, Table::era);
  return map ? std::move(map->eras) : std::map<uint32_t, Era>();
}

}  // namespace sp::map
