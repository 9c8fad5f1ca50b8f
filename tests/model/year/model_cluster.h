// ModelCluster: the real agreed state and the real control API, without beacons and servers. What
// those would do happens at once, or in settle(): cuts are closed, sets are served, ghosts are
// swept and merged, moves are copied. Layers are in memory, a stamp for each block. So a year takes
// a second. Thread rule: one simulated world.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "api/async_client.h"
#include "consensus/state/state.h"
#include "mgmt/planning/usage.h"
#include "mgmt/requests/api.h"
#include "platform/base/lifetime.h"
#include "platform/io/sim/world.h"

namespace sp::year {

constexpr uint64_t gib = uint64_t{1} << 30;
constexpr uint64_t disk_bytes = 100 * gib;
constexpr DiskId disk_count = 4;

// The time of day of all sites. It leaps, so that nothing has to be simulated in between.
struct Calendar {
  explicit Calendar(uint64_t seed) : world(seed), host(world.add_host("all", "10.0.0.1")) {}
  int64_t now_ms() const { return 1'800'000'000'000 + world.now().ns / 1'000'000 + leapt_ms; }
  int64_t now_s() const { return now_ms() / 1000; }
  template <class T>
  T wait(Task<T> task) {
    world.run_until([&] { return task.is_done(); }, std::chrono::hours(1));
    return task.take();
  }

  io::SimWorld world;
  io::SimHost& host;
  int64_t leapt_ms = 0;
};

struct Block {
  uint64_t stamp = 0;                    // 0: it reads as zeros
  uint64_t bytes = limits::block_bytes;  // more: it stands for a lot of data that nobody reads
  bool operator==(const Block&) const = default;
};
using Content = std::map<uint32_t, Block>;  // by block

class ModelCluster final : public member::Member, public api::AsyncClient {
 public:
  // With the disks 1 to 4, and nothing else.
  ModelCluster(Calendar& calendar, ClusterId id);
  ~ModelCluster() override;

  using member::Member::send;
  Task<Result<api::Value>> send(api::EncodedCall request) override;
  Result<api::Value> get(const std::string& path);
  Result<api::Value> post(const std::string& path, const std::string& json = "");

  Status apply(const map::Command& command);
  void serve();  // closes cuts, and activates disk sets

  Content content_of(VolumeId volume) const;
  Block first_block_of(VolumeId volume) const;
  void write(VolumeId volume, uint32_t block, Block value);
  // Sweeps and merges. With `moves`, copies and volumes also get to where they are going.
  void settle(bool moves);
  mgmt::Core& core() { return api_->core(); }
  Calendar& calendar() { return calendar_; }
  const mgmt::Usage& usage() const;
  uint64_t bytes_held() const;
  // Of the fullest disk, once all that is under way has arrived.
  uint64_t final_fill_percent() const;

  const map::Map& map() const override { return state_->map(); }
  bool connected() const override { return true; }
  io::Instant lease_until() const override { return io::Instant::never(); }
  wire::ClusterTime time() const override { return {calendar_.now_ms(), calendar_.now_ms()}; }
  void command(const map::Command& command, Callback<void(Result<uint64_t>)> done) override;
  void confirm(uint64_t index, io::Duration timeout, Callback<void(Status)> done) override;
  void reports(Callback<void(Result<std::vector<member::ServiceReport>>)> done) override;
  void update_disks(std::vector<map::Disk> /*disks*/) override {}

 private:
  class Counter;
  void later(std::function<void()> work);
  void finish_move(VolumeId volume);
  void sweep();
  struct Readers {
    uint32_t count = 0;
    VolumeId last = 0;
  };
  // By layer, and in the order of its blocks: the volumes and snapshots that read each there.
  std::map<VolumeId, std::vector<Readers>> readers() const;

  Calendar& calendar_;
  std::unique_ptr<state::State> state_;
  std::map<VolumeId, Content> layers_;
  mutable std::optional<mgmt::Usage> usage_;  // until the map or a layer changes
  std::unique_ptr<mgmt::Api> api_;
  Lifetime life_;
};

}  // namespace sp::year
