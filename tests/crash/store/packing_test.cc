// Blocks move beside overwrites, discards, removals, splits, large writes and a saved index. After
// device operations, a copy of the disk crashes and is opened.
#include <doctest/doctest.h>

#include <map>

#include "crash/fates.h"
#include "crash/store/store_rig.h"
#include "platform/base/probe.h"
#include "storage/store/accounts.h"

namespace sp::test {
namespace {

class PackingScript {
 public:
  explicit PackingScript(uint64_t seed)
      : random_(seed),
        medium_(StoreRig::formatted(with_caps(small_layout(128, 384, 4)), seed % 4 == 0 ? 2 : 3)),
        rig_(medium_) {
    rig_.options.ahead_blocks_min = 6;
    rig_.options.index_turn_objects = 1;
    rig_.options.free_cells_percent = 100;
    if (seed % 3 == 0) rig_.options.table_bytes_max = 1;
    REQUIRE(rig_.open().ok());
    REQUIRE(rig_.put_set({{1, 0}, 1}).ok());
  }

  void run(size_t steps) {
    for (size_t i = 0; i < steps; ++i) {
      if (!is_packing_ && random_.below(4) != 0) start_packing();
      for (uint64_t turns = random_.below(12); turns > 0; --turns) turn();
      step();
      before_ = after_;
    }
    rig_.settle();
    CHECK(store::accounts_of(*rig_.store).difference() == "");
    CHECK(content_of(rig_) == after_);
  }

 private:
  // Version and checksum of each block, once all is decided.
  using Content = std::map<std::pair<ObjectId, uint16_t>, std::pair<Version, uint64_t>>;
  static constexpr uint16_t object_blocks = 24;
  static constexpr uint32_t objects = 4;

  SetSpan span() const { return sets_ == 1 ? SetSpan{} : SetSpan{1, sets_}; }
  SetId set_of(ObjectId object) const { return set_at_span({1, 0}, object.index, span()); }

  void start_packing() {
    is_packing_ = true;
    const store::PackRequest request{.step_blocks = 40,
                                     .batch_blocks = 64,
                                     .begins_forced_pass = std::exchange(has_pass_ended_, false)};
    rig_.store->pack(request, [this](const store::PackStep& step) {
      CHECK(step.damaged.empty());
      is_packing_ = false;
      has_pass_ended_ = step.is_end_of_pass;
    });
  }

  bool turn() {
    const uint64_t operations = medium_.operations;
    const bool has_run = rig_.machine().reactor.step();
    if (medium_.operations != operations && (whole_run() || random_.below(4) == 0)) crash_copy();
    return has_run;
  }

  template <class Call>
  void await(const Call& call) {
    std::optional<Status> outcome;
    call([&outcome](Status status) { outcome = std::move(status); });
    while (!outcome) REQUIRE(turn());
    REQUIRE(outcome->ok());
  }

  void step() {
    VolumeId& volume = volumes_[random_.below(2)];
    const ObjectId object{volume, static_cast<uint32_t>(random_.below(objects))};
    const uint64_t draw = random_.below(200);
    if (draw < 165) return write(object, draw < 15);
    if (draw < 175) return await([&](auto done) { rig_.store->checkpoint(done); });
    if (draw < 185) return await([&](auto done) { rig_.store->save_index(done); });
    if (draw < 197)
      return rig_.store->forget_tombstones(set_of(object), rig_.store->decided_to(set_of(object)));
    if (draw == 197) return split();
    if (draw == 198) return remove_set(set_of(object));
    std::erase_if(after_, [&](const auto& block) { return block.first.first.volume == volume; });
    await([&](auto done) { rig_.store->remove_volume(volume, done); });
    volume += 2;
  }

  void write(ObjectId object, bool discards) {
    const auto count = static_cast<uint16_t>(random_.below(8) == 0 ? 8 : 1 + random_.below(2));
    const auto first = static_cast<uint16_t>(random_.below(object_blocks - count + 1));
    const Version version(1, ++sequence_);
    const Buffer data = block_of(sequence_, count);
    const std::vector<uint64_t> crcs = crcs_of(data);
    for (uint16_t i = 0; i < count; ++i) {
      const std::pair place(object, static_cast<uint16_t>(first + i));
      after_[place] = {version, crcs[i]};
      if (discards) after_.erase(place);
    }
    const auto kind = discards ? store::WriteKind::discard : store::WriteKind::data;
    const auto record = StoreRig::record(kind, object, first, count, version, set_of(object));
    await([&](auto done) { rig_.store->prepare(record, crcs, data, 0, done); });
    before_ = after_;
    for (uint64_t turns = random_.below(6); turns > 0; --turns) turn();
    if (random_.below(4) != 0) rig_.store->decide(record.set, version);
  }

  void split() {
    if (sets_ == objects) return;
    sets_ *= 2;
    for (uint16_t index = 0; index < sets_ / 2; ++index)
      await([&](auto done) { rig_.store->split_set({1, index}, span(), done); });
  }

  void remove_set(SetId set) {
    std::erase_if(after_, [&](const auto& block) { return set_of(block.first.first) == set; });
    await([&](auto done) { rig_.store->remove_set(set, done); });
    before_ = after_;
    await([&](auto done) { rig_.store->put_set({.set = set, .epoch = 1, .span = span()}, done); });
  }

  Content content_of(StoreRig& rig) const {
    for (uint16_t index = 0; index < sets_; ++index) rig.store->decide({1, index}, Version(2, 0));
    Content content;
    bool is_done = false, is_intact = true;
    rig.store->verify_slots(0, 384, [&](const Result<store::VerifiedSlots>& verified) {
      for (const store::StoredBlock& block : verified->blocks) {
        content[{block.object, block.block}] = {block.version, block.crc};
        is_intact = is_intact && block.is_intact;
      }
      is_done = true;
    });
    REQUIRE(rig.machine().reactor.run_until([&] { return is_done; }));
    REQUIRE(is_intact);
    REQUIRE(content.size() == rig.store->stats().blocks_used);
    return content;
  }

  void crash_copy() {
    crashed_.bytes = medium_.bytes;
    crashed_.unflushed.clear();
    for (const auto& write : medium_.unflushed)
      meet(crashed_, write, static_cast<Fate>(random_.below(fates)), random_);
    // The second opening finds what the first one has made of the log.
    for (const bool by_table : {random_.below(2) == 0, true}) {
      StoreRig rig(crashed_);
      rig.options = rig_.options;
      rig.options.ignore_saved_index = by_table;
      const Status opened = rig.open();
      INFO("operation " << medium_.operations << ", by table " << by_table);
      REQUIRE((opened.ok() ? "" : opened.error().message()) == "");
      const Content content = content_of(rig);
      REQUIRE((content == before_ || content == after_));
      REQUIRE(rig.checkpoint().ok());
    }
  }

  io::SeededRandom random_;
  FakeMedium medium_, crashed_{0};
  StoreRig rig_;
  Content before_, after_;  // the call that is open
  std::array<VolumeId, 2> volumes_{1, 2};
  uint16_t sets_ = 1;
  uint64_t sequence_ = 0;
  bool is_packing_ = false, has_pass_ended_ = true;
};

TEST_CASE("a crash while blocks move loses nothing and brings nothing back") {
  const std::array probes{"store_block_packed", "store_cell_vacated", "store_move_given_up",
                          "store_written_ahead"};
  for (const char* const probe : probes) probe_hits[probe_index(probe)] = 0;
  for (uint64_t seed = 1; seed <= (whole_run() ? 40 : 6); ++seed) {
    CAPTURE(seed);
    PackingScript(seed).run(500);
  }
  for (const char* const probe : probes) CHECK(probe_hits[probe_index(probe)] > 0);
}

}  // namespace
}  // namespace sp::test
