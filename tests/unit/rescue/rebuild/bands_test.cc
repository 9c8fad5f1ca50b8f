// A rebuilt state follows the columns on the disks where it is older than they are.
#include "rescue/rebuild/bands.h"

#include "cluster/map/loss_rules.h"
#include "unit/consensus/state/world.h"

using namespace sp;
using namespace sp::rescue;

namespace {

// Two sets, which are one band of 2+2, on four nodes; and what the disks say.
struct Wreck {
  using Disks = std::vector<DiskId>;
  map::Map map;
  std::map<DiskId, DiskFacts> disks;
  uint64_t made = 0;
  std::string told;

  explicit Wreck(bool knows_coding = true) {
    state::test::World world(4, 2);
    world.done(map::RaiseFeatureLevel{8});
    world.done(state::test::create_volume("web"));
    map = world.map();
    for (const auto& [id, row] : map.disks) disks[id] = {id, row.uuid, true, 1, {}, {}};
    made = knows_coding ? map.index : map.index + 3 * indexes_skipped;
    const Disks columns{10, 20, 30, 40};
    for (uint8_t position = 0; position < 4; ++position) holds(columns[position], position, 5);
    if (!knows_coding) return;
    map.codings[1] = {1, 2, 1000, 1000, made};
    map.bands[{1, 0}] = {{1, 0}, made, columns, columns};
  }
  void holds(DiskId disk, uint8_t position, uint64_t newest, bool filling = false) {
    disks[disk].columns = {
        {map::stored_as({{1, 0}, position}, 2), 2, made, filling, Version(newest ? 1 : 0, newest)}};
  }
  // The error is in `told`, or else the remarks.
  std::optional<map::Map> rebuilt() {
    StateFile file;
    file.evidence.state = map;
    for (const auto& [id, facts] : disks)
      file.evidence.sources.push_back(
          {"/disk" + std::to_string(id), "", map.cluster.id, {}, 0, facts, {}});
    const auto result = rebuild(decode_state_file(encode(file))->evidence, {1, 99, 3000});
    told = result.ok() ? "" : result.error().message();
    if (!result.ok()) return std::nullopt;
    for (const Remark& remark : result->remarks)
      if (remark.subject == "erasure") told += remark.text;
    return result->plan.evidence.state;
  }
  bool has(const Disks& columns, const Disks& wanted) {
    const auto state = rebuilt();
    if (!state || state->bands.size() != 1) return false;
    const map::Band& band = state->bands.begin()->second;
    return band.columns == columns && band.wanted == wanted && band.revision > made &&
           band.revision <= state->index;
  }
  bool says(const std::string& part) const { return told.find(part) != std::string::npos; }
};

}  // namespace

TEST_CASE("a column is where its newest stripe is, but never on a disk that is being filled") {
  Wreck wreck;
  CHECK(wreck.has({10, 20, 30, 40}, {10, 20, 30, 40}));
  CHECK(wreck.told == "");
  wreck.holds(11, 0, 4);  // had it before, and was away
  wreck.holds(21, 1, 6, true);
  wreck.map.bands[{1, 0}].wanted[1] = 21;
  CHECK(wreck.has({10, 20, 30, 40}, {10, 21, 30, 40}));
  wreck.holds(31, 2, 6);  // has it since, and the old one has not heard
  wreck.holds(41, 3, 5);  // and the old one has
  wreck.disks[40].columns.clear();
  CHECK(wreck.has({10, 20, 31, 41}, {10, 21, 31, 41}));
  CHECK(wreck.says("have moved since the state: 2 of band 1.0 to disk 31"));
}

TEST_CASE("a column that its disk lacks is 0, one whose disk was not given is believed") {
  Wreck wreck;
  wreck.disks[10].columns.clear();
  wreck.holds(11, 0, 5, true);
  wreck.disks.erase(20);
  wreck.disks.erase(30);
  wreck.holds(31, 2, 5);  // before disk 30, or after it: both stay
  CHECK(wreck.has({0, 20, 30, 40}, {10, 20, 31, 40}));
  CHECK(wreck.says("are rebuilt: 0 of band 1.0"));
}

TEST_CASE("a scheme that is newer than the state is restored and paused, an older one is not") {
  for (const bool had_another : {false, true}) {
    Wreck wreck(false);
    if (had_another) {
      wreck.map.codings[1] = {1, 2, 1000, 1000, 3, 77};
      wreck.map.bands[{1, 0}] = {{1, 0}, 3, {11, 21, 31, 41}, {11, 21, 31, 41}};
      wreck.disks[11].columns = {{map::stored_as({{1, 0}, 0}, 2), 2, 3, false, Version(9, 9)}};
    }
    REQUIRE(wreck.has({10, 20, 30, 40}, {10, 20, 30, 40}));
    const map::Coding coding = wreck.rebuilt()->codings.at(1);
    CHECK((coding.data == 2 && coding.made == wreck.made && coding.ending == 0));
    CHECK(coding.bytes_per_second == 0);
    CHECK(wreck.says("2+2 is restored"));
  }
  Wreck undone;
  undone.map.codings.clear();
  undone.map.bands.clear();
  CHECK(undone.rebuilt()->codings.empty());
}

TEST_CASE("a band that lacks three columns is noted as a loss") {
  Wreck wreck;
  wreck.map.cluster.feature_level = map::level_of_systems;
  CHECK(wreck.rebuilt()->losses.empty());
  for (const DiskId disk : {10, 20, 30}) wreck.disks[disk].columns.clear();
  CHECK(map::has_lost_since(*wreck.rebuilt(), 1, 3000));
}

TEST_CASE("no state is made under which the last columns of a stripe would go") {
  Wreck few(false);
  few.disks.erase(10);
  few.disks.erase(20);
  CHECK(few.rebuilt()->bands.at({1, 0}).columns == Wreck::Disks{0, 0, 30, 40});
  few.disks.erase(30);
  CHECK_FALSE(few.rebuilt());
  CHECK(few.says("band 1.0 lacks 3 columns. Give a newer state, or disk 10, 20, 30 too"));

  few.disks.erase(40);  // notes alone
  const DiskId copy = few.map.sets.at({1, 0}).base.front();
  few.disks[copy] = {copy, 1000u + copy, true, 1, {{{1, 0}, 1, false, Version(1, 1), 1}}, {}};
  CHECK_FALSE(few.rebuilt());
  CHECK(few.says("no column is here"));

  Wreck moved;  // to disks that came later
  for (uint8_t position = 0; position < 3; ++position) {
    moved.disks[DiskId(10 + 10 * position)].columns.clear();
    moved.holds(DiskId(50 + position), position, 5);
    moved.disks[DiskId(50 + position)].id = DiskId(50 + position);
  }
  CHECK_FALSE(moved.rebuilt());
  CHECK(moved.says("/disk52, a disk that the state does not know"));

  Wreck old(false);
  old.map.cluster.feature_level = 7;
  CHECK_FALSE(old.rebuilt());
}
