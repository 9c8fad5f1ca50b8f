// Codecs of maps, changes and commands: round trips, and bytes from an enemy.
#include <doctest/doctest.h>

#include <algorithm>

#include "cluster/map/command.h"
#include "cluster/map/map.h"
#include "platform/base/checksum.h"
#include "samples.h"

namespace sp::map {
namespace {

// Calls f with every cut and with many single changes of the bytes.
template <class F>
void attack(const std::vector<std::byte>& bytes, F f) {
  for (size_t size = 0; size < bytes.size(); ++size) f(Bytes(bytes).first(size), true);
  for (size_t at = 0; at < bytes.size(); ++at) {
    for (const int value : {0x01, 0x80, 0xff}) {
      auto changed = bytes;
      changed[at] ^= static_cast<std::byte>(value);
      f(changed, false);
    }
  }
}

}  // namespace

TEST_CASE("a map survives its codec, with or without buckets") {
  const Map map = full_map();
  const auto bytes = encode(map, true);
  const auto back = decode_map(bytes);
  REQUIRE(back.has_value());
  CHECK(encode(*back, true) == bytes);
  CHECK_EQ(back->disks.at(10).device, "/dev/x");
  CHECK(back->sets.at({1, 3}).target == std::vector<DiskId>{10, 11, 12});
  CHECK(back->cluster.active_mgmt == map.cluster.active_mgmt);
  CHECK(decode_map(encode(map, false))->buckets.empty());
}

TEST_CASE("a map follows its rows as changes, and rows that differ have different hashes") {
  const Map map = full_map();
  Map copy;
  for (const Change& change : rows(map)) {
    Writer out;
    encode(out, change);
    Reader in(out.view());
    const auto back = decode_change(in);
    REQUIRE((back.has_value() && in.finished()));
    CHECK(apply(copy, *back));
    Change other = change;
    (*other.row)[0] ^= std::byte{1};
    CHECK(row_hash(other) != row_hash(change));
  }
  copy.index = map.index;
  CHECK(encode(copy, true) == encode(map, true));
  for (Change change : rows(map)) {
    if (change.table == Table::cluster) continue;
    change.row.reset();
    CHECK_EQ(row_hash(change), 0);
    CHECK(apply(copy, change));
  }
  CHECK_EQ(rows(copy).size(), 1);
}

TEST_CASE("a map below a feature level is encoded as older versions know it") {
  Map map = full_map();
  CHECK_EQ(feature_level_of(encode(map, true)), level_of_clock);
  const size_t knowing = encode(map, true).size();
  size_t eighth = 0;  // one row of each table, and their count
  for (const Change& change : rows(map))
    if (change.table >= Table::clock && change.table < Table::node_key)
      eighth += 4 + change.row->size();
  map.cluster.feature_level = level_of_moves;
  const size_t moving = encode(map, true).size();
  CHECK_EQ(moving, knowing - eighth);
  map.cluster.feature_level = 3;
  const size_t newest = encode(map, true).size();
  const size_t move = 4 + 4 + 4 + 4 + 1 + 4 + 4 + 4 + 8 + 1 + 16 + 8, trim = 4 + 4 + 4;
  CHECK_EQ(newest, moving - move - trim);
  map.cluster.feature_level = 2;
  const size_t second = encode(map, true).size();
  const size_t layer = 4 + 20, lineage = 4 + 4 + 4 + 1 + 4 + 4 + 8, cut = 4 + 4 + 8 + 8 + 8;
  CHECK_EQ(second, newest - layer - lineage - cut);
  map.cluster.feature_level = 1;
  const auto bytes = encode(map, true);
  CHECK_EQ(bytes.size(), second - 4 - 2 - 4 - 3 - 4 - 10);
  REQUIRE(decode_map(bytes).has_value());
  CHECK(decode_map(bytes)->removed_nodes.empty());
  CHECK(decode_map(bytes)->layers.empty());
  CHECK_EQ(feature_level_of(bytes), 1);
  CHECK_EQ(feature_level_of(Bytes(bytes).first(5)), 0);
}

TEST_CASE("a change whose key is not its row's, or that removes the cluster, is refused") {
  auto changes = rows(full_map());
  Map map;
  std::swap(changes[1].key, changes[3].key);
  CHECK_FALSE(apply(map, changes[1]));
  changes[0].row.reset();
  CHECK_FALSE(apply(map, changes[0]));
}

TEST_CASE("a coding without a scheme, or a band that has not the columns of one, is refused") {
  Map no_scheme = full_map(), uneven = full_map(), narrow = full_map(), follower;
  no_scheme.codings.at(1).data = 0;
  uneven.bands.at({1, 1}).wanted.pop_back();
  narrow.bands.at({1, 1}) = {{1, 1}, 71, {10}, {10}};
  for (const Map* map : {&no_scheme, &uneven, &narrow}) {
    CHECK_FALSE(decode_map(encode(*map, true)).has_value());
    const auto is_taken = [&follower](const Change& change) { return apply(follower, change); };
    CHECK_FALSE(std::ranges::all_of(rows(*map), is_taken));
  }
}

TEST_CASE("damaged maps and changes are refused or are other maps, never worse") {
  const auto bytes = encode(full_map(), true);
  attack(bytes, [](Bytes hostile, bool cut) {
    const auto map = decode_map(hostile);
    if (cut) CHECK_FALSE(map.has_value());
    if (map) CHECK(std::ranges::equal(encode(*map, true), hostile));  // one form only
  });
  for (const Change& change : rows(full_map())) {
    Writer out;
    encode(out, change);
    attack({out.view().begin(), out.view().end()}, [](Bytes hostile, bool cut) {
      Reader in(hostile);
      const auto back = decode_change(in);
      if (cut) CHECK_FALSE(back.has_value());
      Map map;
      if (back) (void)apply(map, *back);
    });
  }
}

TEST_CASE("every command survives its codec, and damaged ones are refused or are other commands") {
  const auto all = samples();
  std::vector<uint8_t> numbers;
  for (const Command& command : all) numbers.push_back(command.number());
  REQUIRE(std::ranges::is_permutation(numbers, command_numbers()));
  for (size_t i = 0; i < all.size(); ++i) {
    CAPTURE(name(all[i]));
    const auto bytes = encode(all[i]);
    const auto back = decode(bytes);
    REQUIRE(back.has_value());
    CHECK_EQ(back->number(), all[i].number());
    CHECK(encode(*back) == bytes);
    attack(bytes, [](Bytes hostile, bool cut) {
      const auto command = decode(hostile);
      if (cut) CHECK_FALSE(command.has_value());
      if (command) CHECK(std::ranges::equal(encode(*command), hostile));
    });
  }
  CHECK_FALSE(decode({}).has_value());
}

TEST_CASE("objects of a volume take the sets in turn, and clones share the sets of their root") {
  Map map = full_map();
  const Volume& volume = map.volumes.at(3);
  const SetId first = set_of(map, volume, 0);
  for (uint32_t i = 0; i < 200; ++i) CHECK_EQ(set_of(map, volume, i).index, (first.index + i) % 64);
  Volume clone = volume;
  clone.id = 99;
  CHECK(set_of(map, clone, 7) == set_of(map, volume, 7));
}

TEST_CASE("the map answers who a volume, a disk's server and an attachment are") {
  Map map = full_map();
  CHECK_EQ(map.find_volume("v")->id, 3);
  CHECK_EQ(map.find_volume("~3")->id, 3);
  for (const char* name : {"w", "~4", "~", "~3x"}) CHECK(map.find_volume(name) == nullptr);
  CHECK(map.disk_serves(10));
  map.services.begin()->second.up = false;
  CHECK_FALSE(map.disk_serves(10));
  CHECK(map.server_of(11) == nullptr);
  CHECK(map.attachment(3, 1) != nullptr);
  CHECK(map.attachment(3, 2) == nullptr);
}

}  // namespace sp::map
