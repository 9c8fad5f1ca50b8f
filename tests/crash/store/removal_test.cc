// Sets and volumes are removed in pieces: a crash in between must not leave a part of them. The log
// goes round meanwhile.
#include <doctest/doctest.h>

#include "crash/fates.h"
#include "crash/store/store_rig.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr SetId gone_set{1, 0}, other_set{1, 1};
constexpr VolumeId gone_volume = 9, other_volume = 8;
constexpr uint32_t objects = 150;  // and as many rounds: more than the log has pages
constexpr uint32_t discards = 1500;

FakeMedium filled() {
  FakeMedium medium = StoreRig::formatted(small_layout(128, 300));
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  REQUIRE(rig.put_set({gone_set, 1, false, {}}).ok());
  for (uint32_t i = 0; i < objects; ++i)
    REQUIRE(rig.write({gone_volume, i}, 0, 1, Version(1, i + 1), i, gone_set).ok());
  REQUIRE(rig.write({other_volume, 0}, 0, 1, Version(1, 1), 77, other_set).ok());
  rig.store->decide(gone_set, Version(1, objects));
  rig.store->decide(other_set, Version(1, 1));
  REQUIRE(rig.checkpoint().ok());
  // These fill more than one round when the log's tail moves.
  for (uint32_t i = 0; i < discards; ++i)
    REQUIRE(rig.discard({other_volume, 1}, 0, 1, Version(1, 2 + i), other_set).ok());
  rig.settle();
  return medium;
}

// Crashes after each so many device operations. `remove`: without waiting for it.
template <class Remove>
void interrupt_everywhere(bool of_set, const Remove& remove) {
  const FakeMedium before = filled();
  io::SeededRandom random(1);
  bool stopped = true, some_are_there = false, some_are_gone = false;
  for (uint64_t stop = 0; stopped; stop += 3) {
    FakeMedium medium = before;
    bool durable = false;
    {
      StoreRig rig(medium);
      rig.options.round_pages_max = 16;
      REQUIRE(rig.open().ok());
      medium.stop_at = medium.operations + stop;
      remove(rig, [&durable](const Status& status) { durable = durable || status.ok(); });
      rig.settle();
      stopped = medium.stopped();
    }
    for (const Fate fate : {Fate::lost, Fate::whole}) {
      FakeMedium after = medium;
      after.unflushed.clear();
      after.stop_at = ~uint64_t{0};
      for (const auto& write : medium.unflushed) meet(after, write, fate, random);
      StoreRig rig(after);
      REQUIRE(rig.open().ok());
      // One is the other volume's; what only remembers discards does not count.
      const uint64_t left = rig.store->stats().objects_used - 1;
      INFO("after " << stop << " operations " << left << " objects are left");
      CHECK((left == 0 || (left == objects && !durable)));
      if (of_set) CHECK(rig.store->set_record(gone_set).has_value() == (left > 0));
      CHECK(rig.read({other_volume, 0}, 0).holds(77));
      (left == 0 ? some_are_gone : some_are_there) = true;
    }
  }
  CHECK(some_are_there);
  CHECK(some_are_gone);
}

}  // namespace

TEST_CASE("a volume whose removal is interrupted is whole, or gone") {
  interrupt_everywhere(false, [](StoreRig& rig, store::Store::Done done) {
    rig.store->remove_volume(gone_volume, std::move(done));
    rig.store->checkpoint([](const Status&) {});
  });
}

TEST_CASE("a set whose removal is interrupted is whole, or gone") {
  interrupt_everywhere(true, [](StoreRig& rig, store::Store::Done done) {
    rig.store->remove_set(gone_set, std::move(done));
    rig.store->checkpoint([](const Status&) {});
  });
}
