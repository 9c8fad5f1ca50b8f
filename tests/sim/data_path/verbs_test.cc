// All that is done with volumes and snapshots, in random order, beside a model that is a few lines:
// what each of them holds, block by block. Servers lose power and come back meanwhile.
// SP_SEQUENCES=10000 in the environment: as many sequences as that; SP_SEQUENCE=N: that one alone.
#include <cstdlib>
#include <map>
#include <vector>

#include "layer_rig.h"
#include "platform/base/checksum.h"

namespace sp::sim {

namespace {

constexpr uint32_t steps = 40, items_max = 12;
// Two stretches; the second one lies in two objects.
constexpr uint64_t low_blocks = 20, high_first = limits::blocks_per_object - 4, high_blocks = 8;

using Content = std::map<uint64_t, LayerRig::Who>;  // by block; what is not there is zeros

struct Sequence : LayerRig {
  explicit Sequence(uint64_t seed) : LayerRig(drawn(seed)), random(mix64(seed)) {
    for (size_t client : {0u, 1u}) items[clients[client].volume_id];
  }
  static ClusterOptions drawn(uint64_t seed) {
    ClusterOptions options = quiet();
    options.sets = 2;
    io::SeededRandom random(seed);
    if (random.below(2) == 0) options.serve.layer_views_max = 1;
    if (random.below(2) == 0) options.serve.holes_max = 1;
    if (random.below(3) == 0)
      options.serve.undecided_max = 1 + static_cast<uint32_t>(random.below(4));
    return options;
  }

  void run() {
    for (uint32_t step = 0; step < steps; ++step) {
      CAPTURE(step);
      act();
    }
    heal();
    for (const auto& [id, content] : items) compare(id, content);
    // Each disk gives back what was deleted in its own time.
    std::string difference = compare_copies();
    for (int i = 0; i < 100 && !difference.empty(); ++i) {
      world.run_for(milliseconds(100));
      difference = compare_copies();
    }
    CHECK_EQ(difference, "");
  }

  // What is done

  void act() {
    const uint64_t draw = random.below(100);
    if (draw < 30) return write_some(random.below(2));
    if (draw < 42) return discard_some(random.below(2));
    if (draw < 54) return photograph();
    if (draw < 62) return clone_one();
    if (draw < 70) return attach_other(random.below(2));
    if (draw < 80) return remove_one();
    if (draw < 85) return take_back();
    if (draw < 88) return freeze_one();
    if (draw < 90) return shrink_and_grow();
    if (draw < 94) return fail_or_heal();
    if (draw < 97) return compare_one();
    world.run_for(milliseconds(random.below(3000)));  // what is deleted is given back, and merged
    splice();
  }

  std::pair<uint64_t, uint64_t> range() {
    const bool low = random.below(3) != 0;
    const uint64_t size = low ? low_blocks : high_blocks, first = random.below(size);
    return {(low ? 0 : high_first) + first, 1 + random.below(std::min<uint64_t>(size - first, 6))};
  }
  void write_some(size_t client) {
    const VolumeId volume = clients[client].volume_id;
    const auto [first, count] = range();
    for (uint64_t block = first; block < first + count; ++block) {
      const Status status = write(block, ++stamp, client);
      REQUIRE_EQ(status.ok() ? "" : status.error().message(), "");
      items[volume][block] = {volume, stamp};
    }
  }
  void discard_some(size_t client) {
    const auto [first, count] = range();
    discard(client, first, count);
    for (uint64_t block = first; block < first + count; ++block)
      items[clients[client].volume_id].erase(block);
  }
  void photograph() {
    map::OpenCut open;
    for (const auto& [id, content] : items)
      if (!map::is_snapshot(control.map(), id) && open.items.size() < 3 && random.below(2) == 0)
        open.items.push_back({id, "s" + std::to_string(++names), {}, 0});
    if (open.items.empty() || items.size() + open.items.size() > items_max) return;
    agree(open);
    const uint64_t opened = control.map().index;
    REQUIRE(world.run_until([&] { return control.settled(opened); }, seconds(20)));
    agree(map::CloseCut{id(open.items.front().name), true});
    for (const auto& item : open.items) items[id(item.name)] = items[item.volume];
  }
  void clone_one() {
    const VolumeId snapshot = any(true);
    if (snapshot == 0 || items.size() >= items_max) return;
    items[clone(snapshot, "c" + std::to_string(++names))] = items[snapshot];
  }
  void attach_other(size_t client) {
    const VolumeId volume = any(false);
    if (volume == 0) return;
    detach(client);
    give(client, volume);
  }
  void remove_one() {
    const VolumeId item = any(random.below(3) != 0);
    if (item == 0) return;
    agree(map::DeleteVolume{item});
    items.erase(item);
  }
  void take_back() {
    const VolumeId volume = any(false), snapshot = any(true);
    if (volume == 0 || snapshot == 0) return;
    const auto& volumes = control.map().volumes;
    if (volumes.at(volume).root != volumes.at(snapshot).root) return;
    agree(map::RevertVolume{volume, snapshot});
    items[volume] = items[snapshot];
  }
  void freeze_one() {
    if (const VolumeId volume = any(false); volume != 0) freeze(volume);
  }
  // Nothing of what was behind the end is there when it is as large as before.
  void shrink_and_grow() {
    VolumeId volume = any(false);
    if (volume == 0 || random.below(2) == 0) volume = clients[random.below(2)].volume_id;
    const uint64_t before = control.map().volumes.at(volume).size_bytes / limits::block_bytes;
    const auto [first, count] = range();
    resize(volume, first + 1);
    if (random.below(2) == 0) resize(volume, std::max<uint64_t>(first, 1));
    const uint64_t end = control.map().volumes.at(volume).size_bytes / limits::block_bytes;
    if (random.below(3) == 0) fail_or_heal();
    trim();
    resize(volume, before);
    Content& content = items[volume];
    content.erase(content.lower_bound(end), content.end());
  }
  void fail_or_heal() {
    const auto down = std::find_if(servers.begin(), servers.end(),
                                   [](const ServerProcess& server) { return !server.up; });
    if (down != servers.end()) return heal();
    end_server(servers[random.below(servers.size())],
               random.below(2) == 0 ? Death::power : Death::process);
  }

  // Any volume, or snapshot, that clients 0 and 1 do not have; 0: there is none.
  VolumeId any(bool snapshot) {
    std::vector<VolumeId> found;
    for (const auto& [id, content] : items)
      if (map::is_snapshot(control.map(), id) == snapshot && id != clients[0].volume_id &&
          id != clients[1].volume_id)
        found.push_back(id);
    return found.empty() ? 0 : found[random.below(found.size())];
  }
  void detach(size_t client) {
    end_client(clients[client], Death::process);
    control.detach(clients[client].volume_id, clients[client].id);
  }

  // What is there

  void compare_one() {
    auto at = items.begin();
    std::advance(at, static_cast<std::ptrdiff_t>(random.below(items.size())));
    compare(at->first, at->second);
  }
  // Every byte, by the third client, or by who has it.
  void compare(VolumeId id, const Content& content) {
    size_t client = 2;
    for (const size_t other : {0u, 1u})
      if (clients[other].up && clients[other].volume_id == id) client = other;
    if (client == 2) {
      detach(2);
      give(2, id);
    }
    compare_range(client, id, content, 0, low_blocks);
    compare_range(client, id, content, high_first, high_blocks);
    if (client == 2) detach(2);
  }
  void compare_range(size_t client, VolumeId id, const Content& content, uint64_t first,
                     uint64_t count) {
    Buffer data = Buffer::allocate(count * limits::block_bytes);
    Status outcome;
    bool done = false;
    clients[client].volume->read(first * limits::block_bytes, data.mutable_bytes(),
                                 [&](Status status) { outcome = std::move(status), done = true; });
    const Status status = end_of(outcome, done);
    REQUIRE_EQ(status.ok() ? "" : status.error().message(), "");
    std::vector<std::byte> wanted(limits::block_bytes);
    for (uint64_t block = first; block < first + count; ++block) {
      std::fill(wanted.begin(), wanted.end(), std::byte{0});
      const auto known = content.find(block);
      if (known != content.end())
        encode_stamp(wanted, {known->second.first, block}, known->second.second);
      CAPTURE(id);
      CAPTURE(block);
      const Bytes found =
          data.bytes().subspan((block - first) * limits::block_bytes, limits::block_bytes);
      REQUIRE(std::equal(found.begin(), found.end(), wanted.begin()));
    }
  }

  io::SeededRandom random;
  std::map<VolumeId, Content> items;
  uint64_t stamp = 0, names = 0;
};

uint64_t number_in_environment(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

}  // namespace

TEST_CASE("volumes and snapshots hold what a model says, whatever was done in which order") {
  const uint64_t only = number_in_environment("SP_SEQUENCE", 0);
  const uint64_t count = only != 0 ? 1 : number_in_environment("SP_SEQUENCES", 100);
  for (uint64_t i = 0; i < count; ++i) {
    const uint64_t sequence = only != 0 ? only : 1 + i;
    CAPTURE(sequence);
    Sequence(sequence).run();
  }
}

}  // namespace sp::sim
