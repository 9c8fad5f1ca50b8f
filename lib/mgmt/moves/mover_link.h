// MoverLink: the mover as a client of one cluster, its own or a destination. It registers there,
// follows its attachments, and opens them. All moves share one client of this node, which is also a
// guest at each destination. Thread rule: one reactor. A link outlives its volumes.
#pragma once
#include <map>
#include <memory>

#include "access/client/volume.h"
#include "mgmt/requests/core.h"

namespace sp::mgmt {

class MoverLink {
 public:
  MoverLink(io::Host& host, member::Options options, io::Wakeup& changed);

  const map::Map& map() const { return member_->map(); }  // it may lack the volumes of others
  ClientId client() const;
  bool is_registered() const;
  bool has_lease() const { return host_.clock.now() < member_->lease_until(); }
  // It has had no lease for long. A link never accepts a cluster that was restored to an older
  // state. A new link does.
  bool is_lost();
  Task<Result<uint64_t>> propose(const map::Command& command);

  bool has_attachment(VolumeId volume, uint32_t generation) const;
  // Open a writable attachment only once. Its writes are numbered, and those of a closed volume may
  // still arrive until a new generation fences them.
  std::shared_ptr<client::Volume> open(VolumeId volume);

 private:
  member::Report make_report() const;

  io::Host& host_;
  const wire::Identity self_;
  io::Instant leased_at_;  // when is_lost() last saw a lease, or the link was created
  std::shared_ptr<client::Servers> servers_;
  std::vector<std::pair<VolumeId, std::weak_ptr<client::Volume>>> volumes_;
  std::unique_ptr<member::Member> member_;
};

class MoverLinks {
 public:
  // `changed` gets a signal after each change of the map of a link. `instance` keeps the number of
  // another client than the mover's for as long as the process lives, and is 0 at first.
  MoverLinks(Core& core, io::Wakeup& changed, uint8_t* instance = nullptr);

  // Creates the link if necessary. Fails until it is registered.
  Result<MoverLink*> to(ClusterId cluster);
  MoverLink* own() const { return own_.get(); }  // or null
  // `stop_users` must close the volumes of that destination.
  void drop_outdated_guests(const std::function<void(ClusterId)>& stop_users);

 private:
  struct Guest {
    map::Visit visit;
    std::unique_ptr<MoverLink> link;
  };

  Core& core_;
  io::Wakeup& changed_;
  uint8_t* instance_;
  member::Options client_;
  std::unique_ptr<MoverLink> own_;
  std::map<ClusterId, Guest> guests_;
};

}  // namespace sp::mgmt
