// A hypervisor beside a simulated cluster: the real follower of sp-block, and a virtual machine.
#pragma once
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <optional>
#include <string>

#include "access/attach/follower.h"
#include "api/fields.h"
#include "platform/base/buffer.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

// sp-block with one device, which a machine may have open.
class Hypervisor : public attach::Presenter {
 public:
  static constexpr auto patience = std::chrono::seconds(60);

  Hypervisor(Cluster& cluster, NodeId node)
      : Hypervisor(cluster, node, cluster.node(node).ip, cluster.standalone_options(node)) {}
  // `known` gives the keys, the cluster and the beacons.
  Hypervisor(Cluster& cluster, NodeId number, const std::string& ip,
             client::StandaloneOptions known)
      : id(number),
        process(cluster.world.add_host(fmt::format("block.{}", number), ip)),
        cluster_(cluster),
        host_(process.host()),
        known_(std::move(known)) {
    start();
  }
  void start() {
    if (!process.alive()) process.restart();
    member::Options options;
    options.key = known_.key;
    options.self = {known_.cluster, 1, {ServiceKind::client, id, 1}, ++start_id_};
    options.beacons = known_.beacons;
    follower_.emplace(host_, options, *this, attach::Follower::IdText{api::global_id});
  }
  void kill(io::SimHost::Death death) {
    process.kill(death);
    machine.reset();
    end();
  }
  const member::Member& member() const { return follower_->member(); }
  void end() {
    device.reset();
    follower_.reset();
  }

  void present(const Item&, std::unique_ptr<client::BlockDevice> given, Presented done) override {
    device = std::move(given);
    presented_ = std::move(done);
    if (!slow) finish_device();
  }
  void finish_device() {
    host_.reactor.post([done = std::make_shared<Presented>(std::move(presented_))] {
      done->call_once(std::string("/dev/disk"));
    });
  }
  void withdraw(const Item&, bool force, Done done) override {
    if (machine && !force) return later(std::move(done), Error(Code::refused, "it is open"));
    taken_away = taken_away || machine != nullptr;
    machine.reset();
    device.reset();
    later(std::move(done), {});
  }
  void rename(const Item&, const std::string&, Done done) override { later(std::move(done), {}); }
  void resized(const Item&, Done done) override {
    later(std::move(done), can_resize ? Status() : Error(Code::refused, "it cannot grow"));
  }
  std::string path(const Item&) const override { return "/dev/disk"; }

  void start_machine(VolumeId volume) {
    REQUIRE(device != nullptr);
    machine =
        std::make_unique<Workload>(host_, *device, cluster_.history, cluster_.last_stamp,
                                   WorkloadOptions{.volume = volume,
                                                   .blocks = 24,
                                                   .stride = 300,
                                                   .think_mean = std::chrono::milliseconds(40)});
    machine->start();
  }
  void stop_machine() {
    machine->stop();
    REQUIRE(cluster_.world.run_until([this] { return !machine || machine->idle(); }, patience));
    REQUIRE_FALSE(taken_away);
    CHECK_EQ(machine->failure(), "");
    machine.reset();
  }
  void goes_on() {
    REQUIRE_FALSE(taken_away);
    const uint64_t enough = machine->completed() + 30;
    REQUIRE(cluster_.world.run_until([&] { return !machine || machine->completed() >= enough; },
                                     patience));
    REQUIRE_FALSE(taken_away);
    REQUIRE_EQ(machine->failure(), "");
  }
  // The stamp of each block that was ever used.
  std::map<uint64_t, uint64_t> content(VolumeId volume, const std::vector<uint64_t>& blocks) {
    std::map<uint64_t, uint64_t> stamps;
    Buffer into = Buffer::zeroed(limits::block_bytes);
    for (const uint64_t block : blocks) {
      std::optional<Status> read;
      device->read(block * limits::block_bytes, into.mutable_bytes(),
                   [&read](Status status) { read = std::move(status); });
      REQUIRE(cluster_.world.run_until([&] { return read.has_value(); }, patience));
      REQUIRE(read->ok());
      const auto stamp = decode_stamp(into.bytes(), {volume, block});
      REQUIRE(stamp.has_value());
      stamps[block] = *stamp;
    }
    return stamps;
  }

  const NodeId id;
  io::SimHost& process;
  bool taken_away = false;  // from a machine that had it open
  bool can_resize = true;
  bool slow = false;  // a device is not there until finish_device()

 private:
  void later(Done done, Status status) {
    auto both = std::make_shared<std::pair<Done, Status>>(std::move(done), std::move(status));
    host_.reactor.post([both] { both->first.call_once(both->second); });
  }
  Cluster& cluster_;
  io::Host& host_;
  const client::StandaloneOptions known_;
  uint64_t start_id_ = uint64_t{process.index()} << 32;
  Presented presented_;
  std::optional<attach::Follower> follower_;

 public:  // destroyed before the follower, whose member they use
  std::unique_ptr<client::BlockDevice> device;
  std::unique_ptr<Workload> machine;
};

}  // namespace sp::sim
