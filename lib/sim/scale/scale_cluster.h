// ScaleCluster: a simulated cluster of up to the largest size, with the real beacons, servers,
// management service and clients. Unlike Cluster it has many servers on a node, and racks. It has
// no checkers, and its processes never end.
//
// The *idle rows* are volumes and snapshots that nothing touches after the start. They are created
// while one server runs alone. All beacons and the management service keep them. Most servers drop
// them from each whole map that they get, or the cluster would not fit into the memory of one
// computer. The world is single-threaded.
#pragma once
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "access/client/standalone.h"
#include "consensus/beacon/beacon.h"
#include "sim/cluster/management.h"
#include "sim/scale/scale_shape.h"
#include "storage/server/server.h"

namespace sp::sim {

class ScaleCluster {
 public:
  struct Node {
    map::Node row;
    std::string ip;
    io::SimHost* host = nullptr;
    std::unique_ptr<beacon::Beacon> beacon;
  };
  struct Server {
    ServiceId id;
    std::vector<DiskId> disks;
    bool has_whole_map = false;
    uint64_t reports = 0;  // that it has made for its beacon
    io::SimHost* host = nullptr;
    std::unique_ptr<member::Member> member;
    std::unique_ptr<server::Server> server;
  };
  struct Client {
    io::SimHost* host = nullptr;
    std::unique_ptr<client::Standalone::Attempt> attempt;
    std::unique_ptr<client::Standalone> attached;
  };
  static constexpr uint64_t volume_bytes = 128 << 20;

  ScaleCluster(uint64_t seed, const ScaleShape& given);
  ~ScaleCluster();

  Status start();  // until the template of the work serves on all disks
  Status create_volume(const std::string& name);
  Status attach(const std::string& name);  // at a new client in the rack of the first node
  // Runs the world until the condition holds, which is asked once in a simulated millisecond.
  // Code::timed_out with `what`, or the reason why a beacon has stopped.
  Status wait_until(const char* what, const std::function<bool()>& condition);

  const map::Map& map() const { return *nodes.front().beacon->map(); }
  const Node* leader() const;  // null: none is in charge
  bool has_all_copies() const;

  const ScaleShape shape;
  io::SimWorld world;
  Management management;
  std::deque<Node> nodes;      // [id - 1]
  std::deque<Server> servers;  // the first ones of all nodes, then the second ones
  std::deque<Client> clients;

 private:
  member::Options member_options(ServiceId service);
  void start_beacon(Node& node);
  Status format_disks(const Server& server);
  void start_server(Server& server);
  Status start_servers(size_t from, size_t to);
  void drop_idle_rows(Server& server) const;
  Status call(Management::Call request);
  Status agree(const std::vector<map::Command>& commands);
  Status create_template(const std::string& name, size_t server_count, uint8_t copies,
                         uint32_t sets);
  Status create_idle_rows();

  wire::ClusterKey key_;
  io::SimHost& tools_;
  VolumeId idle_last_ = 0;  // no higher id is of an idle volume, snapshot or layer
  Status failure_;          // of a beacon, a command, or a client that attaches
};

}  // namespace sp::sim
