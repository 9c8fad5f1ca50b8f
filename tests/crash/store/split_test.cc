// Sets split, are removed and come back, with a crash at every device operation. The log goes round
// and the index is saved in between, so table entries name sets that their objects have left.
#include <doctest/doctest.h>

#include <map>

#include "crash/fates.h"
#include "crash/store/store_rig.h"

namespace sp::test {
namespace {

constexpr uint16_t first_sets = 2, last_sets = 16;
constexpr VolumeId split_volumes = 2;
constexpr uint32_t split_objects = 16;

SetId set_with(ObjectId object, uint32_t modulus) {
  const uint32_t place = start_of(object.volume % first_sets, first_sets) + object.index;
  return {1, static_cast<uint16_t>(place % modulus)};
}

SetSpan span_with(uint32_t modulus) {
  return modulus == first_sets ? SetSpan{} : SetSpan{first_sets, static_cast<uint16_t>(modulus)};
}

Status split_in(StoreRig& rig, SetId set, SetSpan span) {
  return rig.blocking(
      [&](store::Store::Done done) { rig.store->split_set(set, span, std::move(done)); });
}

// What a store shows once all is decided.
struct SplitContent {
  struct Set {
    uint32_t modulus = 0;
    bool sealed = false;
    std::map<ObjectId, Version> objects;  // each has one block
    bool operator==(const Set&) const = default;
  };
  std::map<SetId, Set> sets;
  bool operator==(const SplitContent&) const = default;
};

// Gives random calls to a store, and knows what the store holds before and after the open one.
class SplitScript {
 public:
  SplitScript(StoreRig& rig, uint64_t seed) : rig_(rig), random_(seed) {}

  void run(size_t calls) {
    for (uint16_t index = 0; index < first_sets; ++index) moduli_[{1, index}] = first_sets;
    for (size_t i = 0; i < calls && step().ok(); ++i) before = after;
  }

  SplitContent before, after;

 private:
  Status step() {
    const ObjectId object{static_cast<VolumeId>(1 + random_.below(split_volumes)),
                          static_cast<uint32_t>(random_.below(split_objects))};
    const auto [id, modulus] = *std::ranges::find_if(
        moduli_, [object](const auto& one) { return set_with(object, one.second) == one.first; });
    const uint64_t draw = random_.below(40);
    if (!after.sets.contains(id)) return draw < 10 ? rig_.remove_set(id) : begin(id, modulus);
    if (draw < 4 && modulus < last_sets) return split(id, modulus);
    if (draw == 4 || draw == 5) {
      after.sets.erase(id);
      return rig_.remove_set(id);
    }
    if (draw < 9) return rig_.checkpoint();
    if (draw == 9) return rig_.save_index();
    if (draw == 39) return restart();
    if (after.sets.at(id).sealed) return begin(id, modulus);
    return change(id, object, draw < 14);
  }

  Status restart() {
    SP_CHECK(rig_.save_index());
    rig_.machine().reactor.drop_all();
    rig_.store.reset();
    return rig_.open();
  }

  Status begin(SetId id, uint32_t modulus) {
    after.sets[id].modulus = modulus;
    after.sets[id].sealed = false;
    return rig_.put_set({id, 1, false, {}, span_with(modulus)});
  }

  Status split(SetId id, uint32_t modulus) {
    const SetId half{1, static_cast<uint16_t>(id.index + modulus)};
    const auto objects = after.sets.at(id).objects;
    for (const SetId one : {id, half}) {
      moduli_[one] = 2 * modulus;
      after.sets[one] = {2 * modulus, true, {}};
    }
    for (const auto& entry : objects)
      after.sets.at(set_with(entry.first, 2 * modulus)).objects.insert(entry);
    return split_in(rig_, id, span_with(2 * modulus));
  }

  Status change(SetId id, ObjectId object, bool discards) {
    const Version version(1, ++sequence_);
    if (discards)
      after.sets.at(id).objects.erase(object);
    else
      after.sets.at(id).objects[object] = version;
    Status status = discards ? rig_.discard(object, 0, 1, version, id)
                             : rig_.write(object, 0, 1, version, version.packed(), id);
    if (random_.below(3) != 0) rig_.store->decide(id, version);
    return status;
  }

  StoreRig& rig_;
  io::SeededRandom random_;
  std::map<SetId, uint32_t> moduli_;  // of all sets of the group, also of those that are not here
  uint64_t sequence_ = 0;
};

// Also checks each block, and that no block is outside of these sets.
SplitContent split_content_of(FakeMedium& medium, bool ignore_saved_index) {
  StoreRig rig(medium);
  rig.options.ignore_saved_index = ignore_saved_index;
  const Status opened = rig.open();
  REQUIRE_MESSAGE(opened.ok(), opened.error().message());
  SplitContent content;
  uint64_t blocks = 0;
  for (const store::SetRecord& record : rig.store->sets()) {
    SplitContent::Set& set = content.sets[record.set];
    set = {std::max(record.span.count, first_sets), record.sealed, {}};
    rig.store->decide(record.set, Version(2, 0));
    for (const ObjectId object : rig.store->changed_objects(record.set, {}, {}, SIZE_MAX)) {
      const StoreRig::Read read = rig.read(object, 0);
      REQUIRE(read.status.ok());
      if (read.version.is_zero()) continue;
      CHECK(read.holds(read.version.packed()));
      set.objects[object] = read.version;
      ++blocks;
    }
  }
  CHECK(rig.store->stats().blocks_used == blocks);
  return content;
}

}  // namespace

TEST_CASE("a crash at any point leaves each object in the set that splits have given it") {
  constexpr size_t calls = 90;
  constexpr uint64_t seeds = 24;
  const FakeMedium empty = StoreRig::formatted(with_caps(small_layout(128, 200, chunks_with_bits)));
  io::SeededRandom random(1);
  uint32_t deepest = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    bool stopped = true;
    for (uint64_t stop = 0; stopped; ++stop) {
      FakeMedium medium = empty;
      SplitContent before, after;
      {
        StoreRig rig(medium);
        REQUIRE(rig.open().ok());
        medium.stop_at = medium.operations + stop;
        SplitScript script(rig, seed);
        script.run(calls);
        stopped = medium.stopped();
        before = script.before, after = script.after;
      }
      const auto unflushed = std::exchange(medium.unflushed, {});
      medium.stop_at = ~uint64_t{0};
      const Fate fate = random.below(2) == 0 ? Fate::lost : Fate::whole;
      for (const auto& write : unflushed) meet(medium, write, fate, random);
      const SplitContent found = split_content_of(medium, stop % 2 == 0);
      INFO("seed " << seed << ", after " << stop << " operations");
      REQUIRE((found == before || found == after));
      for (const auto& [id, set] : found.sets) deepest = std::max(deepest, set.modulus);
    }
  }
  CHECK(deepest == last_sets);
}

TEST_CASE("a disk opens when one half of a set has split again, and the other is written to") {
  FakeMedium medium = StoreRig::formatted(small_layout());
  constexpr ObjectId object{2, 6};  // in set 0, then in 2, and later in 6
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    REQUIRE(rig.put_set({{1, 0}, 1, false, {}}).ok());
    REQUIRE(rig.write(object, 0, 1, Version(1, 1), 1, {1, 0}).ok());
    rig.store->decide({1, 0}, Version(1, 1));
    REQUIRE(split_in(rig, {1, 0}, {2, 4}).ok());
    rig.settle();
    REQUIRE(rig.checkpoint().ok());
    REQUIRE(split_in(rig, {1, 0}, {2, 8}).ok());
    REQUIRE(rig.write(object, 1, 1, Version(2, 1), 2, {1, 2}).ok());
    rig.settle();
  }
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  CHECK(rig.object_state(object).set == SetId{1, 2});
}

TEST_CASE("a disk opens when table entries name a set that the log has yet to split off") {
  constexpr uint64_t log_pages = 128, writes = 20;
  constexpr ObjectId object{2, 6}, other{2, 0};  // in sets 2 and 0 after the split
  FakeMedium medium = StoreRig::formatted(small_layout(log_pages, 600, chunks_with_bits));
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    REQUIRE(rig.put_set({{1, 0}, 1, false, {}}).ok());
    for (uint16_t block = 0; block < writes; ++block)
      REQUIRE(rig.write(object, block, 1, Version(1, block + 1), block + 1, {1, 0}).ok());
    REQUIRE(split_in(rig, {1, 0}, {2, 4}).ok());
    REQUIRE(rig.save_index().ok());
  }
  // The saved index brings the undecided writes back in the new set. Then the tail passes them.
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.store->decide({1, 2}, Version(1, writes));
  for (uint64_t sequence = 1; sequence <= log_pages; ++sequence) {
    REQUIRE(rig.write(other, 0, 1, Version(2, sequence), sequence, {1, 0}).ok());
    rig.store->decide({1, 0}, Version(2, sequence));
    FakeMedium copy = medium;
    StoreRig reader(copy);
    reader.options.ignore_saved_index = true;
    const Status opened = reader.open();
    REQUIRE_MESSAGE(opened.ok(), opened.error().message());
    CHECK(reader.object_state(object).set == SetId{1, 2});
    for (uint16_t block = 0; block < writes; ++block)
      CHECK(reader.read(object, block).holds(block + 1));
  }
}

TEST_CASE("the end of a grant goes to both halves, and remembered operations do not double") {
  FakeMedium medium = StoreRig::formatted(small_layout());
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  REQUIRE(rig.put_set({{1, 0}, 1, false, {}}).ok());
  constexpr uint64_t discards = 600;
  for (uint64_t sequence = 1; sequence <= discards; ++sequence)
    REQUIRE(rig.discard({2, 0}, 0, 1, Version(1, sequence)).ok());
  rig.store->decide({1, 0}, Version(1, discards));
  auto end = StoreRig::record(store::WriteKind::discard, {2, 0}, 0, 0, Version(1, discards + 1));
  end.operation.number = early_version(7, 0).packed();
  const auto prepare = [&](store::Store::Done done) {
    rig.store->prepare(end, {}, {}, 0, std::move(done));
  };
  REQUIRE(rig.blocking(prepare).ok());
  const size_t before = rig.store->operations({1, 0}).size();
  REQUIRE(split_in(rig, {1, 0}, {1, 2}).ok());
  CHECK(rig.store->operations({1, 1}).size() < before * 2 / 3);
  for (const bool checkpoints : {false, true}) {
    if (checkpoints) REQUIRE(rig.checkpoint().ok());
    rig.settle();
    rig.store.reset();
    REQUIRE(rig.open().ok());
    for (const SetId half : {SetId{1, 0}, SetId{1, 1}}) {
      REQUIRE(rig.store->undecided(half).size() == 1);
      CHECK(rig.store->undecided(half).front().ended_grant() == 7);
    }
  }
}

TEST_CASE("a store refuses a split out of turn, and objects of the other half") {
  FakeMedium medium = StoreRig::formatted(small_layout());
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  const auto split = [&rig](SetId set, SetSpan span) { return split_in(rig, set, span); };
  CHECK_FALSE(split({1, 0}, {2, 4}).ok());
  REQUIRE(rig.put_set({{1, 0}, 1, false, {}}).ok());
  CHECK_FALSE(split({1, 0}, {2, 8}).ok());
  CHECK_FALSE(split({1, 0}, {}).ok());
  REQUIRE(split({1, 0}, {2, 4}).ok());
  CHECK_FALSE(split({1, 0}, {2, 4}).ok());
  CHECK(rig.write({2, 4}, 0, 1, Version(1, 1), 1, {1, 0}).ok());
  CHECK_FALSE(rig.write({2, 2}, 0, 1, Version(1, 2), 1, {1, 0}).ok());
}

}  // namespace sp::test
