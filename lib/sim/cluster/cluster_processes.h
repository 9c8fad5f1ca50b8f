// The processes of a simulated cluster, and the nodes that they are on: what Cluster holds of each.
// Plain values.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "access/client/standalone.h"
#include "consensus/beacon/beacon.h"
#include "platform/io/sim/world.h"
#include "sim/cluster/direct_node.h"
#include "sim/workload/ring_path.h"
#include "sim/workload/work.h"
#include "storage/server/server.h"

namespace sp::sim {

struct ClusterProcesses {
  struct BeaconProcess {
    io::SimHost* host = nullptr;
    std::unique_ptr<beacon::Beacon> beacon;
    std::string failure;  // why it stopped by itself
    Versions versions;
    bool up = false;
  };
  struct ServerProcess {
    io::SimHost* host = nullptr;
    std::vector<std::string> paths;
    std::vector<DiskId> disks;
    std::unique_ptr<DirectNode> direct;  // none: its disks are the kernel's
    std::unique_ptr<member::Member> member;
    std::unique_ptr<server::Server> server;
    uint32_t held = 0;     // not to be started: somebody works on its disks
    bool retired = false;  // not to be started: its node is leaving
    Versions versions;
    bool up = false;
  };
  struct Node {
    NodeId id = 0;
    std::string ip;
    std::vector<std::string> other_ips;  // as its sp.toml has them now
    bool voting = false;                 // at first
    bool belongs = true;                 // its processes are to run
    std::string room;                    // where it stands; empty: in neither
    BeaconProcess beacon;
    std::optional<ServerProcess> server;
    std::vector<uint32_t> clients;  // positions in `clients`
  };
  struct ClientProcess {
    io::SimHost* host = nullptr;
    NodeId node = 0;
    uint8_t instance = 2;
    bool up = false;
    bool fenced = false;  // noticed that the volume was taken away
    bool retry = false;   // the attempt has failed and is to be made again
    bool force = false;
    bool guest = false;   // works on volumes of administrators, for a while
    VolumeId volume = 0;  // 0: has none
    uint64_t session = 0;
    uint64_t completed_before = 0;
    std::optional<io::Instant> copy_answered;  // the last read of its copy (sim/fault/copies.h)
    std::unique_ptr<client::Standalone::Attempt> attempt;
    std::unique_ptr<client::Standalone> attached;
    std::unique_ptr<RingPath> rings;
    std::unique_ptr<Work> work;
  };
  // Further processes, which somebody else keeps. They share the fate of their nodes.
  class Lodgers {
   public:
    virtual ~Lodgers() = default;
    virtual void start(NodeId node) = 0;
    virtual void end(NodeId node, io::SimHost::Death death) = 0;
    virtual void pause(NodeId node, io::Duration time) = 0;
    virtual size_t connections_max() const = 0;  // that are of use at rest
  };
};

}  // namespace sp::sim
