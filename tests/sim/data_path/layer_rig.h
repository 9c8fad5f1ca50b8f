// LayerRig: a quiet cluster with volumes, snapshots of them, and clones.
#pragma once
#include <string>
#include <utility>

#include "cluster/map/lineage.h"
#include "cluster/map/merges.h"
#include "rig.h"

namespace sp::sim {

// Clients 0 and 1 have volumes of their own at first; a third one and more are for snapshots.
struct LayerRig : Rig {
  static ClusterOptions with(ClusterOptions options) {
    options.clients = 3;
    return options;
  }
  explicit LayerRig(ClusterOptions options = quiet()) : Rig(with(std::move(options))) {
    source = clients[0].volume_id;
  }
  void agree(const map::Command& command) {
    const Status status = control.agree(command);
    REQUIRE_EQ(status.ok() ? "" : status.error().message(), "");
  }
  VolumeId id(const std::string& name) const {
    const map::Volume* const row = control.map().find_volume(name);
    return row == nullptr ? 0 : row->id;
  }
  void open_cut(VolumeId volume, const std::string& name) {
    map::OpenCut command;
    command.items.push_back({volume, name, {}, 0});
    agree(command);
  }
  VolumeId take(VolumeId volume, const std::string& name) {
    open_cut(volume, name);
    const uint64_t opened = control.map().index;
    REQUIRE(world.run_until([&] { return control.settled(opened); }, seconds(10)));
    agree(map::CloseCut{id(name), true});
    return id(name);
  }
  // The volume becomes a snapshot.
  void freeze(VolumeId volume) {
    agree(map::FreezeVolume{volume, 0, 0});
    const uint64_t opened = control.map().index;
    REQUIRE(world.run_until([&] { return control.settled(opened); }, seconds(10)));
    agree(map::CloseCut{volume, true});
  }
  // Deleted snapshots that stand on each other.
  std::vector<map::Merge> merges() const { return map::merges_of(control.map()); }
  // As the leading beacon does: those that are empty everywhere.
  void splice() {
    map::SpliceLayers command;
    for (const auto& [volume, trim] : control.map().trims)
      if (control.is_empty(trim.id)) command.layers.push_back(trim.id);
    for (const map::Merge& merge : merges())
      if (control.is_empty(merge.from)) command.layers.push_back(merge.from);
    if (!command.layers.empty()) agree(command);
  }
  void resize(VolumeId volume, uint64_t blocks) {
    map::UpdateVolume command;
    command.volume = volume;
    command.size_bytes = blocks * limits::block_bytes;
    command.shrink_ok = true;
    agree(command);
    const auto knows = [&](const ClientProcess& client) {
      return !client.up || client.volume_id != volume ||
             client.volume->size_bytes() == *command.size_bytes;
    };
    REQUIRE(world.run_until([&] { return std::all_of(clients.begin(), clients.end(), knows); },
                            seconds(10)));
  }
  // Until nothing is left behind the end of any volume.
  void trim() {
    REQUIRE(world.run_until(
        [&] {
          splice();
          return control.map().trims.empty();
        },
        seconds(20)));
  }
  VolumeId clone(VolumeId snapshot, const std::string& name) {
    map::CloneVolume command;
    command.snapshot = snapshot;
    command.name = name;
    agree(command);
    return id(name);
  }
  // The client has that volume or snapshot now.
  void give(size_t client, VolumeId volume) {
    ClientProcess& process = clients[client];
    end_client(process, Death::process);
    process.volume_id = volume;
    process.reader = map::is_snapshot(control.map(), volume);
    start_client(process);
    REQUIRE(world.run_until([&] { return process.volume->size_bytes() > 0; }, seconds(10)));
  }
  // Whose stamp is there: the volume that wrote it, and what; zeros are volume 0.
  std::pair<VolumeId, uint64_t> look(size_t client, uint64_t block) {
    Buffer data;
    const Status status = read_into(data, block, client);
    REQUIRE_EQ(status.ok() ? "" : status.error().message(), "");
    for (VolumeId writer = 1; writer <= control.map().cluster.volume_last; ++writer) {
      const auto stamp = decode_stamp(data.bytes(), {writer, block});
      if (stamp) return {*stamp == 0 ? 0 : writer, *stamp};
    }
    FAIL("block " << block << " is something that nobody wrote");
    return {};
  }
  using Who = std::pair<VolumeId, uint64_t>;
  void discard(size_t client, uint64_t block, uint64_t count) {
    Status outcome;
    bool done = false;
    clients[client].volume->discard(
        block * limits::block_bytes, count * limits::block_bytes,
        [&](Status status) { outcome = std::move(status), done = true; });
    const Status status = end_of(outcome, done);
    REQUIRE_EQ(status.ok() ? "" : status.error().message(), "");
  }
  // The first block of each of so many objects.
  void write_objects(uint64_t objects) {
    for (uint64_t object = 0; object < objects; ++object)
      REQUIRE(write(object * limits::blocks_per_object, 1).ok());
  }
  void discard_objects(uint64_t objects) {
    for (uint64_t object = 0; object < objects; ++object)
      discard(0, object * limits::blocks_per_object, 1);
  }
  // Blocks of the layer that the primary's disk holds.
  size_t held(VolumeId layer) {
    const map::DiskSet& row = control.map().sets.begin()->second;
    for (auto& server : servers)
      for (const DiskId disk : server.disks) {
        if (disk != row.acting.front()) continue;
        store::BlockSet present;
        server.server->store(disk)->add_present({layer, 0}, 0, limits::blocks_per_object, present);
        return present.count();
      }
    return 0;
  }
  VolumeId source = 0;
};

constexpr std::pair<VolumeId, uint64_t> zeros{0, 0};

}  // namespace sp::sim
