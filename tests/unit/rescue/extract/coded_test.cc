// Coded data out of bare disks: from their columns, or computed, or named as lost.
#include <deque>
#include <set>

#include "cluster/stripe/head.h"
#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "unit/rescue/extract/rig.h"

using namespace sp;
using namespace sp::test;

namespace {

using Outcome = TwoDisks::Outcome;
constexpr auto lost = replicate::DamageMap::Kind::lost;

// A group of k sets, and k + 2 disks: disk i has column i, and a copy of each set. The second unit
// of the volume is coded, so that notes lie behind the first block of their objects.
struct Striped {
  const uint32_t k;
  std::deque<TestDisk> disks;
  map::Map map;
  uint16_t shift = 0;
  uint64_t sequence = 0;
  stripe::Stripe stripe{{web, 2}, 1, stripe::number_of({1, 0}, 1, 5)};
  std::vector<std::vector<uint16_t>> members;

  explicit Striped(uint32_t k_, bool with_state = true) : k(k_) {
    map.index = 10;
    map.cluster.feature_level = 8;
    map.cluster.volume_last = 20;
    map.groups[1] = {1, "t", k, 3, 2, ""};
    map.codings[1] = {1, static_cast<uint8_t>(k), 0, 0, 3};
    std::vector<DiskId> ids;
    for (DiskId id = 100; id < 102 + k; ++id) {
      TestDisk& disk = disks.emplace_back(id);
      map.cluster.id = disk.superblock.cluster;
      map.disks[id].id = id;
      ids.push_back(id);
      for (uint16_t index = 0; index < k; ++index)
        REQUIRE(disk.rig.put_set({{1, index}, 1, false, {}}).ok());
    }
    map.bands[{1, 0}] = {{1, 0}, 3, ids, ids};
    for (uint16_t index = 0; index < k; ++index) {
      map::DiskSet& row = map.sets[{1, index}];
      row.id = {1, index};
      row.acting = row.base = row.target = ids;
    }
    map::Volume& volume = map.volumes[web];
    volume.id = web;
    volume.name = "web";
    volume.group = 1;
    while (map::striping_of(map, volume).first.index != 1) ++volume.root;
    shift = 1;
    volume.size_bytes = uint64_t{object(k - 1).index + 1} * limits::object_bytes;
    map.layers[old_layer] = {old_layer, 0, web, 0, 1};
    map.layers[web] = {web, old_layer, web, 1, 0};
    map.lineages[web] = {web, web, false, 0, 0, 0};
    for (uint16_t q = 0; q < k; ++q) members.push_back({q, uint16_t(q + 1), uint16_t(q + 2), 900});
    members[0].insert(members[0].end(), {1000, 1001});
    if (k > 2) members[2].clear();
    code();
    if (with_state)
      for (TestDisk& disk : disks) disk.keep(map);
  }

  ObjectId object(uint32_t q) const { return *stripe::member_of(stripe.unit, shift, k, q); }
  uint32_t at(uint32_t q, uint32_t block) const { return object(q).index * 1024 + block; }
  static uint64_t stamp(uint32_t q, uint32_t block) { return 1 + q * 1024 + block; }

  void put(uint32_t position, ObjectId stored, Version number, std::vector<uint16_t> numbers,
           const Buffer& data, std::optional<uint32_t> on = {}) {
    StoreRig& rig = disks[on.value_or(position)].rig;
    store::ObjectState state{stored, map::stored_as({{1, 0}, uint8_t(position)}, k), number, {}};
    REQUIRE(rig.put_set({state.set, k, false, Version::from_packed(3)}).ok());
    const auto crcs = crcs_of(data);
    for (size_t i = 0; i < crcs.size(); ++i) {
      if (numbers.size() == i) numbers.push_back(static_cast<uint16_t>(i));
      state.blocks.push_back({numbers[i], number, crcs[i]});
    }
    REQUIRE(rig.apply(state, numbers, data).ok());
  }
  // On all copies; they have not heard that it is decided.
  void order(uint32_t q, ObjectId stored, uint16_t block, const Buffer& data) {
    const auto record = StoreRig::record(store::WriteKind::data, stored, block, 1,
                                         Version(1, ++sequence), {1, uint16_t(q)});
    const auto crcs = crcs_of(data);
    for (TestDisk& disk : disks) {
      const auto prepare = [&](store::Store::Done done) {
        disk.rig.store->prepare(record, crcs, data, 0, std::move(done));
      };
      REQUIRE(disk.rig.blocking(prepare).ok());
    }
  }
  void note(uint32_t q, const stripe::BlockSet& counting) {
    const auto place = stripe::note_of(object(q), k);
    const stripe::Part part{stripe.number, stripe.shelf, uint8_t(k), 6, 10, 6, counting};
    order(q, place.object, place.block, encode(stripe::Note{{part}}));
  }
  void code() {
    stripe::Head head{stripe.number, shift, std::vector<stripe::BlockSet>(k)};
    std::vector<Buffer> data(k);
    std::vector<Bytes> bytes(k);
    std::vector<uint64_t> crcs;
    for (uint32_t q = 0; q < k; ++q) {
      if (members[q].empty()) continue;
      data[q] = Buffer::allocate(members[q].size() * 4096);
      for (size_t row = 0; row < members[q].size(); ++row) {
        head.members[q].set(members[q][row]);
        std::memcpy(data[q].data() + row * 4096, block_of(stamp(q, members[q][row])).data(), 4096);
      }
      bytes[q] = data[q].bytes();
      for (const uint64_t crc : crcs_of(data[q])) crcs.push_back(crc);
      put(q, stripe::object_of(stripe, k, q), stripe.number, members[q], data[q]);
      note(q, head.members[q]);
    }
    const Buffer parity[] = {Buffer::zeroed(6 * 4096), Buffer::zeroed(6 * 4096)};
    stripe::make_parity(k, bytes, parity[0].mutable_bytes(), parity[1].mutable_bytes());
    for (const uint32_t q : {k, k + 1}) {
      put(q, stripe::object_of(stripe, k, q), stripe.number, {}, parity[q - k]);
      put(q, stripe::head_of(stripe, k, q), stripe.number, {}, encode(head, crcs));
    }
  }

  Outcome read(const std::set<uint32_t>& without = {}, const std::string& name = "web",
               bool deleted = false) {
    bare::ReadRequest request;
    request.name = name;
    request.deleted = deleted;
    request.skip_damaged = true;
    std::map<std::string, TestDisk*> given;
    for (uint32_t i = 0; i < disks.size(); ++i)
      if (!without.contains(i)) given[request.disks.emplace_back(std::to_string(i))] = &disks[i];
    return TwoDisks::read_from(given, request);
  }
  bool has_all(const Outcome& read) const {
    bool all = read.status->ok() && read.damage.bytes(lost) == 0;
    for (uint32_t q = 0; q < k; ++q)
      for (const uint16_t block : members[q]) all &= read.holds(at(q, block), stamp(q, block));
    return all;
  }
};

}  // namespace

TEST_CASE("coded data are read without any two of the disks, and named as lost without three") {
  Striped two(2);
  for (uint32_t one = 0; one < 4; ++one)
    for (uint32_t other = one; other < 4; ++other) CHECK(two.has_all(two.read({one, other})));
  Striped four(4);
  CHECK(four.has_all(four.read({0, 3})));
  CHECK(four.has_all(four.read({1, 2, 4})));  // column 2 has nothing
  const Outcome read = four.read({0, 1, 5});
  CHECK(read.damage.bytes(lost) == 8 * 4096);
  CHECK(read.damage.lost_text().find("bring disk 100, 101, 105") != std::string::npos);
  CHECK(read.holds(four.at(0, 1001), four.stamp(0, 1001)));  // the only block of its row
  CHECK(read.holds(four.at(3, 900), four.stamp(3, 900)));
}

TEST_CASE("each row stands two damaged blocks of its own, and either head will do") {
  Striped it(2);
  const auto rot = [&it](uint32_t q, uint16_t block) {
    it.disks[q].rot(stripe::object_of(it.stripe, 2, q), block);
  };
  rot(0, 0), rot(1, 1);             // row 0
  rot(0, 1), rot(2, 1);             // row 1
  rot(1, 3), rot(2, 2), rot(3, 2);  // row 2
  it.disks[2].rot(stripe::head_of(it.stripe, 2, 2), 0);
  const Outcome read = it.read();
  CHECK(read.damage.bytes(lost) == 4096);
  for (const uint32_t block : {0, 1, 2}) CHECK(read.holds(it.at(0, block), it.stamp(0, block)));
  for (const uint32_t block : {1, 2}) CHECK(read.holds(it.at(1, block), it.stamp(1, block)));
}

TEST_CASE("another stripe on the shelf, or parity that is wrong, gives no data") {
  Striped it(2);
  const Version later = stripe::number_of({1, 0}, 1, 6);
  it.put(0, stripe::object_of(it.stripe, 2, 0), later, it.members[0], block_of(77, 6), 3);
  CHECK(it.has_all(it.read()));
  CHECK(it.has_all(it.read({0})));
  Striped wrong(2);
  wrong.put(2, stripe::object_of(wrong.stripe, 2, 2), wrong.stripe.number, {}, block_of(77, 6), 3);
  CHECK(wrong.read({0, 2}).damage.bytes(lost) == 6 * 4096);
}

TEST_CASE("plain blocks lie above the note, the note above holes and parents") {
  Striped it(2);
  const ObjectId object = it.object(0);
  for (const uint16_t block : {1, 2, 3}) it.order(0, {old_layer, object.index}, block, block_of(7));
  it.order(0, object, 0, block_of(8));
  const Buffer holes = Buffer::zeroed(4096);
  holes.data()[0] = std::byte{6};  // blocks 1 and 2
  it.order(0, {web | map::hole_bit, object.index}, 0, holes);
  it.note(0, stripe::BlockSet(3));
  const Outcome read = it.read({0});
  CHECK(read.holds(it.at(0, 0), 8));
  CHECK(read.holds(it.at(0, 1), it.stamp(0, 1)));
  CHECK(read.is_zero(it.at(0, 2)));
  CHECK(read.holds(it.at(0, 3), 7));
  CHECK(read.is_zero(it.at(0, 900)));
}

TEST_CASE("without its note all of an object is lost that is not plain") {
  Striped it(2);
  it.order(0, it.object(0), 0, block_of(8));
  for (uint32_t q = 0; q < 2; ++q) {
    const auto place = stripe::note_of(it.object(q), 2);
    for (uint32_t disk = q; disk < 4; ++disk) {
      it.disks[disk].rig.store->decide({1, uint16_t(q)}, Version(1, it.sequence));
      it.disks[disk].rot(place.object, place.block);
    }
  }
  const Outcome read = it.read();
  CHECK(read.damage.bytes(lost) == limits::object_bytes - 4096);
  CHECK(read.holds(it.at(0, 0), 8));
  CHECK(read.holds(it.at(1, 900), it.stamp(1, 900)));
}

TEST_CASE("coded data are listed and read when no disk has a state, and when they are deleted") {
  Striped stateless(4, false);
  const Outcome read = stateless.read({0, 4}, "9");
  CHECK(stateless.has_all(read));
  CHECK(read.image.size() == stateless.map.volumes[web].size_bytes);
  REQUIRE(read.listed.size() == 1);
  CHECK(read.listed[0].objects == 3);
  CHECK(read.listed[0].size_bytes == read.image.size());

  Striped deleted(2, false);
  for (TestDisk& disk : deleted.disks) REQUIRE(disk.rig.remove_volume(web | map::hole_bit).ok());
  CHECK_FALSE(deleted.read({}, "9").status->ok());
  CHECK(deleted.has_all(deleted.read({1}, "9", true)));
}

TEST_CASE("what an old table page has of a block does not hide its coded content when deleted") {
  for (const int checkpoints_after : {-1, 0, 1}) {  // -1: the disks have not heard of the deletion
    Striped it(2, false);
    const ObjectId object = it.object(0);
    it.order(0, object, 0, block_of(7));  // its copies are given back
    it.order(0, object, 1, block_of(8));  // lies above the note to the end
    for (TestDisk& disk : it.disks) {
      StoreRig& rig = disk.rig;
      for (const uint16_t q : {0, 1}) rig.store->decide({1, q}, Version(1, it.sequence));
      REQUIRE(rig.checkpoint().ok());
      REQUIRE(rig.discard(object, 0, 1, Version(1, it.sequence + 1), {1, 0}).ok());
      rig.store->decide({1, 0}, Version(1, it.sequence + 1));
      rig.store->forget_tombstones({1, 0}, Version(1, it.sequence + 1));
      REQUIRE(rig.checkpoint().ok());
      for (uint32_t epoch = 2; epoch < 140; ++epoch) disk.join(epoch);  // once round the log
      if (checkpoints_after >= 0)
        for (const VolumeId id : {web, web | map::hole_bit}) REQUIRE(rig.remove_volume(id).ok());
      if (checkpoints_after > 0) REQUIRE(rig.checkpoint().ok());
    }
    const Outcome read = it.read({}, "9", true);
    CHECK(read.holds(it.at(0, 0), it.stamp(0, 0)));
    CHECK(read.holds(it.at(0, 1), 8));
  }
}

TEST_CASE("without a state, columns tell how many sets there are when the last ones are missing") {
  // Of 8 sets: object 17 is on set 1, its note the third of its object, its column at place 17.
  const std::vector<bare::Sighting> seen{
      {stripe::stored(web, stripe::notes_bits, 1), {1, 1}, 2},
      {stripe::stored(web, stripe::data_bits, 17), {1, map::column_bit | 1}},
      {stripe::stored(web, stripe::data_bits, 22), {1, map::column_bit | 12}}};
  const bare::Spread spread = bare::spread_of(bare::Disks{}, seen);
  CHECK(spread.set_count == 8);
  CHECK(spread.objects == std::map<uint32_t, SetId>{{17, {1, 1}}, {22, {1, 6}}});
}
