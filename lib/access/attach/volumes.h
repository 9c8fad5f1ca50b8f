// Volumes: where a Follower opens its volumes. LocalVolumes runs them on the caller's reactor, and
// Threads (threads_linux.h) on other threads. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <vector>

#include "access/client/volume.h"
#include "cluster/meter/snapshot.h"

namespace sp::attach {

class Volumes {
 public:
  virtual ~Volumes() = default;
  // A volume is open at most once. The device may outlive this object, but is not used then.
  // `fenced` is as of client::Volume. Every call gives the same `view`.
  virtual std::unique_ptr<client::BlockDevice> open(const member::View& view,
                                                    const client::VolumeOptions& options,
                                                    Callback<void()> fenced) = 0;
  // `changes` is empty if the whole map is new.
  virtual void map_changed(const member::View& view, const std::vector<map::Change>& changes) = 0;
  // Has only the unreachable servers and the requests that wait.
  virtual member::Report report() = 0;
  virtual void describe(const member::View& view, meter::Snapshot& snapshot) = 0;
};

class LocalVolumes final : public Volumes {
 public:
  LocalVolumes(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self);

  std::unique_ptr<client::BlockDevice> open(const member::View& view,
                                            const client::VolumeOptions& options,
                                            Callback<void()> fenced) override;
  void map_changed(const member::View& view, const std::vector<map::Change>& changes) override;
  member::Report report() override;
  void describe(const member::View& view, meter::Snapshot& snapshot) override;

 private:
  class Handle;
  using Open = std::map<VolumeId, client::Volume*>;

  io::Host& host_;
  std::shared_ptr<client::Servers> servers_;
  std::shared_ptr<Open> open_ = std::make_shared<Open>();
};

}  // namespace sp::attach
