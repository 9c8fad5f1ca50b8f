// DirectNode: what a simulated node has whose disks are on direct drives: a model controller over
// each of its SimDisks, the drive service as a process of its own, and the server's seats.
//
// A controller has its SimDisk open only while it has queues, so faults and checkers go by path as
// on other nodes. The world outlives it.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "platform/io/sim/world.h"

namespace sp::sim {

class DirectNode {
 public:
  DirectNode(io::SimWorld& world, const std::string& number, const std::string& ip);
  ~DirectNode();

  // Each does nothing if it is so already.
  void start_service();
  void kill_service();

  // Also starts the service, as systemd does.
  void server_starts(io::SimHost& server);
  // Calls `ready` with a host whose next open() of `path` gives the disk or says why not.
  void prepare(const std::string& path, std::function<void(io::Host&)> ready);
  // Before the server's objects go: the drives lose what they have not flushed.
  void lose_power();
  // After they have gone, and again before anybody else opens the disks. With `lingering` the
  // drives go on for a moment with what they were given.
  void server_has_ended(bool lingering);

  // One of: lost interrupts, broken sockets, a reset, a fatal error, a hang, a recall by the
  // kernel. Where that takes a reset, a disk with a volatile cache may fail.
  void trouble(const std::string& path, io::Random& random);
  // Requests to the disk may have to wait.
  bool is_hampered(const std::string& path) const;

 private:
  struct Machine;
  struct Seats;
  void add_drive(const std::string& path);
  void close_media();

  io::SimWorld& world_;
  io::SimHost &hardware_, &service_host_;
  std::shared_ptr<Machine> machine_;  // none without power
  std::unique_ptr<Seats> seats_;      // none without a server
};

}  // namespace sp::sim
