// Rows that grow by `since` (map/fields.h), on one row type as three releases would have it.
#include <doctest/doctest.h>

#include <algorithm>

#include "cluster/map/field_codec.h"
#include "consensus/state/columns.h"

namespace sp::state::grown {

template <uint32_t Release>
struct Shelf {
  uint32_t id = 0;
  std::string name;
  uint64_t weight = 0;  // from level 10 on
  std::string label;    // from level 11 on
  bool operator==(const Shelf&) const = default;

  template <class V, map::SameRow<Shelf> R>
  friend void fields(V& v, R& row) {
    v("id", row.id);
    v("name", row.name);
    if constexpr (Release >= 10) v.since(10, "weight", row.weight);
    if constexpr (Release >= 11) v.since(11, "label", row.label);
  }
};
using Oldest = Shelf<9>;
using Middle = Shelf<10>;
using Newest = Shelf<11>;

// As a command or a saved state carries rows: among other things.
template <class Row>
using Carrier = std::pair<std::vector<Row>, std::string>;

template <class Row>
uint64_t hash_of(const Row& row) {
  return map::row_hash({map::Table::node, map::encode_value(row.id), map::encode_value(row)});
}

TEST_CASE("an added field changes no byte and no hash until it is set") {
  const Oldest old{1, "a", 0, ""};
  const Newest unset{1, "a", 0, ""}, heavy{1, "a", 5, ""}, labelled{1, "a", 0, "x"};
  CHECK(map::encode_value(unset) == map::encode_value(old));
  CHECK(map::decode_value<Newest>(map::encode_value(old)) == unset);
  CHECK_EQ(hash_of(unset), hash_of(old));
  CHECK_NE(hash_of(heavy), hash_of(old));
  CHECK_EQ(hash_of(heavy), hash_of(Middle{1, "a", 5, ""}));
  CHECK(map::decode_value<Newest>(map::encode_value(heavy)) == heavy);
  CHECK(map::decode_value<Newest>(map::encode_value(labelled)) == labelled);
  CHECK_FALSE(map::decode_value<Oldest>(map::encode_value(heavy)).has_value());
  CHECK_FALSE(map::decode_value<Middle>(map::encode_value(labelled)).has_value());
}

TEST_CASE("what carries grown rows keeps them, and asks for the level of the fields that are set") {
  Carrier<Newest> carrier{{{1, "a", 0, ""}, {2, "b", 0, ""}}, "behind"};
  const Carrier<Oldest> old{{{1, "a", 0, ""}, {2, "b", 0, ""}}, "behind"};
  CHECK(map::encode_value(carrier) == map::encode_value(old));
  CHECK_EQ(map::level_of_fields(carrier), 0);
  carrier.first[1].weight = 7;
  CHECK_EQ(map::level_of_fields(carrier), 10);
  CHECK(map::decode_value<Carrier<Newest>>(map::encode_value(carrier)) == carrier);
  CHECK(map::decode_value<Carrier<Middle>>(map::encode_value(carrier)).has_value());
  carrier.first[0].label = "x";
  CHECK_EQ(map::level_of_fields(carrier), 11);
  CHECK(map::decode_value<Carrier<Newest>>(map::encode_value(carrier)) == carrier);
}

TEST_CASE("a grown row has one form only") {
  const auto bytes = map::encode_value(Newest{1, "a", 1, ""});
  const auto is_sound = [](Bytes damaged) {
    const auto row = map::decode_value<Newest>(damaged);
    return !row || std::ranges::equal(map::encode_value(*row), damaged);
  };
  for (size_t at = 0; at < bytes.size(); ++at) {
    CHECK(is_sound(Bytes(bytes).first(at)));
    for (const int bits : {0x01, 0x0a, 0x80}) {
      auto changed = bytes;
      changed[at] ^= static_cast<std::byte>(bits);
      CHECK(is_sound(changed));
    }
  }
}

TEST_CASE("an added field is a column like the others") {
  const Newest row{1, "a", 5, "x"};
  ColumnNames names;
  fields(names, row);
  REQUIRE_EQ(names.columns.size(), 4);
  CHECK_EQ(names.columns[2].name, "weight");
  CHECK(names.columns[2].integer);
  sqlite3* database = nullptr;
  sqlite3_stmt* statement = nullptr;
  REQUIRE_EQ(sqlite3_open(":memory:", &database), SQLITE_OK);
  REQUIRE_EQ(sqlite3_prepare_v2(database, "SELECT ?, ?, ?, ?", -1, &statement, nullptr), SQLITE_OK);
  Binder binder(statement);
  fields(binder, row);
  CHECK_EQ(sqlite3_step(statement), SQLITE_ROW);
  Newest back;
  Loader loader(statement);
  fields(loader, back);
  CHECK_FALSE(loader.failed());
  CHECK(back == row);
  sqlite3_finalize(statement);
  sqlite3_close(database);
}

}  // namespace sp::state::grown
