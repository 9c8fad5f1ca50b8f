// Beacons of 0.1.0 search the tables, so the index must lead to the very same state.
#include "consensus/state/disk_index.h"

#include <random>

#include "consensus/state/apply.h"
#include "world.h"

namespace sp::state::test {
namespace {

// Servers come and go with any of the disks. Disks fail, and are replaced and forgotten.
map::Command draw_hardware_command(const map::Map& map, std::mt19937& random) {
  const auto any_disk = [&] { return static_cast<DiskId>(10 * (1 + random() % 4) + random() % 3); };
  const auto node = static_cast<NodeId>(1 + random() % 4);
  const auto known = map.services.find(server(node));
  const uint64_t start_id = known == map.services.end() ? 0 : known->second.start_id;
  map::Disk other = disk(any_disk(), server(node));
  if (random() % 8 == 0) other.uuid += 1000;
  const std::vector disks{disk(static_cast<DiskId>(10 * node), server(node)), other};
  const map::DiskSet& set =
      std::next(map.sets.begin(), static_cast<ptrdiff_t>(random() % map.sets.size()))->second;
  switch (random() % 40) {
    case 0: return map::NodeDown{node};
    case 1:
    case 2: return map::NodeUp{node};
    case 3: return map::ServiceDown{server(node), start_id};
    case 4: return service_up(server(node), start_id + 1, disks);
    case 5: return service_up(server(node), start_id, disks);
    case 6: return map::DiskFailed{other.id, start_id, "broken"};
    case 7: return map::DiskReturned{other, start_id};
    case 8: return map::ForgetDisk{other.id};
    case 9: return map::UpdatePlacementGroup{.name = "ssd", .add = {other.id}};
    case 10: return put_template("other", 4);
    case 11: return map::DeleteTemplate{"other"};
    default:
      if (!set.activated || set.recovering.empty()) return map::SetActivated{set.id, set.epoch};
      return map::SetPromote{set.id, set.revision, set.recovering.front()};
  }
}

TEST_CASE("commands about hardware give the same state with the index of disks as without") {
  std::set<std::string_view> accepted;
  for (uint32_t seed = 0; seed < 8; ++seed) {
    std::mt19937 random(seed);
    auto state = std::move(State::open("")).value();
    std::vector<map::Command> commands = founding();
    commands.emplace_back(map::RaiseFeatureLevel{8 + seed % 2});
    for (const map::Command& command : commands)
      REQUIRE(state->apply(state->applied_index() + 1, command).status.ok());
    DiskIndex followed(state->map());
    for (uint32_t step = 1; step <= 1000; ++step) {
      if (step % 300 == 0) {
        const std::vector<std::byte> snapshot = state->snapshot();
        state = std::move(State::open("")).value();
        REQUIRE(state->restore(snapshot).ok());
      }
      const map::Command command = draw_hardware_command(state->map(), random);
      map::Map searched = state->map();
      const Draft::VolumeNames no_names;
      Draft draft(searched, no_names);
      const bool is_accepted = apply(draft, command).ok();
      REQUIRE_EQ(state->apply(++searched.index, command).status.ok(), is_accepted);
      if (!is_accepted) continue;
      accepted.insert(map::name(command));
      REQUIRE((encode_snapshot(searched) == state->snapshot()));
      followed.follow(draft.rows_before(), searched);
      REQUIRE((followed == DiskIndex(searched)));
    }
  }
  CHECK_EQ(accepted.size(), 12);
}

}  // namespace
}  // namespace sp::state::test
