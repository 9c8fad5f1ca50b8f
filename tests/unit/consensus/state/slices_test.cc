// What the state keeps up change by change, and snapshots that are made in slices.
#include "consensus/state/apply.h"
#include "world.h"

using namespace sp;
using namespace sp::state::test;

namespace {

struct Changing {
  Changing() {
    for (const map::Command& command : founding()) REQUIRE(apply(command));
    REQUIRE(apply(map::RaiseFeatureLevel{9}));
    while (made < 40) step();
  }
  bool apply(const map::Command& command) {
    return state->apply(state->applied_index() + 1, command).status.ok();
  }
  // Rows come, change and go, before and after any place in their tables. Some are refused.
  void step() {
    apply(create_volume("v" + std::to_string(++made)));
    const auto some = [this](uint32_t factor) { return 1 + made * factor % made_ids(); };
    apply(map::UpdateVolume{.volume = some(7), .tags = {{"step", std::to_string(made)}}});
    apply(map::DeleteVolume{some(11)});
    apply(reassign(some(13), {static_cast<ClientId>(1 + made % 4)}, {}, made % 3 == 0));
    apply(map::OpenCut{{{some(17), "s" + std::to_string(made)}}});
    if (!state->map().cuts.empty())
      apply(map::CloseCut{state->map().cuts.begin()->first, made % 5 != 0});
  }
  uint32_t made_ids() const { return state->map().cluster.volume_last; }

  std::unique_ptr<state::State> state = std::move(state::State::open("")).value();
  uint32_t made = 0;
};

}  // namespace

TEST_CASE("a snapshot that is made in slices is that of the moment when it was begun") {
  for (const bool has_tail : {false, true}) {
    for (const size_t slice_bytes : {size_t{1}, size_t{90}, size_t{1000}, size_t{1} << 20}) {
      Changing changing;
      if (has_tail) {
        map::Map map = changing.state->map();
        map.cluster.reloads = 3;
        map.nodes.at(2).other_addresses = "10.1.0.2";
        REQUIRE(changing.state->restore(state::encode_snapshot(map)).ok());
      }
      const std::vector<std::byte> expected = changing.state->snapshot();
      changing.state->begin_snapshot(0);
      std::optional<std::vector<std::byte>> sliced;
      size_t slices = 0;
      for (; !sliced; ++slices) {
        if (slices < 200) changing.step();
        sliced = changing.state->snapshot_slice(slice_bytes);
      }
      CHECK(*sliced == expected);
      CHECK(changing.state->snapshot() != expected);
      CHECK(slices >= expected.size() / (slice_bytes + 200));
    }
  }
}

TEST_CASE("positions at a client are the same with the index of attachments as without") {
  Changing changing;
  for (uint32_t round = 0; round < 60; ++round) {
    changing.step();
    if (round == 30) {
      auto restored = std::move(state::State::open("")).value();
      REQUIRE(restored->restore(changing.state->snapshot()).ok());
      changing.state = std::move(restored);
    }
    // One command frees a position and takes two.
    map::Reassign command{.force = true};
    for (const auto& [key, row] : changing.state->map().attachments)
      if (row.client == 1 && command.volumes.empty())
        command.volumes.push_back({.volume = row.volume, .detach = {1}});
    for (const char* const name : {"a", "b"}) {
      REQUIRE(changing.apply(create_volume(name + std::to_string(round))));
      command.volumes.push_back({.volume = changing.made_ids(), .read_write = {1}});
    }
    map::Map searched = changing.state->map();
    const state::Draft::VolumeNames no_names;
    state::Draft draft(searched, no_names);
    REQUIRE(state::apply(draft, command).ok());
    REQUIRE(changing.apply(command));
    searched.index = changing.state->applied_index();
    CHECK(state::encode_snapshot(searched) == changing.state->snapshot());
  }
}
