// MoverLink: the mover as a client of one cluster, its own or a destination. It registers there,
// follows its attachments, and opens them. Thread rule: one reactor. It outlives its volumes.
#pragma once
#include <functional>
#include <memory>

#include "access/client/volume.h"
#include "cluster/member/member.h"

namespace sp::replicate {

class MoverLink {
 public:
  MoverLink(io::Host& host, member::Options options, std::function<void()> changed);

  ClientId client() const;
  bool is_registered() const;
  bool has_lease() const { return host_.clock.now() < member_->lease_until(); }
  uint64_t era_id() const { return map::mark_of(member_->map()).era_id; }
  // Of the mover, as far as this link knows; or null.
  const map::Attachment* attachment(VolumeId volume) const;
  std::shared_ptr<client::Volume> open(const map::Attachment& row);

 private:
  io::Host& host_;
  const wire::Identity self_;
  const std::function<void()> changed_;
  std::shared_ptr<client::Servers> servers_;
  std::vector<std::weak_ptr<client::Volume>> volumes_;
  std::unique_ptr<member::Member> member_;
};

}  // namespace sp::replicate
