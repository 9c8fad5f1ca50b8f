// Owners: the clusters whose volumes one client uses, and what they have attached to it. These are
// its own cluster, and for sp-block each member at which it is a guest (map/guest.h).
//
// Their maps differ in age. So of the rows about one volume, that with the most moves counts.
// Thread rule: one reactor. The Volumes outlive this object.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <tuple>

#include "access/attach/volumes.h"
#include "cluster/member/member.h"

namespace sp::attach {

class Owners {
 public:
  // An attachment of this client. The rows are valid until a map changes.
  struct Attached {
    const Owner* owner = nullptr;
    const map::Attachment* row = nullptr;
    const map::Volume* volume = nullptr;
    map::GlobalId born;
    bool has_namesake = false;  // another owner has attached a volume of this name here
  };

  using MakeReport = std::function<member::Report(const Owner&)>;
  // `changed` runs after each change of a map, once the own cluster's map shows this process.
  Owners(io::Host& host, member::Options home, Volumes& volumes, std::function<void()> changed,
         MakeReport make_report);

  const member::Member& home() const { return *member_; }
  // False also while a map that did not decode is fetched again. attached() is not valid then.
  bool knows_home() const;
  size_t silent_count() const;  // of the other members: those that have not sent their map yet
  std::set<ClusterId> answered() const;  // the members whose maps count, with the home

  const std::map<DeviceId, Attached>& attached() const { return attached_; }
  // Devices whose volumes are on their way to another owner.
  const std::set<DeviceId>& forwarded() const { return forwarded_; }

  void command(ClusterId owner, const map::Command& command,
               std::function<void(const Result<uint64_t>&)> done);
  // Ends the ties to members at which this client is no guest any more, except to those `in_use`.
  // These lose their attachments first.
  void drop_ended(const std::set<ClusterId>& in_use);

 private:
  using RowKey = std::tuple<ClusterId, VolumeId, uint32_t>;  // an attachment, with its generation

  void map_changed(const Owner& owner, const std::vector<map::Change>& changes);
  bool may_visit() const { return home_.self.service.instance == 1; }
  std::vector<const Owner*> current_owners() const;
  void index_attachments();
  void mark_namesakes();
  void drop_outdated(std::vector<Attached>& rows, const std::vector<const map::Forward*>& forwards);
  bool has_lease(const Owner& owner) const;
  DeviceId device_of(const map::GlobalId& born, VolumeId serial) const;

  io::Host& host_;
  Volumes& volumes_;
  const std::function<void()> changed_;
  const MakeReport make_report_;
  std::map<DeviceId, Attached> attached_;
  std::set<DeviceId> forwarded_;
  std::set<RowKey> outdated_;  // a map shows them, although their volumes have moved on
  std::set<DeviceId> collided_;
  Owner home_;
  bool is_home_current_ = false;  // its map has shown this process
  client::Visits visits_;
  std::unique_ptr<member::Member> member_;
};

}  // namespace sp::attach
