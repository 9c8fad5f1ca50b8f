// Service: the work of sp-nfs. It follows the map, and has a Keeper for each share that it owns. A
// share that comes back under a new generation waits until the Keeper of the old one is gone.
// Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "access/client/volume.h"
#include "access/nfs/keeper.h"
#include "cluster/meter/snapshot.h"

namespace sp::share {

// What the Steps of one share may use. All of it outlives them.
struct Ownership {
  member::Member& member;
  std::shared_ptr<client::Servers> servers;
  ClientId self = 0;
  VolumeId volume = 0;
  uint32_t generation = 0;
  uint64_t since = 0;  // index of the map
  bool direct_writes = false;
};
using MakeSteps = std::function<std::unique_ptr<Steps>(const Ownership&)>;

class Service {
 public:
  // `options`: of the client map::target_client(Protocol::nfs, node).
  Service(io::Host& host, member::Options options, MakeSteps make_steps);
  ~Service();

  bool is_registered() const;  // the map shows this very process as up
  // Takes all shares down. They go to other nodes when this process ends.
  void stop(Callback<void()> done);
  void describe(meter::Snapshot& snapshot) const;  // for sp-stat

 private:
  struct Kept {
    uint32_t generation = 0;
    std::unique_ptr<Keeper> keeper;
  };
  const map::Attachment* attachment_of(VolumeId volume) const;
  void map_changed();
  void follow();
  void take_new();
  void tick();
  member::Report report() const;

  io::Host& host_;
  const wire::Identity identity_;
  const ClientId self_;
  MakeSteps make_steps_;
  std::shared_ptr<client::Servers> servers_;
  std::unique_ptr<member::Member> member_;
  std::map<VolumeId, Kept> kept_;
  std::map<VolumeId, uint32_t> handed_on_;  // how often in a row
  bool stopping_ = false;
  Callback<void()> stopped_;
  io::Timer timer_;
};

}  // namespace sp::share
