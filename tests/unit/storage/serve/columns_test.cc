// Columns, their reader, their keeper, and their repair.
#include "column_rig.h"
#include "storage/serve/places.h"
#include "storage/serve/repair.h"

namespace sp::serve {
namespace {

using News = wire::ColumnNews;

ColumnStatus fetched(ColumnRig& rig, const wire::ColumnObject& what) {
  return rig.ask(wire::FetchColumn{what, {}}).first.status;
}

TEST_CASE("columns: only the disk that the row names takes and gives, and of the coder's epoch") {
  ColumnRig rig(2, 1);
  const Coded coded = rig.code(3, {1, 1});
  const Buffer data = coded.columns[0].data;
  const wire::PutColumn good{
      rig.what(coded, 0, false), rig.band().revision, {0}, test::crcs_of(data)};
  rig.band().wanted[0] = 5;
  std::vector<wire::PutColumn> bad(11, good);
  bad[0].what.uuid = 9;
  bad[1].what.uuid = bad[1].what.disk = 5;
  bad[2].what.column.position = 1;
  bad[3].what.column.position = 9;
  bad[4].what.head = true;
  bad[5].what.stripe.unit.index = stripe::places;
  bad[6].revision -= 1;
  bad[7].what.stripe.number = stripe::number_of({1, 0}, 2, 1);
  bad[8].blocks = {1024};
  bad[9].crcs = {1};
  bad[10].blocks = {0, 1}, bad[10].crcs = {1, 1};
  for (size_t i = 0; i < bad.size(); ++i) {
    CAPTURE(i);
    CHECK(rig.ask(bad[i], data).first.status == ColumnStatus::away);
    CHECK(fetched(rig, bad[i].what) == (i < 6 ? ColumnStatus::away : ColumnStatus::absent));
  }
  CHECK(rig.ask(good, data).first.status == ColumnStatus::ok);
  CHECK(fetched(rig, good.what) == ColumnStatus::ok);
  const Buffer other = test::block_of(77);
  wire::PutColumn again = good;
  again.crcs = test::crcs_of(other);
  CHECK(rig.ask(again, other).first.status == ColumnStatus::occupied);
  CHECK(rig.ask(good, data).first.status == ColumnStatus::ok);
  rig.rows.services[rig.self.service].start_id += 1;
  CHECK(fetched(rig, good.what) == ColumnStatus::away);
  rig.context.columns->sweep(rig.disk_of(0));
  CHECK_EQ(rig.context.columns->open_work(), "");
}

TEST_CASE("columns: a put replaces no stripe, and debris that is in its way goes") {
  ColumnRig rig(2);
  rig.come_to_rest();
  const Coded first = rig.seal(3, {4, 2}), late = rig.code(3, {3, 3});
  for (uint32_t position = 0; position < 4; ++position)
    CHECK(rig.put(late, position) == ColumnStatus::occupied);
  rig.come_to_rest();
  REQUIRE(rig.is_whole(first));
  rig.named = {};
  CHECK(rig.put(late, 2) == ColumnStatus::occupied);
  rig.come_to_rest();
  CHECK(rig.put(late, 2) == ColumnStatus::ok);
  CHECK(rig.has(late, 2));
}

TEST_CASE("columns: a drop counts once it is begun, and leaves nothing that keeps a stripe out") {
  ColumnRig rig(2);
  const Coded coded = rig.seal(3, {4, 2});
  bool dropped = false;
  rig.context.columns->drop(rig.seat(2), coded.stripe, [&](const Status& s) { dropped = s.ok(); });
  REQUIRE(fetched(rig, rig.what(coded, 2, false)) == ColumnStatus::absent);
  REQUIRE(rig.machine.reactor.run_until([&] { return dropped; }));
  CHECK_EQ(rig.disk_of(2).store->space().blocks_used, 0);
  rig.open(3);  // before the log has heard that the drop is forgotten
  rig.put_all(coded);
  rig.open(3);
  CHECK(rig.is_whole(coded));
}

TEST_CASE("columns: a drop counts while the device has not written it yet") {
  ColumnRig rig(2);
  const Coded coded = rig.seal(3, {4, 2});
  test::FakeMedium& medium = rig.media[rig.band().columns[2] - 1];
  medium.stop_at = medium.operations;
  rig.context.columns->drop(rig.seat(2), coded.stripe, [](const Status&) {});
  CHECK(fetched(rig, rig.what(coded, 2, false)) == ColumnStatus::absent);
}

TEST_CASE("columns: those of an earlier scheme go before one of the next is opened") {
  ColumnRig rig(2);
  const Coded coded = rig.code(3, {4, 2});
  const SetId old = map::stored_as({rig.band_id, 3}, 4);
  const ObjectId object = stripe::object_of(coded.stripe, 2, 0);
  store::Store& store = *rig.disk_of(0).store;
  const Buffer data = test::block_of(1);
  const std::vector<uint16_t> carried{9};
  bool stored = false;
  store.put_set({old, 4, false, Version::from_packed(6)}, [](Status) {});
  store.apply_recovered({object, old, {1, 1}, {{9, {1, 1}, crc64(data.bytes())}}}, carried, {},
                        data, [&](const Status& status) { stored = status.ok(); });
  REQUIRE(rig.machine.reactor.run_until([&] { return stored; }));
  CHECK(rig.put(coded, 0) == ColumnStatus::away);
  rig.machine.reactor.run_until([&] { return rig.context.columns->open_work().empty(); });
  CHECK(rig.put(coded, 0) == ColumnStatus::ok);
  CHECK_FALSE(store.set_record(old));
  rig.rows.codings.clear();
  rig.rows.bands.clear();
  rig.keeper.map_changed({});
  rig.come_to_rest();
  CHECK(store.sets().empty());
  CHECK_EQ(store.space().blocks_used, 0);
}

TEST_CASE("reader: each column is read with any one or two lost, or away") {
  for (const uint32_t k : {2u, 4u, 8u}) {
    ColumnRig rig(k);
    const Coded coded = rig.seal(3, {3, 2, 3, 1, 3, 2, 3, 3});
    const std::vector<DiskId> all = rig.band().columns;
    for (uint32_t a = 0; a < k + 2; ++a)
      for (uint32_t b = 0; b < k + 2; ++b) {
        CAPTURE(k * 100 + a * 10 + b);
        rig.band().columns[a] = 0;
        rig.rows.disks[all[b]].up = false;
        CHECK_EQ(rig.reads(coded, a), "ok");
        CHECK_EQ(rig.reads(coded, b), "ok");
        rig.band().columns = all;
        rig.rows.disks[all[b]].up = true;
      }
    CHECK_FALSE(rig.read(coded, 0)->computed);
    CHECK_EQ(rig.context.column_reader->reads_open(), 0);
  }
}

TEST_CASE("reader: losses are by row, zeros need no disk, and who is away is waited for") {
  ColumnRig rig(4);
  const Coded coded = rig.seal(3, {4, 1, 4, 0});
  rig.band().columns[0] = rig.band().columns[3] = 0;
  rig.rows.disks[2].up = false;
  CHECK_EQ(rig.reads(coded, 0), "ok");
  rig.band().columns[2] = 0;
  CHECK_EQ(rig.reads(coded, 0), "later");
  rig.band().columns[1] = 0;
  CHECK_EQ(rig.reads(coded, 0), "lost 0");
  rig.spoil(coded, 5, 2);
  CHECK_EQ(rig.reads(coded, 0), "lost 0 3");
}

TEST_CASE("reader: a computed read takes k rows and one block of the head, side by side") {
  ColumnRig rig(4, 0, 700);
  Coded coded = rig.seal(3, {200, 200, 200, 2});
  REQUIRE_EQ(coded.head.blocks(), 2);
  rig.rows.disks[3].up = false;
  CHECK_EQ(rig.reads(coded, 2), "ok");
  coded.columns[2].blocks = {coded.columns[2].blocks.back()};
  for (test::FakeMedium& medium : rig.media) medium.hold_reads = true;
  bool done = false;
  rig.context.column_reader->read(
      {rig.band_id, 2}, coded.stripe, coded.columns[2].blocks,
      [&](const auto& blocks) { done = blocks.ok() && blocks->computed; });
  rig.machine.reactor.run_until([] { return false; });
  std::string reads;
  for (test::FakeMedium& medium : rig.media) {
    reads += std::to_string(medium.held_reads.size());
    for (const auto& read : medium.held_reads) read();
  }
  CHECK_EQ(reads, "110020");
  CHECK(rig.machine.reactor.run_until([&] { return done; }));
}

TEST_CASE("reader: what is computed from wrong parity is never given out") {
  ColumnRig rig(2);
  const Coded coded = rig.code(3, {3, 3});
  *coded.columns[2].data.data() ^= std::byte{1};
  rig.seal(coded);
  rig.band().columns[0] = 0;
  CHECK_EQ(rig.reads(coded, 0), "ok");
  rig.band().columns[3] = 0;
  CHECK_EQ(rig.reads(coded, 0), "lost 0");
}

TEST_CASE("reader: damage and gaps are put right, also where both heads are damaged") {
  ColumnRig rig(2);
  rig.come_to_rest();
  const Coded coded = rig.seal(3, {30, 4}), gone = rig.seal(4, {3, 3});
  for (size_t row = 0; row < 30; ++row) rig.spoil(coded, 0, row);
  rig.spoil(coded, 1, 1);
  rig.spoil(coded, 2, 0, true);
  rig.spoil(coded, 3, 0, true);
  rig.context.columns->drop(rig.seat(1), gone.stripe, [](const Status&) {});
  rig.run(1);
  CHECK_EQ(rig.reads(coded, 0), "ok");
  CHECK_EQ(rig.reads(gone, 1), "ok");
  rig.come_to_rest();
  CHECK(rig.is_whole(coded));
  CHECK(rig.is_whole(gone));
  CHECK_EQ(rig.context.counters.blocks_repaired, 33);
}

TEST_CASE("keeper: what nobody needs goes, and what a loan or an unreadable note may need stays") {
  ColumnRig rig(2);
  std::vector<Coded> all;
  for (uint32_t i = 0; i < 24; ++i)
    all.push_back(rig.seal(rig.code(1 + i / 4, {2, 1}, i % 2 * 3, rig.layer + i / 2 % 2)));
  for (size_t i = 0; i < all.size(); ++i) {
    if (i % 3 != 0) rig.named[0].erase(all[i].stripe);
    if (i % 3 == 1) rig.named[1].erase(all[i].stripe);
  }
  rig.named[1][all[1].stripe] = {all[1].stripe};
  rig.unknown = {all[4].stripe.unit};
  rig.stalls = 9;
  rig.run(60);
  uint64_t blocks = 0;
  for (size_t i = 0; i < all.size(); ++i) {
    const bool stays = i % 3 != 1 || i == 1 || i == 4;
    CHECK_EQ(rig.is_whole(all[i]), stays);
    blocks += stays ? 9 : 0;
  }
  CHECK_EQ(rig.sum(&News::blocks), blocks);
  CHECK_EQ(rig.proposed.size(), 7);  // one block of three counts, and all notes can be read
  CHECK_NE(rig.keeper.open_work(), "");
  rig.named[1].erase(all[1].stripe);
  rig.come_to_rest();
  CHECK_EQ(rig.sum(&News::blocks), blocks - 9);
  const uint64_t lists = std::exchange(rig.lists, 0);
  rig.run(100);
  CHECK((lists > 0 && rig.lists == 0));
  rig.named = {};
  rig.unknown = {};
  rig.machine.reactor.later(rig.context.tuning.keeper_period, [] {});
  rig.machine.reactor.run_until([] { return false; });
  rig.come_to_rest();
  CHECK_EQ(rig.sum(&News::blocks), 0);
}

TEST_CASE("keeper: a stripe with little waste is proposed when the disks become nearly full") {
  ColumnRig rig(2);
  rig.named[0][rig.seal(1, {8, 8}).stripe].counts = 4;
  rig.come_to_rest();
  CHECK(rig.proposed.empty());
  rig.seal(2, {164, 164});
  rig.come_to_rest();
  REQUIRE_FALSE(rig.proposed.empty());
  for (const wire::Proposal& proposal : rig.proposed) CHECK_EQ(proposal.waste_percent, 25);
}

TEST_CASE("keeper: what a coder has fetched while the primaries were asked is not dropped") {
  ColumnRig rig(2);
  rig.come_to_rest();
  const Coded coded = rig.code(3, {2, 2});
  REQUIRE(rig.put(coded, 0) == ColumnStatus::ok);  // its loan has ended, the other one is to come
  rig.holds_lists = true;
  rig.look_at(0, coded.stripe.unit);
  REQUIRE(rig.run(5, [&] { return rig.held.size() == 2; }));
  REQUIRE(fetched(rig, rig.what(coded, 0, false)) == ColumnStatus::ok);
  for (uint32_t position = 1; position < 4; ++position) rig.put(coded, position);
  for (uint32_t position = 2; position < 4; ++position) rig.put(coded, position, true);
  rig.name(coded, 1);
  rig.let_lists_go();
  rig.run(1);
  CHECK(rig.is_whole(coded));
}

TEST_CASE("keeper: any two columns are made anew, also of members that name the stripe no more") {
  for (uint32_t a = 0; a < 6; ++a)
    for (uint32_t b = a + 1; b < 6; ++b) {
      CAPTURE(a * 10 + b);
      ColumnRig rig(4, 1, 100);
      std::vector<Coded> all{rig.seal(1, {7, 0, 2, 5}), rig.seal(2, {1, 4, 4, 0}),
                             rig.seal(3, {0, 1, 2, 3})};
      rig.named[1].erase(all[1].stripe);
      rig.named[3].erase(all[2].stripe);
      rig.lose(a, 7);
      rig.lose(b, 7);
      rig.come_to_rest();
      for (const Coded& coded : all) CHECK(rig.is_whole(coded));
      CHECK(rig.context.disks[static_cast<DiskId>(a + 1)]->store->sets().empty());
      CHECK_FALSE(rig.context.disks[7]->store->sets().front().recovering);
      CHECK_EQ(rig.sum(&News::stripes_lost), 0);
    }
}

TEST_CASE("keeper: a column is not filled while a disk is away that it needs") {
  ColumnRig rig(2, 1);
  std::vector<Coded> all{rig.seal(1, {2, 2}), rig.seal(2, {2, 0}), rig.seal(3, {2, 2})};
  rig.band().wanted[0] = 5;
  rig.lose(3, 0);
  for (const DiskId id : {1, 2}) rig.set_up(id, false);
  rig.run(40);
  REQUIRE_EQ(rig.band().columns[0], 1);
  CHECK(rig.context.disks[5]->store->sets().front().recovering);
  CHECK_EQ(rig.sum(&News::stripes_all), 3);
  CHECK_EQ(rig.sum(&News::stripes_made), 1);
  CHECK_EQ(rig.sum(&News::bytes_made), 2 * 4096);
  CHECK_EQ(rig.keeper.news().back().waits_for, "band 1.0: too many disks of band 0 are offline");
  rig.set_up(1, true);
  rig.come_to_rest();
  for (const Coded& coded : all) CHECK(rig.has(coded, 0));
  CHECK_EQ(rig.band().columns[0], 5);
}

TEST_CASE("keeper: a disk that is full or fails while it is filled is not the column") {
  ColumnRig rig(2, 1);
  const Coded coded = rig.seal(1, {9, 9});
  rig.media[4].fail_at = rig.media[4].operations + 5;  // in the third round of data
  rig.lose(0, 5);
  rig.run(20);
  REQUIRE(rig.context.disks[5]->store->failure());
  CHECK_EQ(rig.band().columns[0], 0);
  CHECK_EQ(rig.context.disks[5].use_count(), 1);
  rig.media[4] = test::StoreRig::formatted(test::small_layout(128, 8));
  rig.open(5);
  rig.run(20);
  CHECK_EQ(rig.band().columns[0], 0);
  CHECK_NE(rig.keeper.news().back().waits_for.find("full"), std::string::npos);
  rig.media[4].settle();
  rig.lose(0, 2);
  rig.come_to_rest();
  CHECK(rig.is_whole(coded));
}

TEST_CASE("keeper: a full disk that is being filled drops the stripes that have gone meanwhile") {
  ColumnRig rig(2, 1, 400);
  std::vector<Coded> all;
  for (uint32_t unit = 1; unit <= 60; ++unit) all.push_back(rig.seal(unit, {3, 3}));
  rig.media[4] = test::StoreRig::formatted(test::small_layout(128, 128));
  rig.open(5);
  rig.lose(0, 5);
  rig.run(100);
  REQUIRE_EQ(rig.band().columns[0], 0);
  REQUIRE_NE(rig.keeper.news().back().waits_for.find("full"), std::string::npos);
  for (size_t i = 0; i < 40; ++i)  // the rest leaves space for clients
    for (auto& of_member : rig.named) of_member.erase(all[i].stripe);
  rig.run(4000, [&] { return rig.band().columns[0] == 5; });
  REQUIRE_EQ(rig.band().columns[0], 5);
  CHECK(rig.is_whole(all.back()));
}

TEST_CASE("keeper: a row that is lost is named as the user knows it, and mended when it can be") {
  ColumnRig rig(2, 2);
  const Coded coded = rig.seal(3, {4, 4});
  rig.spoil(coded, 2, 2);
  rig.lose(1, 5);
  rig.lose(3, 6);
  rig.come_to_rest();
  CHECK_EQ(rig.reads(coded, 1), "lost 4");
  const auto lost = rig.disk_of(1).store->lost(0, 9);
  REQUIRE_EQ(lost.size(), 1);
  CHECK_EQ(place_text(rig.context, lost[0].set, lost[0].object, lost[0].block),
           "volume 5 object " + std::to_string(7 - rig.shift) + " block 4");
  const stripe::NotePlace note = stripe::note_of({5, 4099}, 2);
  CHECK_EQ(place_text(rig.context, {1, 1}, note.object, note.block),
           "volume 5 object 4099 block 0 to 1023, where coded");
  CHECK_EQ(rig.sum(&News::stripes_lost), 0);
  rig.spoil(coded, 2, 2);  // the sector has come back
  rig.run(25);
  for (const uint32_t position : {1, 3}) mend_lost_blocks(rig.context, rig.disk_of(position));
  rig.run(2);
  CHECK(rig.is_whole(coded));
}

TEST_CASE("keeper: a stripe that is lost is counted and thawed, and what is left of it moves") {
  ColumnRig rig(2, 2);
  const Coded lost = rig.seal(3, {4, 4}), narrow = rig.seal(4, {0, 4});
  rig.band().wanted[1] = 6;
  for (const uint32_t position : {0, 2, 3}) rig.lose(position, 5);
  rig.come_to_rest();
  CHECK(rig.band().columns == std::vector<DiskId>{5, 6, 5, 5});
  CHECK(rig.is_whole(narrow));
  CHECK_EQ(rig.reads(lost, 1), "ok");
  CHECK_EQ(rig.reads(lost, 0), "lost 0 1 3 4");
  CHECK_GT(rig.sum(&News::stripes_lost), 0);
  CHECK(rig.thawed == std::set<ObjectId>{{5, 6u - rig.shift}, {5, 7u - rig.shift}});
  for (const uint32_t position : {0, 1}) rig.named[position].erase(lost.stripe);
  for (uint32_t position = 0; position < 4; ++position) rig.look_at(position, lost.stripe.unit);
  rig.come_to_rest();
  CHECK_EQ(rig.sum(&News::stripes_lost), 0);
}

TEST_CASE("keeper: a stripe that goes while it is being made is no loss") {
  ColumnRig rig(2, 1);
  const Coded coded = rig.seal(3, {4, 4});
  rig.come_to_rest();
  rig.context.columns->drop(rig.seat(0), coded.stripe, [](const Status&) {});
  rig.run(1);
  rig.holds_lists = true;
  rig.look_at(0, coded.stripe.unit);
  REQUIRE(rig.run(5, [&] { return rig.held.size() == 2; }));
  rig.named = {};
  for (uint32_t at = 1; at < 4; ++at)
    rig.context.columns->drop(rig.seat(at), coded.stripe, [](const Status&) {});
  rig.let_lists_go();
  rig.come_to_rest();
  CHECK(rig.thawed.empty());
  CHECK_EQ(rig.sum(&News::stripes_lost) + rig.sum(&News::blocks), 0);
}

TEST_CASE("scrubbing mends columns, names what is lost, and finds parity that is wrong") {
  ColumnRig rig(2);
  const Coded coded = rig.code(3, {4, 4}), hit = rig.seal(4, {4, 4});
  *coded.columns[3].data.data() ^= std::byte{1};
  rig.seal(coded);
  *coded.columns[3].data.data() ^= std::byte{1};
  rig.come_to_rest();
  rig.spoil(coded, 0, 3);
  rig.spoil(coded, 2, 3);
  rig.spoil(coded, 2, 0, true);
  for (const uint32_t position : {1, 2, 3}) rig.spoil(hit, position, 2);
  rig.context.tuning.parity_checked_one_in = 1;
  rig.context.tuning.scrub_period = std::chrono::seconds(5);
  for (auto& [id, disk] : rig.context.disks) {
    const auto superblock =
        disk::decode_superblock(Bytes(rig.media[id - 1].bytes).first(disk::superblock_bytes));
    disk->keeper = std::make_unique<StateKeeper>(rig.machine.host, rig.context.state_feed,
                                                 *disk->store, *superblock, std::nullopt);
    disk->scrubber = std::make_shared<upkeep::Scrubber>(rig.context, *disk, nullptr);
  }
  CHECK(rig.run(99, [&] { return rig.sum(&News::stripes_wrong) == 1; }));
  CHECK(rig.run(300, [&] { return rig.sum(&News::stripes_wrong) == 0; }));
  CHECK(rig.is_whole(coded));
  const auto lost = rig.disk_of(1).scrubber->lost(9);
  REQUIRE_EQ(lost.size(), 1);
  CHECK_EQ(lost[0].layer, rig.layer);
  CHECK_EQ(lost[0].offset, (9u - rig.shift) * uint64_t{limits::object_bytes} + 4 * 4096);
  CHECK(rig.disk_of(2).scrubber->lost(9).empty());
  CHECK(rig.thawed == std::set<ObjectId>{{5, 8u - rig.shift}, {5, 9u - rig.shift}});
}

TEST_CASE("damage in a stripe that no note names is no loss") {
  ColumnRig rig(2);
  rig.come_to_rest();
  const Coded debris = rig.code(3, {2, 2});
  REQUIRE(rig.put(debris, 0) == ColumnStatus::ok);
  rig.spoil(debris, 0, 1);
  CHECK_EQ(rig.reads(debris, 0), "lost 1");
  rig.run(2);
  CHECK_EQ(rig.context.counters.blocks_lost, 0);
  CHECK_EQ(rig.disk_of(0).store->space().blocks_used, 0);
}

TEST_CASE("a comparison holds parity and heads of what notes name against the data") {
  ColumnRig rig(2);
  rig.come_to_rest();
  std::vector<Coded> all;
  for (uint32_t unit = 1; unit <= 7; ++unit) all.push_back(rig.code(unit, {4, 2}));
  *all[1].columns[2].data.data() ^= std::byte{1};
  all[2].columns[4].data.data()[280] ^= std::byte{1};  // a checksum
  for (const Coded& coded : all) rig.seal(coded);
  for (const size_t i : {3, 6})
    rig.context.columns->drop(rig.seat(1), all[i].stripe, [](const Status&) {});
  for (const uint32_t position : {0, 1}) rig.named[position].erase(all[6].stripe);
  rig.spoil(all[4], 0, 0);
  const auto compare = [&](uint8_t position) {
    wire::CheckColumnReply sum;
    while (sum.to < stripe::behind_all_units) {
      std::optional<wire::CheckColumnReply> got;
      rig.keeper.compare({{rig.band_id, position}, static_cast<DiskId>(position + 1), sum.to},
                         [&](const wire::CheckColumnReply& reply) { got = reply; });
      REQUIRE(rig.machine.reactor.run_until([&] { return got.has_value(); }));
      if (!got->ok) return std::string("refused");
      sum = {true, got->to, sum.compared + got->compared, sum.differing + got->differing,
             sum.left_out + got->left_out};
    }
    return std::to_string(sum.differing) + " of " + std::to_string(sum.compared) + ", not " +
           std::to_string(sum.left_out);
  };
  CHECK_EQ(compare(2), "3 of 5, not 1");
  CHECK_EQ(compare(3), "2 of 6, not 0");
  CHECK_EQ(compare(0), "refused");
  CHECK_EQ(rig.sum(&News::stripes_wrong), 3);
}

}  // namespace
}  // namespace sp::serve
