// The codec of maps and changes. A map is: a version byte, its index, the cluster row, then for
// each table a count and its rows in the order of their keys. A table that came with a feature
// level is only there from that level on, so that nobody older meets it.
#include "cluster/map/command.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/field_codec.h"
#include "cluster/map/host_secrets.h"
#include "platform/base/assert.h"
#include "platform/base/checksum.h"

namespace sp::map {
namespace {

constexpr uint8_t map_format = 1;

constexpr bool tables_are_in_order() {
  int expected = static_cast<int>(Table::cluster);
  bool in_order = true;
#define SP_TABLE(NAME, NUMBER, ...) in_order &= ++expected == (NUMBER);
#include "cluster/map/tables.def"
#undef SP_TABLE
  return in_order;
}
static_assert(tables_are_in_order(), "tables.def: each number is one more than the one before");

// Readers of these rows divide by k, and go through both lists by one position.
bool is_scheme(size_t data) { return data == 2 || data == 4 || data == 8; }
using map::is_sound;
bool is_sound(const Coding& row) { return is_scheme(row.data); }
bool is_sound(const Band& row) {
  return is_scheme(row.columns.size() - parity_columns) && row.wanted.size() == row.columns.size();
}
bool is_sound(const Departure& row) {
  return row.pass.empty() || row.pass.size() == row.volumes.size();
}
template <class Row>
bool is_sound(const Row&) {
  return true;
}

template <class Row>
bool has_table(const Map& map) {
  return map.cluster.feature_level >= Rows<Row>::level;
}

template <class Row>
bool decode_rows(Decoder& decoder, Map& map) {
  auto& rows = Rows<Row>::in(map);
  rows.clear();
  const uint32_t count = decoder.count(Rows<Row>::count_max);
  for (uint32_t i = 0; i < count; ++i) {
    Row row;
    decoder.get(row);
    if (decoder.failed() || !is_sound(row)) return false;
    const auto key = Rows<Row>::key(row);
    if (!rows.empty() && !(rows.rbegin()->first < key)) return false;
    rows.emplace_hint(rows.end(), key, std::move(row));
  }
  return !decoder.failed();
}

template <class Row>
bool apply_row(Map& map, const Change& change) {
  const auto key = decode_value<typename Rows<Row>::Key>(change.key);
  if (!key) return false;
  auto& rows = Rows<Row>::in(map);
  if (!change.row) {
    rows.erase(*key);
    return true;
  }
  auto row = decode_value<Row>(*change.row);
  if (!row || Rows<Row>::key(*row) != *key || !is_sound(*row)) return false;
  rows.insert_or_assign(*key, std::move(*row));
  return true;
}

void put_map(Encoder& encoder, const Map& map, bool with_buckets, bool with_secrets) {
  encoder.put(map.index);
  encoder.put(map.cluster);
  for_each_row_type([&]<class Row>(std::type_identity<Row>) {
    if (!has_table<Row>(map)) return;
    const auto& rows = Rows<Row>::in(map);
    const bool left_out = (goes_with_buckets(Rows<Row>::table) && !with_buckets) ||
                          (std::is_same_v<Row, HostSecret> && !with_secrets);
    encoder.put(static_cast<uint32_t>(left_out ? 0 : rows.size()));
    if (left_out) return;
    scan_rows(rows, {}, [&encoder](const Row& row) {
      encoder.put(row);
      return true;
    });
  });
}

bool get_map(Decoder& decoder, Map& map) {
  decoder.get(map.index);
  decoder.get(map.cluster);
  bool sound = !decoder.failed();
  for_each_row_type([&]<class Row>(std::type_identity<Row>) {
    sound = sound && (!has_table<Row>(map) || decode_rows<Row>(decoder, map));
  });
  return sound;
}

std::vector<std::byte> encode_map(const Map& map, bool with_buckets, bool with_secrets) {
  Writer out;
  out.number(map_format);
  encode_whole(out, [&](Encoder& encoder) { put_map(encoder, map, with_buckets, with_secrets); });
  return std::move(out).take();
}

}  // namespace

std::vector<std::byte> encode(const Map& map, bool with_buckets) {
  return encode_map(map, with_buckets, true);
}

std::vector<std::byte> encode_without_secrets(const Map& map, bool with_buckets) {
  return encode_map(map, with_buckets, false);
}

std::optional<Map> decode_map(Bytes bytes) {
  Reader in(bytes);
  if (in.number<uint8_t>() != map_format) return std::nullopt;
  Map map;
  if (!decode_whole(in.rest(), [&map](Decoder& decoder) { return get_map(decoder, map); }))
    return std::nullopt;
  return map;
}

uint32_t feature_level_of(Bytes map) {
  Reader in(map);
  if (in.number<uint8_t>() != map_format) return 0;
  (void)in.number<uint64_t>();
  Decoder decoder(in);
  Cluster cluster;
  decoder.get(cluster);
  return decoder.failed() ? 0 : cluster.feature_level;
}

void encode(Writer& writer, const Change& change) {
  writer.number(change.table).text(as_text(change.key));
  writer.number(uint8_t{change.row.has_value()});
  if (change.row) writer.text(as_text(*change.row));
}

std::optional<Change> decode_change(Reader& reader) {
  const auto take = [&reader]() -> std::vector<std::byte> {
    const Bytes bytes =
        reader.raw(reader.number<uint32_t>());  // bounded by what is left in the reader
    return {bytes.begin(), bytes.end()};
  };
  Change change;
  const auto table = reader.number<uint8_t>();
  change.table = static_cast<Table>(table);
  change.key = take();
  const auto has_row = reader.number<uint8_t>();
  if (has_row == 1) change.row = take();
  const bool known =
      table >= static_cast<uint8_t>(Table::cluster) && table <= static_cast<uint8_t>(table_last);
  if (reader.failed() || !known || has_row > 1) return std::nullopt;
  return change;
}

bool apply(Map& map, const Change& change) {
  if (change.table == Table::cluster) {
    if (!change.key.empty() || !change.row) return false;
    auto row = decode_value<Cluster>(*change.row);
    if (!row) return false;
    map.cluster = std::move(*row);
    return true;
  }
  bool applied = false;
  for_each_row_type([&]<class Row>(std::type_identity<Row>) {
    if (Rows<Row>::table == change.table) applied = apply_row<Row>(map, change);
  });
  return applied;
}

std::vector<Change> rows(const Map& map) {
  std::vector<Change> changes{to_change(map.cluster)};
  for_each_row_type([&]<class Row>(std::type_identity<Row>) {
    for (const auto& [key, row] : Rows<Row>::in(map)) changes.push_back(to_change(row));
  });
  return changes;
}

// A removed row has no content. The mix after the checksum, which is linear, keeps sums of related
// rows apart.
uint64_t row_hash(const Change& change) {
  if (!change.row) return 0;
  const auto key_size = static_cast<uint32_t>(change.key.size());
  uint64_t crc = crc64(struct_bytes(change.table));
  crc = crc64(struct_bytes(key_size), crc);
  crc = crc64(change.key, crc);
  return mix64(crc64(*change.row, crc));
}

}  // namespace sp::map
