// View: what one target service shows to hosts, as a value. The service makes it of the map, and
// anew when that changes; tests and sp-attach fill one by hand. Pointers and references into it
// hold until the next Front::view_changed().
#pragma once
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "access/target/access.h"
#include "cluster/map/network.h"
#include "cluster/wire/copy_note.h"
#include "platform/io/net.h"

namespace sp::map {
struct Map;
}

namespace sp::target {

// Of cluster and volume: the same at every owner, for ever. A UUID of version 8 (RFC 9562).
using Uuid = std::array<uint8_t, 16>;
Uuid uuid_of(ClusterId cluster, VolumeId volume);

struct Exported {
  VolumeId volume = 0;
  uint32_t number = 0;  // in its group: NSID and ANA group, 1 to map::exports_per_group_max
  std::string name;     // of its iSCSI target, in small letters
  Uuid uuid{};
  uint64_t size_bytes = 0;
  bool read_only = false;
  bool open = false;            // to every host; those that are known still need their secret
  std::set<std::string> hosts;  // keys of View::hosts
  ClientId owner = 0;           // 0: nobody. It may be this service before `device` is there
  // Null unless hosts may use it here. When it becomes null or another one, what was open on the
  // old one has been answered: destroy each Access to that.
  std::shared_ptr<ExportedDevice> device;
  uint16_t physical_block_bytes = 4096;       // that hosts are told; or 512
  bool is_low_on_space = false;               // hosts are to be warned (target/space_watch.h)
  uint32_t discard_granularity_bytes = 4096;  // that SCSI hosts are told (attach/guest_view.h)
};

struct Portal {
  std::string name;  // what Front::accept is told
  io::Address address;
  uint8_t number = 0;  // 1 to 63 in its group; at one service at a time
  // The same for all portals that a host reaches by one address of the group, and never 0: iSCSI's
  // portal group tag and relative port.
  uint16_t network = 1;
  bool of_group = false;  // the address that hosts are told: for discovery, and iSCSI logs in there
  ClientId home = 0, holder = 0;
};

struct Group {
  std::string name;
  std::string subsystem;  // its NQN
  std::string serial;     // at most 20 characters
  std::vector<Portal> portals;
  std::map<uint32_t, Exported> exports;  // by number
};

struct KnownHost {
  std::vector<map::Network> networks;                    // empty: any
  std::string user, secret, target_user, target_secret;  // an empty secret: none is asked for
  std::string name{};                                    // as in the map
};

// A step of a copy at the service that owns its destination (target/remote_copies.h). Destroying it
// drops a step that is not committed, and its completions.
class RemoteCopy {
 public:
  virtual ~RemoteCopy() = default;
  // After it is prepared, and only while this service owns the unit and the host waits for the
  // command. After a failure the blocks may have been written or not.
  virtual void commit(Access::Done done) = 0;
};

struct View {
  ClientId self = 0;
  std::map<std::string, Group> groups;     // of this service's protocol
  std::map<std::string, KnownHost> hosts;  // by NQN, or by iSCSI name in small letters
  // For copies between volumes: reads of an export that is served elsewhere, as Access::read. The
  // caller has seen to it that the host may use that export. It cannot be taken back. May be empty.
  std::function<void(VolumeId volume, const std::string& nexus, uint64_t offset, uint32_t size,
                     Access::Done done)>
      read_elsewhere;
  // Likewise, prepares a step whose destination `owner` serves. Verdict::busy: that service or a
  // volume cannot be reached. May be empty.
  std::function<std::unique_ptr<RemoteCopy>(ClientId owner, wire::CopyStep step,
                                            Access::Done prepared)>
      copy_elsewhere{};
  // Opens a sealed secret (map/sealing.h). May be empty.
  std::function<Result<std::string>(const std::string& host, const std::string& secret)> unseal{};

  // The host with its secrets in clear, for an authentication. An error refuses the host.
  Result<KnownHost> with_open_secrets(KnownHost host) const;

  struct Place {
    const Group* group = nullptr;  // null: there is no such portal
    const Portal* portal = nullptr;
  };
  Place find_portal(std::string_view name) const;
  // Whether this host, which has proved itself where it has a secret, may use it from there.
  bool admits(const Exported& exported, const std::string& host, const io::Address& peer) const;
};

// Where a host that came to `asked` finds the owner: a portal that it holds in the same network,
// rather its own than one that it stands in for. Null: it has none there.
const Portal* portal_of_owner(const Group& group, const Exported& exported, const Portal& asked);

uint64_t size_for_hosts(uint64_t size_bytes);  // of a volume: its whole blocks

// Without devices, and without the functions.
View view_of(const map::Map& map, map::Protocol protocol, ClientId self);

}  // namespace sp::target
