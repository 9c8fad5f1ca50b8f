// Two disks of one cluster, with one disk set and a volume on both, and what can be read of them.
#pragma once
#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

#include "crash/store/store_rig.h"
#include "rescue/extract/reading.h"
#include "storage/disk/state_writer.h"

namespace sp::test {

constexpr SetId set{1, 0};
constexpr VolumeId web = 9, old_layer = 7;  // the volume's layer stands on this one
constexpr uint32_t blocks = 16;             // of the volume

class MediumOpener final : public io::DiskOpener {
 public:
  explicit MediumOpener(FakeReactor& reactor) : reactor_(reactor) {}
  Result<std::unique_ptr<io::Disk>> open(const std::string& path,
                                         const io::OpenOptions& options) override {
    CHECK(options.mode == io::OpenOptions::Mode::read_only);
    const auto found = media.find(path);
    if (found == media.end()) return Error(Code::not_found, path + ": no such file");
    return std::unique_ptr<io::Disk>(std::make_unique<FakeDisk>(reactor_, *found->second));
  }
  std::map<std::string, FakeMedium*> media;

 private:
  FakeReactor& reactor_;
};

class MemorySink final : public replicate::ByteSink {
 public:
  MemorySink(io::Host& host, std::vector<std::byte>& image) : host_(host), image_(image) {}
  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    for (const Bytes part : {head, body}) image_.insert(image_.end(), part.begin(), part.end());
    end(std::move(done));
  }
  void write_zeros(uint64_t size, Callback<void(Status)> done) override {
    image_.resize(image_.size() + size);
    end(std::move(done));
  }
  void finish(Callback<void(Status)> done) override { end(std::move(done)); }

 private:
  void end(Callback<void(Status)> done) {
    host_.reactor.post([box = std::make_unique<Callback<void(Status)>>(std::move(done))] {
      box->call_once(Status());
    });
  }
  io::Host& host_;
  std::vector<std::byte>& image_;
};

struct TestDisk {
  explicit TestDisk(DiskId id) : medium(small_layout(128, 600, 16).device_bytes), rig(medium) {
    FakeMachine machine(id);
    FakeDisk device(machine.reactor, medium);
    disk::FormatOptions options;
    options.cluster = 0x1122334455667788;
    options.disk = id;
    options.layout = small_layout(128, 600, 16);
    std::optional<Result<disk::Superblock>> made;
    disk::format(machine.host, device, options,
                 [&](Result<disk::Superblock> result) { made = std::move(result); });
    machine.reactor.run_until([&] { return made.has_value(); });
    superblock = made->value();
    REQUIRE(rig.open().ok());
    join(1);
  }
  void join(uint32_t epoch, bool recovering = false) {
    REQUIRE(rig.put_set({set, epoch, recovering, {}}).ok());
  }
  void write(ObjectId object, uint16_t block, Version version, uint64_t stamp) {
    REQUIRE(rig.write(object, block, 1, version, stamp, set).ok());
  }
  void decide(Version version) { rig.store->decide(set, version); }
  void keep(const map::Map& map, uint32_t incarnation = 1, uint64_t era_id = 1) {
    auto copy = std::make_shared<disk::StateCopy>();
    copy->sequence = ++copies;
    copy->incarnation = incarnation;
    copy->era = map.eras.empty() ? 0 : 1;
    copy->era_id = era_id;
    copy->index = map.index;
    copy->state = map::encode(map, false);
    REQUIRE(rig.blocking([&](store::Store::Done done) {
                 disk::write_state_copy(rig.store->device(), superblock, copy, std::move(done));
               })
                .ok());
  }
  // Damages what the disk has of a decided block.
  void rot(ObjectId object, uint16_t block) {
    rig.settle();
    const auto found = store::locate(*rig.store, object, block);
    REQUIRE(found.has_value());
    medium.settle();
    medium.bytes[found->device_offset + 77] ^= std::byte{1};
  }
  void stop() {
    rig.settle();
    rig.store.reset();
    medium.settle();
  }

  FakeMedium medium;
  StoreRig rig;
  disk::Superblock superblock;
  uint64_t copies = 0;
};

struct TwoDisks {
  TestDisk a{5}, b{6};
  map::Map map = agreed();

  map::Map agreed() const {
    map::Map map;
    map.index = 10;
    map.cluster.id = a.superblock.cluster;
    map.cluster.feature_level = 8;
    map.cluster.volume_last = 20;
    for (const TestDisk* disk : {&a, &b}) {
      map::Disk& row = map.disks[disk->superblock.disk];
      row.id = disk->superblock.disk;
      row.uuid = disk->superblock.uuid;
    }
    map.groups[1] = {1, "t", 1, 2, 1, ""};
    map::DiskSet& row = map.sets[set];
    row.id = set;
    row.acting = row.base = row.target = {5, 6};
    map::Volume& volume = map.volumes[web];
    volume.id = volume.root = web;
    volume.name = "web";
    volume.size_bytes = blocks * limits::block_bytes;
    volume.group = 1;
    map.layers[old_layer] = {old_layer, 0, web, 0, 1};
    map.layers[web] = {web, old_layer, web, 1, 0};
    map.lineages[web] = {web, web, false, 0, 0, 0};
    return map;
  }
  void write(uint16_t block, Version version, uint64_t stamp, VolumeId layer = web) {
    for (TestDisk* disk : {&a, &b}) {
      disk->write({layer, 0}, block, version, stamp);
      disk->decide(version);
    }
  }

  struct Outcome {
    std::optional<Status> status;
    std::vector<std::byte> image;
    replicate::DamageMap damage;
    std::vector<std::string> problems;  // of each disk
    std::vector<bare::Listed> listed;
    bool holds(uint32_t block, uint64_t stamp) const {
      const Buffer expected = block_of(stamp);
      return (block + 1) * 4096 <= image.size() &&
             std::memcmp(image.data() + block * 4096, expected.data(), 4096) == 0;
    }
    bool is_zero(uint32_t block) const {
      const auto at = image.begin() + block * 4096;
      return std::all_of(at, at + 4096, [](std::byte byte) { return byte == std::byte{0}; });
    }
  };
  // Both disks, or those named, once they are stopped.
  Outcome read(bare::ReadRequest request, std::vector<std::string> disks = {"a", "b"}) {
    request.disks = std::move(disks);
    return read_from({{"a", &a}, {"b", &b}}, std::move(request));
  }
  static Outcome read_from(const std::map<std::string, TestDisk*>& disks,
                           bare::ReadRequest request) {
    FakeMachine machine(3);
    MediumOpener opener(machine.reactor);
    for (const auto& [path, disk] : disks) {
      if (disk->rig.store) disk->stop();
      opener.media[path] = &disk->medium;
    }
    io::Host host{machine.reactor, machine.reactor, machine.random,
                  opener,          machine.net,     machine.log};
    Outcome outcome;
    bare::Reading reading(
        host, std::move(request),
        [&]() -> Result<std::unique_ptr<replicate::ByteSink>> {
          return std::unique_ptr<replicate::ByteSink>(
              std::make_unique<MemorySink>(host, outcome.image));
        },
        [&](Status status) { outcome.status = std::move(status); });
    machine.reactor.run_until([&] { return outcome.status.has_value(); });
    outcome.damage = reading.damage();
    if (reading.disks() == nullptr) return outcome;
    for (const bare::BareDisk& disk : reading.disks()->disks)
      outcome.problems.push_back(disk.problem);
    outcome.listed = bare::list_content(*reading.disks());
    return outcome;
  }
};

}  // namespace sp::test
