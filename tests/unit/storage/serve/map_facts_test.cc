#include "storage/serve/map_facts.h"

#include <doctest/doctest.h>

#include <functional>

namespace sp::serve {
namespace {

bool same(const VolumeFacts& a, const VolumeFacts& b) {
  const auto alike = [](const VolumeFacts::Attachment& one, const VolumeFacts::Attachment& other) {
    return one.client == other.client && one.generation == other.generation &&
           one.may_write == other.may_write;
  };
  return a.exists == b.exists && a.is_snapshot == b.is_snapshot && a.is_held == b.is_held &&
         a.is_switched == b.is_switched && a.striping.first == b.striping.first &&
         a.striping.set_count == b.striping.set_count && a.root == b.root &&
         a.guaranteed_iops == b.guaranteed_iops && a.end == b.end &&
         alike(a.attachment_first, b.attachment_first) &&
         std::equal(a.attachments_further.begin(), a.attachments_further.end(),
                    b.attachments_further.begin(), b.attachments_further.end(), alike) &&
         a.stand.layer == b.stand.layer && a.stand.below == b.stand.below;
}

std::vector<map::Change> difference(const map::Map& before, const map::Map& after) {
  std::vector<map::Change> changes;
  const auto find = [](const std::vector<map::Change>& rows, const map::Change& row) {
    return std::find_if(rows.begin(), rows.end(), [&](const map::Change& other) {
      return other.table == row.table && other.key == row.key;
    });
  };
  const auto old_rows = rows(before), new_rows = rows(after);
  for (const map::Change& row : new_rows) {
    const auto old = find(old_rows, row);
    if (old == old_rows.end() || old->row != row.row) changes.push_back(row);
  }
  for (const map::Change& row : old_rows) {
    if (find(new_rows, row) == new_rows.end())
      changes.push_back({row.table, row.key, std::nullopt});
  }
  return changes;
}

map::Map some_map() {
  map::Map map;
  map.index = 1;
  map.cluster.volume_last = 9;
  for (const GroupId group : {1, 2}) {
    map.groups[group].id = group;
    map.groups[group].set_count = 64;
  }
  for (const VolumeId id : {5u, 6u}) {
    map.volumes[id].id = map.volumes[id].root = id;
    map.volumes[id].group = 2;
    map.volumes[id].size_bytes = 1u << 30;
  }
  return map;
}

TEST_CASE("what is remembered of volumes is what the map says after every change of it") {
  map::Map map = some_map();
  const std::vector<std::function<void()>> edits = {
      [&] {
        map.attachments[{5, 3}] = {.volume = 5, .client = 3, .generation = 1};
      },
      [&] {
        map.attachments[{5, 2}] = {.volume = 5, .client = 2, .generation = 2};
      },
      [&] {
        map.attachments[{5, 3}].generation = 3;
      },
      [&] {
        map.attachments[{5, 2}].rights = map::Rights::read_only;
      },
      [&] {
        map.attachments.erase({5, 2});
      },
      [&] {
        map.attachments.erase({5, 3});
      },
      [&] { map.volumes[6].size_bytes = 4096; },
      [&] { map.volumes[6].limits.guaranteed_iops = 100; },
      [&] {  // a snapshot of 5
        map.volumes[8] = map.volumes[5];
        map.volumes[8].id = 8;
        map.layers[5] = {.id = 5, .parent = 0, .writer = 5, .holders = 1, .children = 1};
        map.layers[9] = {.id = 9, .parent = 5, .writer = 5, .holders = 1, .children = 0};
        map.lineages[5] = {.volume = 5, .layer = 9, .cut = 8};
        map.lineages[8] = {.volume = 8, .layer = 5, .frozen = true, .source = 5, .cut = 8};
      },
      [&] { map.lineages[5].cut = map.lineages[8].cut = 0; },
      [&] { map.layers[9].parent = 0; },
      [&] { map.moves[6] = {.volume = 6, .phase = map::MovePhase::switched}; },
      [&] { map.volumes[6].group = 1, map.volumes[6].root = 7; },
      [&] { map.moves.clear(); },
      [&] { map.volumes.erase(6); },
  };
  MapFacts facts;
  facts.map_changed(map, {});
  for (size_t i = 0; i < edits.size(); ++i) {
    CAPTURE(i);
    for (const VolumeId id : {5u, 6u, 8u}) facts.volume(map, id);
    const map::Map before = map;
    edits[i]();
    ++map.index;
    facts.map_changed(map, difference(before, map));
    MapFacts fresh;
    fresh.map_changed(map, {});
    bool changed = false;
    for (const VolumeId id : {5u, 6u, 8u}) {
      CAPTURE(id);
      CHECK(same(facts.volume(map, id), fresh.volume(map, id)));
      MapFacts earlier;
      earlier.map_changed(before, {});
      changed = changed || !same(earlier.volume(before, id), fresh.volume(map, id));
    }
    CHECK(changed);  // else the step shows nothing
  }
}

TEST_CASE("which process a client is follows the map") {
  map::Map map = some_map();
  MapFacts facts;
  facts.map_changed(map, {});
  const ServiceId service{ServiceKind::client, 3, 1};
  CHECK_EQ(facts.start_of(map, 3), 0);
  for (const uint64_t start_id : {7u, 8u}) {
    const map::Map before = map;
    map.services[service] = {.id = service, .start_id = start_id};
    ++map.index;
    facts.map_changed(map, difference(before, map));
    CHECK_EQ(facts.start_of(map, 3), start_id);
  }
  map.services[service].start_id = 9;  // and is about to be told
  ++map.index;
  CHECK_EQ(facts.start_of(map, 3), 9);
}

TEST_CASE("a request between a change of the map and the word of it is held against the new map") {
  map::Map map = some_map();
  map.attachments[{5, 3}] = {.volume = 5, .client = 3, .generation = 1};
  MapFacts facts;
  facts.map_changed(map, {});
  REQUIRE_NE(facts.volume(map, 5).attachment(3), nullptr);
  map.attachments.clear();
  ++map.index;
  CHECK_EQ(facts.volume(map, 5).attachment(3), nullptr);
}

TEST_CASE("a deleted snapshot is merged into the layer below it") {
  map::Map map = some_map();
  map.lineages[5].volume = 5;
  map.lineages[5].layer = 9;
  map.layers[5] = {.id = 5, .parent = 0, .writer = 5, .holders = 0, .children = 1};
  map.layers[7] = {.id = 7, .parent = 5, .writer = 5, .holders = 0, .children = 1};
  map.layers[9] = {.id = 9, .parent = 7, .writer = 5, .holders = 1, .children = 0};
  MapFacts facts;
  facts.map_changed(map, {});
  CHECK_NE(facts.ghosts_hash(map), 0);
  REQUIRE_EQ(facts.merges(map).size(), 1);
  CHECK_EQ(facts.merges(map).front().from, 7);
  CHECK_EQ(facts.merges(map).front().into, 5);
  CHECK_EQ(facts.merges(map).front().group, 2);
}

}  // namespace
}  // namespace sp::serve
