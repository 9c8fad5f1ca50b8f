// Crash at every I/O of every short sequence of operations, with every fate of the unflushed
// writes, and again while the disk is opened: what was acknowledged is there, nothing else is
// visible, and the store goes on from there.
//
// How sequences are explored: crash/explorer.h.
#include <doctest/doctest.h>

#include "crash/explorer.h"
#include "crash/store/crash_model.h"
#include "storage/store/check.h"

using namespace sp;
using namespace sp::test;

namespace {

// The disk at the begin of a sequence.
struct Scene {
  const char* name;
  FakeMedium medium;
  World world;
  uint64_t table_bytes_max = store::table_bytes_max;
  bool with_bits = false;  // what a wrong bit does shows only when its records have left the log
  bool by_table = false;   // every opening, not only the last one
  bool raised = false;     // before the last verb
};

class StoreExplorer final : public Explorer<FakeMedium, World, Verb> {
 public:
  StoreExplorer(const Scene& scene, uint64_t seed)
      : Explorer(scene.name, scene.medium, scene.world, {64, 4, 1}, seed),
        with_bits_(scene.with_bits),
        raised_(scene.raised) {
    options_.ignore_saved_index = scene.by_table;
    options_.table_bytes_max = scene.table_bytes_max;
  }

 private:
  std::string name(Verb verb) const override {
    return std::string(verb_names[static_cast<int>(verb)]);
  }
  bool run_until(FakeMedium& medium, World& world, const std::vector<Verb>& verbs,
                 uint64_t stop) override {
    StoreRig rig(medium);
    rig.options = options_;
    REQUIRE(rig.open().ok());
    Runner runner(rig, world);
    for (size_t i = 0; i + 1 < verbs.size(); i++) REQUIRE(runner.run(verbs[i]));
    if (raised_) rig.raise_at_rest();
    medium.stop_at = medium.operations + stop;
    if (runner.run(verbs.back())) rig.settle();
    return medium.stopped();
  }
  // An opening flushes, writes a page of the log, and flushes.
  void open_until(FakeMedium& medium, uint64_t stop) override {
    StoreRig rig(medium);
    rig.options = options_;
    medium.stop_at = medium.operations + stop;
    (void)rig.open();
  }

  // The state of the disk, which has to be one of those that are possible.
  Model state_of(StoreRig& rig, const World& world) {
    Shown shown[2] = {shown_by(rig, 0), shown_by(rig, 1)};
    const std::vector<Model> possible = world.possible();
    // Newest first: a decision that is not missing is not to be looked for.
    for (auto model = possible.rbegin(); model != possible.rend(); ++model)
      if (expected_of(*model, 0) == shown[0] && expected_of(*model, 1) == shown[1]) {
        CHECK(operations_known(rig, *model));
        return *model;
      }
    std::string text;
    for (size_t set = 0; set < 2; set++) {
      text += "\nset " + std::to_string(set) + " has     " + shown[set].text();
      for (const Model& model : possible)
        text += "\n      possible " + expected_of(model, set).text();
    }
    FAIL(text);
    return {};
  }

  void check_space(StoreRig& rig) {
    rig.settle();
    const store::Stats stats = rig.store->stats();
    CHECK(stats.blocks_used + stats.blocks_free == stats.blocks_total);
  }

  void check_clean(FakeMedium& medium) {
    StoreRig rig(medium);
    store::Report report;
    REQUIRE(rig.check(report).ok());
    for (const auto& finding : report.findings) INFO(finding.place << ": " << finding.explanation);
    CHECK(report.worst() < store::Severity::damage);
  }

  // Right, and able to go on: one more verb, another opening.
  void verify(FakeMedium medium, const World& world) override {
    INFO(story_ << fate_);
    check_clean(medium);
    World later = world;
    {
      StoreRig rig(medium);
      rig.options = options_;
      const Status opened = rig.open();
      INFO((opened.ok() ? "" : opened.error().message()));
      REQUIRE(opened.ok());
      later.states = {state_of(rig, world)};
      later.nothing_under_way();
      check_space(rig);
      Runner runner(rig, later);
      const auto verb = static_cast<Verb>(verified_++ % static_cast<uint64_t>(Verb::count));
      INFO("then " << std::string(verb_names[static_cast<int>(verb)]));
      REQUIRE(runner.run(verb));
      if (with_bits_ && verified_ % 2 == 0) REQUIRE(runner.run(Verb::drop));
      REQUIRE(runner.run(Verb::decide_both));
      if (with_bits_) {
        REQUIRE(runner.run(Verb::forget));
        REQUIRE(runner.run(Verb::checkpoint));
      }
      later.states = {later.now()};
      (void)state_of(rig, later);
      check_space(rig);
    }
    medium.settle();
    StoreRig again(medium);
    again.options = options_;
    if (with_bits_) again.options.ignore_saved_index = true;
    REQUIRE(again.open().ok());
    (void)state_of(again, later);
  }

  store::Options options_{.removal_blocks_max = 1};
  bool with_bits_, raised_;
};

Scene scene_of(const char* name, uint64_t slots, uint64_t index_chunks = 0) {
  return {name, StoreRig::formatted(small_layout(128, slots, index_chunks)), World{}};
}

Scene capped_scene_of(const char* name, uint64_t slots) {
  return {name, StoreRig::formatted(with_caps(small_layout(128, slots))), World{}};
}

// Runs what a scene begins with, and leaves nothing in the cache.
template <class Body>
void prepare_scene(Scene& scene, Body&& body) {
  StoreRig rig(scene.medium);
  REQUIRE(rig.open().ok());
  scene.world.states.resize(1);
  Runner runner(rig, scene.world);
  // Something to overwrite, discard, repair and recover.
  REQUIRE(runner.run(Verb::write_many));
  REQUIRE(runner.run(Verb::decide));
  body(rig, runner);
  rig.settle();
  scene.medium.settle();
  scene.world.acknowledged(scene.world.now());
}

Scene new_disk() {
  Scene scene = capped_scene_of("new disk", 130);
  prepare_scene(scene, [](StoreRig&, Runner&) {});
  return scene;
}

// Both homes of the table page are written, the log has gone round once and is about to be freed
// and to wrap again.
Scene used_disk() {
  Scene scene = scene_of("used disk", 130);
  prepare_scene(scene, [](StoreRig&, Runner& runner) {
    for (int i = 0; i < 4; i++) {
      REQUIRE(runner.run(Verb::write_two));
      REQUIRE(runner.run(Verb::decide_both));
      REQUIRE(runner.run(Verb::checkpoint));
    }
    // Each of these is a page of the log: more than a lap of it.
    for (int i = 0; i < 170; i++) {
      REQUIRE(runner.run(Verb::write_two));
      REQUIRE(runner.run(Verb::decide_both));
    }
  });
  return scene;
}

// As used_disk, and a reclaim is due with the next sealed round or the one after it.
Scene used_disk_with_caps() {
  Scene scene = capped_scene_of("used disk with caps", 130);
  prepare_scene(scene, [&scene](StoreRig& rig, Runner& runner) {
    const auto reclaim_is_near = [&scene] {
      const store::LogPageHeader newest = newest_page(scene.medium).header;
      return newest.lsn > 128 && newest.lsn - newest.tail_lsn >= 60;
    };
    while (!reclaim_is_near()) {
      REQUIRE(runner.run(Verb::write_two));
      REQUIRE(runner.run(Verb::decide_both));
      rig.settle();
    }
  });
  return scene;
}

// The next round of two pages lies on both sides of the end of the log.
Scene disk_at_end_of_log() {
  Scene scene = scene_of("end of the log", 130);
  const auto burst_wraps = [&scene] {
    FakeMedium medium = scene.medium;
    World world = scene.world;
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    REQUIRE(Runner(rig, world).run(Verb::burst));
    return newest_page(medium).offset == small_layout().log_offset;
  };
  // Each opening writes a page, too, so that the steps are of different lengths.
  size_t pages = 0;
  do {
    REQUIRE(scene.world.next < 2000);
    pages = pages % 4 + 1;
    prepare_scene(scene, [pages](StoreRig&, Runner& runner) {
      for (size_t i = 0; i < pages; i++) REQUIRE(runner.run(Verb::write_two));
      REQUIRE(runner.run(Verb::decide_both));
    });
  } while (!burst_wraps());
  return scene;
}

// No room for growth; a few free slots are left for overwrites.
Scene full_disk(bool capped) {
  Scene scene = capped ? capped_scene_of("full disk with caps", 130) : scene_of("full disk", 130);
  prepare_scene(scene, [&scene](StoreRig& rig, Runner& runner) {
    REQUIRE(runner.run(Verb::write_two));
    REQUIRE(runner.run(Verb::decide_both));
    // 126 slots may be filled; 4 are used.
    const uint64_t n = scene.world.next++;
    REQUIRE(rig.write(other_object, 200, 122, version_of(n), n, other_set).ok());
    Model model = scene.world.now();
    model.sets[1].prepare(version_of(n), {other_object, 200, 122, n});
    scene.world.acknowledged(model);
    REQUIRE(runner.run(Verb::decide_both));
    CHECK(rig.write(other_object, 1, 1, version_of(n + 1), n + 1, other_set).error().code() ==
          Code::no_space);
  });
  scene.world.full = true;
  return scene;
}

// The table names blocks that were replaced or discarded since, in the slots that come next. The
// newest of these changes are in the log only, some before a saved index and some behind it.
Scene disk_with_old_entries(const char* name, uint16_t minor, bool encrypted = false) {
  Scene scene{
      name,
      StoreRig::formatted(with_caps(small_layout(128, 130, chunks_with_bits)), minor, encrypted),
      World{}};
  scene.with_bits = true;
  prepare_scene(scene, [](StoreRig&, Runner& runner) {
    for (const Verb verb :
         {Verb::write_many, Verb::write_two, Verb::decide_both, Verb::checkpoint, Verb::discard,
          Verb::decide, Verb::forget, Verb::checkpoint, Verb::checkpoint, Verb::overwrite,
          Verb::decide, Verb::save_index, Verb::write_two, Verb::decide_both})
      REQUIRE(runner.run(verb));
  });
  return scene;
}

void run_scene(const Scene& scene, uint64_t seed, size_t length, uint64_t sample) {
  StoreExplorer explorer(scene, seed);
  explorer.explore({}, whole_run() ? 3 : length, whole_run() ? 1 : sample);
  MESSAGE(std::string(scene.name) << ": " << explorer.counts().text());
}

}  // namespace

TEST_CASE(
    "a new disk that crashes at any I/O of any three operations has what was acknowledged and "
    "nothing else") {
  run_scene(new_disk(), 1, 3, 60);
}

TEST_CASE("a disk whose log wraps while it crashes has what was acknowledged and nothing else") {
  run_scene(used_disk(), 2, 2, 8);
  run_scene(used_disk_with_caps(), 12, 2, 16);
}

TEST_CASE(
    "a round that goes round the end of the log is acknowledged when both of its writes are "
    "durable") {
  run_scene(disk_at_end_of_log(), 6, 1, 1);
}

TEST_CASE("a full disk that crashes has what was acknowledged and nothing else") {
  run_scene(full_disk(false), 3, 2, 16);
  run_scene(full_disk(true), 11, 2, 16);
}

// Decisions, an undecided write and a discard stand before, beside and behind what it tells.
TEST_CASE("a disk with a saved index that crashes has what was acknowledged and nothing else") {
  Scene scene = scene_of("saved index", 130, 1);
  prepare_scene(scene, [](StoreRig&, Runner& runner) {
    REQUIRE(runner.run(Verb::write_two));
    REQUIRE(runner.run(Verb::decide_both));
    REQUIRE(runner.run(Verb::discard));
    REQUIRE(runner.run(Verb::save_index));
    REQUIRE(runner.run(Verb::write));
  });
  run_scene(scene, 5, 2, 8);
}

TEST_CASE(
    "a disk of whose slot table next to nothing fits in memory has what was acknowledged and "
    "nothing "
    "else") {
  Scene scene = new_disk();
  scene.name = "little memory";
  scene.table_bytes_max = 1;
  run_scene(scene, 4, 2, 48);
}

TEST_CASE("a disk with owned bits that crashes has what was acknowledged and nothing else") {
  Scene scene = disk_with_old_entries("owned bits", 3);
  run_scene(scene, 7, 2, 24);
  scene.name = "owned bits, by the table, with little memory";
  scene.by_table = true;
  scene.table_bytes_max = 1;
  run_scene(scene, 8, 2, 96);
}

TEST_CASE(
    "a disk that crashes after it got owned bits has what was acknowledged and nothing else") {
  Scene scene = disk_with_old_entries("raised to owned bits", 2);
  scene.raised = true;
  run_scene(scene, 9, 2, 24);
}

TEST_CASE("an encrypted disk that crashes has what was acknowledged and nothing else") {
  run_scene(disk_with_old_entries("encrypted", 3, true), 13, 2, 96);
}

// Sequences of three do not get far: here 40 drawn verbs come first, and openings of both kinds.
TEST_CASE("a disk with owned bits and a drawn past has what was acknowledged and nothing else") {
  io::SeededRandom random(10);
  for (uint64_t seed = 0; seed < (whole_run() ? 200 : 4); seed++) {
    CAPTURE(seed);
    Scene scene = disk_with_old_entries("drawn past", 3);
    for (int session = 0; session < 5; session++) {
      StoreRig rig(scene.medium);
      rig.options.ignore_saved_index = random.below(2) == 0;
      REQUIRE(rig.open().ok());
      Runner runner(rig, scene.world);
      for (int i = 0; i < 8; i++) {
        const auto verb = static_cast<Verb>(random.below(static_cast<uint64_t>(Verb::count)));
        // The model does not know what an older source brings back to an object that was emptied.
        if (verb != Verb::recover_old) REQUIRE(runner.run(verb));
      }
      rig.settle();
      scene.medium.settle();
      scene.world.acknowledged(scene.world.now());
    }
    scene.by_table = seed % 2 == 0;
    StoreExplorer explorer(scene, seed);
    explorer.explore({Verb::checkpoint}, 1, 1);
  }
}
