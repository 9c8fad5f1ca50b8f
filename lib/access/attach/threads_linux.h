// Threads: spreads the volumes of sp-block over Workers. The main thread keeps the Member, the
// Follower and the names of devices.
//
// A volume belongs to one Worker, with its device and its socket, for as long as it is attached. So
// the numbers of its operations, its open writes and its limits have one owner.
// Thread rule: the main reactor. It outlives its drivers.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "access/attach/worker_linux.h"
#include "platform/base/lifetime.h"

namespace sp::attach {

class Threads final : public Volumes {
 public:
  // Thread i runs on cpus[i], if `cpus` is not empty.
  static Result<std::unique_ptr<Threads>> start(io::RealHost& main, WorkerOptions options,
                                                uint32_t count, const std::vector<uint32_t>& cpus);
  ~Threads() override;

  // They pass each call on to the Worker of its volume, and take only devices from open().
  Drivers drivers();

  // The device only stands for the volume. The Worker opens the volume when a driver gets the
  // device.
  std::unique_ptr<client::BlockDevice> open(const Owner& owner, DeviceId device,
                                            const client::VolumeOptions& options,
                                            Callback<void()> fenced) override;
  void follow(const Owner& owner, DeviceId device, const client::VolumeOptions& options) override;
  void give_up(DeviceId device) override;
  void map_changed(const Owner& owner, const std::vector<map::Change>& changes) override;
  void forget(ClusterId owner) override;
  member::Report report(const Owner& owner) override;
  void describe(meter::Snapshot& snapshot) override;

 private:
  class Forwarder;
  struct Lane;
  struct Opened {
    Owner owner;
    client::VolumeOptions options;
  };

  explicit Threads(io::RealHost& main);
  Lane& lane_of(DeviceId device);
  void send_map(Lane& lane, const Owner& owner, const std::vector<map::Change>* changes,
                DeviceId follower = 0);
  void measure_load();
  void collect(std::optional<ClusterId> report_for);  // nothing: the snapshot

  io::RealHost& main_;
  std::map<DeviceId, Opened> opened_;
  std::set<DeviceId> served_;  // by a driver
  io::Timer load_timer_;
  Lifetime lifetime_;
  std::vector<std::unique_ptr<Lane>> lanes_;  // last: the Workers use the others
};

}  // namespace sp::attach
