// A table with packed rows gives the same answers as a std::map.
#include <doctest/doctest.h>

#include "cluster/map/field_codec.h"
#include "cluster/map/journal.h"
#include "platform/io/random.h"
#include "samples.h"

namespace sp::map {
namespace {

Volume drawn_volume(io::Random& random, VolumeId id) {
  Volume row;
  row.id = id;
  row.name.assign(random.below(limits::name_bytes_max), 'n');
  row.size_bytes = random.number();
  if (random.below(2) == 0) row.tags["key"] = std::to_string(random.number());
  if (random.below(2) == 0) row.tenant = "in the tail of the encoding";
  return row;
}

template <class Table>
std::vector<std::byte> scanned(const Table& table, std::optional<VolumeId> after, size_t count) {
  Writer out;
  const bool has_all = scan_rows(table, after, [&](const Volume& row) {
    out.raw(encode_value(row));
    return --count > 0;
  });
  out.number(static_cast<uint8_t>(has_all));
  return std::move(out).take();
}

std::vector<std::byte> sliced(const Map& map) {
  Writer out;
  RowSlicer slicer;
  for (bool has_more = true; has_more;) has_more = slicer.next(map, out, out.size() + 300);
  return std::move(out).take();
}

TEST_CASE("no answer of a table depends on which rows are packed") {
  io::SeededRandom random(1);
  for (const VolumeId distance : {1U, 21U, 64U}) {
    PackableTable<Volume> table;
    std::map<VolumeId, Volume> model;
    for (int step = 0; step < 10'000; ++step) {
      const VolumeId id = static_cast<VolumeId>(random.below(200)) * distance;
      REQUIRE_EQ(table.contains(id), model.contains(id));
      switch (random.below(6)) {
        case 0: table.insert_or_assign(id, model[id] = drawn_volume(random, id)); break;
        case 1: REQUIRE_EQ(table.erase(id), model.erase(id)); break;
        case 2: table.pack(random.below(4)); break;
        case 3: REQUIRE_EQ(table.find(id) != table.end(), model.contains(id)); break;
        case 4: REQUIRE(scanned(table, id, 10) == scanned(model, id, 10)); break;
        default: REQUIRE_EQ(table.size(), model.size());
      }
    }
    CHECK(scanned(table, {}, SIZE_MAX) == scanned(model, {}, SIZE_MAX));
    REQUIRE_FALSE(table.packed().empty());
    const std::map<VolumeId, Volume> iterated(table.begin(), table.end());
    CHECK(encode_value(iterated) == encode_value(model));
  }
}

TEST_CASE("a server writes the same state from packed rows, and unpacks none for that") {
  io::SeededRandom random(2);
  Map map = full_map();
  for (VolumeId id = 100; id < 300; ++id) map.volumes[id] = drawn_volume(random, id);
  Map packed = map;
  packed.volumes.pack(SIZE_MAX);
  packed.lineages.pack(SIZE_MAX);
  CHECK_EQ(packed.volumes.at(200).name, map.volumes.at(200).name);
  CHECK(encode(packed, true) == encode(map, true));
  CHECK(sliced(packed) == sliced(map));
  CHECK_EQ(packed.volumes.unpacked().size(), 1);
  CHECK(packed.lineages.unpacked().empty());
}

TEST_CASE("a packed volume is not taken for a deleted one") {
  Map map;
  map.cluster.volume_last = 2;
  map.volumes[1].id = 1;
  map.volumes.pack(1);
  CHECK_FALSE(map.is_deleted(1));
  CHECK(map.is_deleted(2));
}

}  // namespace
}  // namespace sp::map
