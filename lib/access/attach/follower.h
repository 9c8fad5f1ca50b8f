// Follower: keeps what this host presents equal to what the cluster wants: for each attachment of
// this client in the map an open client::Volume, handed to a Presenter (block devices of the host,
// or exports of an NBD server), and reported back as ready or gone.
//
// - A volume is presented under one generation. When the attachment has another one (it was forced,
// or its rights changed), the old one is withdrawn by force, then presented anew.
// - An attachment that is gone from the map was fenced: it is withdrawn by force, at once.
// - A detach asked for in order waits until nobody has the volume open; it is tried again every
// second. That holds for a device of an earlier process, too: it is presented again first.
// - One that is only offered is declined when somebody has the volume open for a second.
// - Nothing is done before the map shows this very process: an older one may not know of what an
// earlier process presented.
// - A volume that moves to another member of the system keeps its device (owners.h).
// - Failures to present are logged and tried again every second; they do not touch other volumes.
// Thread rule: one reactor. Destroying it leaves what the Presenter presents to a successor (as far
// as that can).
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "access/attach/guest_view.h"
#include "access/attach/owners.h"
#include "cluster/member/member.h"
#include "cluster/meter/snapshot.h"

namespace sp::attach {

class Presenter {
 public:
  using Presented = Callback<void(Result<std::string>)>;  // the path under which users find it
  using Done = Callback<void(Status)>;
  struct Item {
    DeviceId volume = 0;  // its serial, for every client but sp-block
    std::string name;     // never empty: the volume's name, or its id
    std::string id_text;
    bool read_only = false;
    uint32_t generation = 0;    // of the attachment
    uint32_t sector_bytes = 0;  // as its tag says (attach/sectors.h); else 0
    GuestView guest;
  };
  virtual ~Presenter() = default;
  // Completions run in later turns. The device is destroyed when it is withdrawn, or when
  // presenting fails.
  virtual void present(const Item& item, std::unique_ptr<client::BlockDevice> device,
                       Presented done) = 0;
  virtual void withdraw(const Item& item, bool force,
                        Done done) = 0;  // Code::refused while in use, unless forced
  virtual void rename(const Item& item, const std::string& name, Done done) = 0;
  virtual void resized(const Item& item, Done done) = 0;
  virtual std::string path(const Item& item) const = 0;  // of one that is presented, now
  // Whether an earlier process left this volume presented, and present() was not asked for it yet.
  virtual bool left_behind(VolumeId) const { return false; }
  // Told before present(), and after each move before the new owner hears that the device is ready.
  // Until it hears that, the former owner keeps a forward. So the owner that was told last knows
  // whether the device is still needed, unless a member was forgotten.
  virtual void note_owner(const Item& /*item*/, ClusterId /*owner*/) {}
  // Told every second: what an earlier process left can go, by force, unless it is `attached`.
  // While a member is silent, that holds only for the devices of the members in `only_of`.
  virtual void settled(const std::set<VolumeId>& /*attached*/,
                       const std::optional<std::set<ClusterId>>& /*only_of*/) {}
};

// How the volumes of a service write and read. client::VolumeOptions explains the members.
struct WriteOptions {
  io::Duration room_wait = io::Duration::max();
  Shortcuts shortcuts{};
};

class Follower {
 public:
  // `member_options.self.service` is the client; `id_text` writes a volume's global id. The
  // presenter outlives the Follower.
  // Without `volumes`, the volumes run on this reactor.
  using IdText = std::string (*)(ClusterId cluster, VolumeId volume);
  Follower(io::Host& host, member::Options member_options, Presenter& presenter, IdText id_text,
           WriteOptions writes = {}, std::shared_ptr<Volumes> volumes = nullptr);
  ~Follower();
  const member::Member& member() const { return owners_.home(); }
  // While paused, it stays registered, and neither presents nor withdraws anything.
  void set_paused(bool is_paused);
  size_t presented() const;  // volumes that are ready
  // Volumes that should be, and are not; none before the cluster has told of them.
  std::optional<size_t> missing() const;
  // The volumes that have open requests, with the age of the oldest.
  struct Waiting {
    DeviceId device = 0;
    std::string name;
    io::Duration age{};
  };
  std::vector<Waiting> waiting() const;
  // Its requests fail from now on, and this object never presents it again.
  void give_up(DeviceId id);
  void describe(meter::Snapshot& snapshot) const;  // for sp-stat

 private:
  struct Entry;
  void look_again();
  void look_at_all();
  void look(DeviceId id);
  client::VolumeOptions options_of(const map::Attachment& row) const;
  std::string choose_name(Entry& entry, const Owners::Attached& attached) const;
  void open(DeviceId id, const Owners::Attached& attached);
  void follow_owner(Entry& entry, const Owners::Attached& attached);
  void withdraw(Entry& entry, bool force);
  void decline(Entry& entry, const Error& why);
  void follow_changes(Entry& entry, const Owners::Attached& attached);
  void rename(Entry& entry, const std::string& name);
  void follow_size(Entry& entry, uint64_t size_bytes);
  member::Report report_to(const Owner& owner) const;
  void tell_ready(const std::shared_ptr<Entry>& entry);
  void leave(DeviceId id, const Owners::Attached& attached);
  const Owners::Attached* attached(DeviceId id) const;

  io::Host& host_;
  Presenter& presenter_;
  IdText id_text_;
  WriteOptions writes_;
  bool is_paused_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::map<DeviceId, std::shared_ptr<Entry>> entries_;
  std::set<DeviceId> leaving_;  // their owners are being told that they are gone from here
  std::set<DeviceId> given_up_;
  std::shared_ptr<Volumes> volumes_;
  io::Timer retry_;
  Owners owners_;
};

}  // namespace sp::attach
