// Names, notes and heads, which disks hold for ever; and what is worth a stripe.
#include <doctest/doctest.h>

#include <functional>
#include <set>

#include "cluster/stripe/head.h"
#include "cluster/stripe/note.h"
#include "cluster/stripe/worth.h"

using namespace sp;
using namespace sp::stripe;

TEST_CASE("the members of a unit lie on the sets of one band, each at its position") {
  for (const uint32_t k : {2, 4, 8})
    for (const uint32_t sets : {8, 64})
      for (const uint32_t first : {0u, 3u, sets - 1}) {
        bool right = true;
        for (uint32_t index = 0; index < 3 * sets; ++index) {
          const ObjectId object{7, index};
          const SetId set{1, static_cast<uint16_t>((first + index) % sets)};
          const uint16_t shift = shift_of(index, set, sets);
          const Unit unit = unit_of(object, shift, k);
          const map::Column column = map::column_of_set(set, k);
          right &= shift == first && band_of(1, unit, k, sets) == column.band &&
                   member_of(unit, shift, k, column.position) == object &&
                   map::column_of_set(coder_set(column.band, k), k).band == column.band &&
                   map::column_stored_as(map::stored_as(column, k), k) == column;
        }
        CHECK(right);
      }
  CHECK_FALSE(member_of({7, 0}, 3, 4, 2));
  CHECK_FALSE(member_of({7, places / 4}, 3, 4, 0));
  // The last column of the most sets still has an id of its own.
  const map::Column last{{1, map::coded_sets_max / 2 - 1}, 3};
  CHECK(map::column_stored_as(map::stored_as(last, 2), 2) == last);
}

TEST_CASE("a note lies on the set of its object, and no two objects share one") {
  for (const uint32_t sets : {1u, 16u, map::coded_sets_max})
    for (const uint32_t index : {0u, 17u, sets * 1024 - 1, sets * 1024, places - 1}) {
      const NotePlace place = note_of({7, index}, sets);
      CHECK(kind_of(place.object) == Kind::notes);
      CHECK(place.object.index % sets == index % sets);
      CHECK(noted_by(place, sets) == ObjectId{7, index});
    }
  CHECK(note_of({7, 16 * 1025 + 3}, 16).object == ObjectId{0x8000'0007, 0x1000'0013});
  CHECK(note_of({7, 16 * 1025 + 3}, 16).block == 1);
}

TEST_CASE("each object of a stripe has an id of its own, which tells the stripe") {
  for (const uint32_t k : {2, 4, 8}) {
    std::set<ObjectId> ids;
    bool right = true;
    for (const uint32_t unit : {0u, 1u, places / k - 1})
      for (uint8_t shelf = 0; shelf < shelves; ++shelf)
        for (uint32_t position = 0; position < k + 2; ++position) {
          const Stripe stripe{{7, unit}, shelf, Version(3, 4)};
          const auto is = [&](ObjectId id, Kind kind) {
            return ids.insert(id).second && kind_of(id) == kind &&
                   stripe_of(id, stripe.number, k) == stripe;
          };
          right &= is(object_of(stripe, k, position), position < k ? Kind::data : Kind::parity);
          right &= position < k || is(head_of(stripe, k, position), Kind::head);
        }
    CHECK(right);
  }
  const Stripe stripe{{7, 5}, 1, {}};
  CHECK(object_of(stripe, 4, 3).index == 0x3000'0017);
  CHECK(object_of(stripe, 4, 5).index == 0x7000'000b);
  CHECK(head_of(stripe, 4, 4).index == 0xb000'000a);
  CHECK(kind_of({7, 0x3000'0017}) == Kind::content);
  CHECK(kind_of(stored(7, 0, 9)) == Kind::holes);
  CHECK(kind_of(stored(7, 14, 9)) == Kind::unknown);
}

TEST_CASE("numbers of stripes rise, and name their coder") {
  const SetId coder{3, map::coded_sets_max - 1};
  CHECK(number_of(coder, 5, 1) < number_of(coder, 5, 2));
  CHECK(number_of(coder, 5, numbers_per_epoch) < number_of(coder, 6, 0));
  CHECK(coder_of(3, number_of(coder, 5, numbers_per_epoch)) == coder);
}

TEST_CASE("a note comes back as it was, and one that contradicts itself is refused") {
  Note note{{{Version(1, 2), 3, 4, 5, 12, 6, BlockSet(0x102)},
             {Version(1, 3), 0, 4, 1, 1, 1, BlockSet().set(1023)}}};
  const Buffer block = encode(note);
  CHECK(decode_note(block.bytes()) == note);
  CHECK(load<uint64_t>(block.bytes()) == Version(1, 2).packed());
  CHECK(load<uint64_t>(block.bytes().subspan(8)) == 0x0006'000c'0005'04'03);
  CHECK(load<uint16_t>(block.bytes().subspan(16)) == 0x102);
  CHECK(block.bytes()[2 * 144 - 1] == std::byte{0x80});
  const std::function<void(Part&)> faults[] = {[](Part& part) { part.number = {}; },
                                               [](Part& part) { part.shelf = 4; },
                                               [](Part& part) { part.shelf = 0; },
                                               [](Part& part) { part.k = 3; },
                                               [](Part& part) { part.blocks.reset(); },
                                               [](Part& part) { part.blocks.set(1023); },
                                               [](Part& part) { part.had = 1; },
                                               [](Part& part) { part.had = 7; },
                                               [](Part& part) { part.all = 5; },
                                               [](Part& part) { part.all = 25; },
                                               [](Part& part) { part.rows = part.all = 1025; }};
  for (const auto& fault : faults) {
    Note wrong = note;
    fault(wrong.parts[0]);
    CHECK_FALSE(decode_note(encode(wrong).bytes()));
  }
  CHECK_FALSE(decode_note(block.bytes().first(512)));
  block.data()[4095] = std::byte{1};
  CHECK_FALSE(decode_note(block.bytes()));

  CHECK(note.part_with(8) == &note.parts[0]);
  CHECK(note.part_with(9) == nullptr);
  note.remove(BlockSet(2).set(1023));
  CHECK(note.parts.size() == 1);
  CHECK(numbers_of(note.blocks()) == std::vector<uint16_t>{8});
}

TEST_CASE("a head has the checksum of each block where it says, in 17 blocks at the most") {
  Head head{Version(1, 2), 9, std::vector<BlockSet>(8, ~BlockSet())};
  CHECK(head.blocks() == 17);
  head.members[0] = BlockSet(5);
  head.members[1].reset();
  CHECK(head.rows() == 1024);
  std::vector<uint64_t> crcs(head.all());
  for (size_t i = 0; i < crcs.size(); ++i) crcs[i] = 100 + i;
  const Buffer blocks = encode(head, crcs);
  const Bytes first = blocks.bytes().first(limits::block_bytes);
  CHECK(decode_head(first) == head);
  CHECK(head.crc_at(0, 0) == 16 + 8 * 128);
  CHECK(load<uint64_t>(blocks.bytes().subspan(head.crc_at(2, 1))) == 103);
  CHECK(load<uint64_t>(blocks.bytes().subspan(head.crc_at(7, 1023))) == crcs.back());
  for (const size_t at : {8, 11, 12}) {  // k, the shift, zeros
    blocks.data()[at] ^= std::byte{0x40};
    CHECK_FALSE(decode_head(first));
    blocks.data()[at] ^= std::byte{0x40};
  }
  CHECK_FALSE(decode_head(encode(Head{Version(1, 2), 0, {{}, {}}}, {}).bytes()));
}

TEST_CASE("a unit is coded when that saves a tenth, and anew when a third is waste") {
  const auto of = [](uint32_t quiet, uint32_t coded, uint32_t stored = 0, unsigned used = 0) {
    return Survey{{{quiet, coded}, {quiet, coded}}, used, stored};
  };
  // Of 2+2 with n blocks in each member: 4n, two heads and six notes, against 6n.
  CHECK(worth(of(5, 0)) == Worth::nothing);
  CHECK(worth(of(6, 0)) == Worth::plain);
  CHECK(worth(of(1, 0), true) == Worth::plain);
  CHECK(worth(of(0, 0), true) == Worth::nothing);
  CHECK(worth(Survey{{{1024, 0}, {}}}) == Worth::nothing);  // alone it takes three copies, too
  CHECK(worth(of(0, 101, 300, 1)) == Worth::nothing);
  CHECK(worth(of(0, 100, 300, 1)) == Worth::all);
  CHECK(worth(of(0, 5, 300, 1)) == Worth::thaw);
  CHECK(worth(of(50, 150, 300, 3)) == Worth::plain);
  CHECK(worth(of(50, 150, 300, 7)) == Worth::all);
  CHECK(worth(of(50, 150, 300, 15)) == Worth::thaw);
  Survey stuck = of(50, 100, 300, 7);
  stuck.stuck = true;
  CHECK(worth(stuck) == Worth::nothing);
  for (uint64_t turn = 0; turn < shelves; ++turn) CHECK(free_shelf(of(0, 0, 0, 11), turn) == 2);
}

TEST_CASE("a nearly full disk tolerates less waste, but thaws nothing for it") {
  const auto at = [](uint8_t fill_percent, uint32_t first, uint32_t second, uint32_t stored) {
    return worth(Survey{{{0, first}, {0, second}}, 1, stored, false, fill_percent});
  };
  CHECK(at(84, 448, 448, 1024) == Worth::nothing);
  CHECK(at(85, 448, 448, 1024) == Worth::all);
  CHECK(at(85, 448, 449, 1024) == Worth::nothing);
  CHECK(at(91, 504, 504, 1024) == Worth::all);
  CHECK(at(99, 504, 505, 1024) == Worth::nothing);
  CHECK(at(95, 400, 0, 500) == Worth::nothing);
  CHECK_EQ(minor_waste_percent(1024, 896), 12);
  CHECK_EQ(minor_waste_percent(1024, 1008), 1);
  CHECK_EQ(minor_waste_percent(1024, 600), 0);
}
