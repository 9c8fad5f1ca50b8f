// Volumes: where a Follower opens its volumes. LocalVolumes runs them on the caller's reactor, and
// Threads (threads_linux.h) on other threads. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "access/client/visits.h"
#include "access/client/volume.h"
#include "cluster/meter/snapshot.h"

namespace sp::attach {

// The number of a device on this host. It stays when its volume moves to another member.
using DeviceId = uint32_t;

// Its view is the same in every call, until Volumes::forget.
using client::Owner;

class Volumes {
 public:
  virtual ~Volumes() = default;
  // A device is open at most once. It may outlive this object, but is not used then.
  // `fenced` is as of client::Volume.
  virtual std::unique_ptr<client::BlockDevice> open(const Owner& owner, DeviceId device,
                                                    const client::VolumeOptions& options,
                                                    Callback<void()> fenced) = 0;
  // The volume of the device has moved to this owner.
  virtual void follow(const Owner& owner, DeviceId device,
                      const client::VolumeOptions& options) = 0;
  virtual void give_up(DeviceId device) = 0;  // as client::Volume does
  // `changes` is empty if the whole map is new.
  virtual void map_changed(const Owner& owner, const std::vector<map::Change>& changes) = 0;
  virtual void forget(ClusterId owner) = 0;  // no device has its volume there
  // Has only the unreachable servers and the requests that wait.
  virtual member::Report report(const Owner& owner) = 0;
  virtual void describe(meter::Snapshot& snapshot) = 0;
};

class LocalVolumes final : public Volumes {
 public:
  explicit LocalVolumes(io::Host& host, const client::Tuning& tuning = {})
      : host_(host), tuning_(tuning) {}

  std::unique_ptr<client::BlockDevice> open(const Owner& owner, DeviceId device,
                                            const client::VolumeOptions& options,
                                            Callback<void()> fenced) override;
  void follow(const Owner& owner, DeviceId device, const client::VolumeOptions& options) override;
  void give_up(DeviceId device) override;
  void map_changed(const Owner& owner, const std::vector<map::Change>& changes) override;
  void forget(ClusterId owner) override { links_.erase(owner); }
  member::Report report(const Owner& owner) override;
  void describe(meter::Snapshot& snapshot) override;

  client::Volume* find(DeviceId device) const;  // null: it is not open
  std::set<ClusterId> owners_in_use() const;
  const std::shared_ptr<client::Servers>& servers_of(const Owner& owner);

 private:
  class Handle;
  struct Link {
    const member::View* view = nullptr;
    std::shared_ptr<client::Servers> servers;
  };
  struct OpenVolume {
    client::Volume* volume = nullptr;
    ClusterId owner = 0;
    VolumeId serial = 0;
  };
  using Open = std::map<DeviceId, OpenVolume>;

  io::Host& host_;
  const client::Tuning tuning_;
  std::map<ClusterId, Link> links_;
  std::shared_ptr<Open> open_ = std::make_shared<Open>();
};

// Adds the traffic and the volumes of a part of a service. Of a volume that both have, the counters
// of the newer attachment stay.
void add_figures(meter::Snapshot& sum, const meter::Snapshot& part);

}  // namespace sp::attach
