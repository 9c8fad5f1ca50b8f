// FloatingAddresses: the IP addresses that processes of a simulated world hold, as their kernels
// would. Several may hold one; the network leads to whoever announced it last. An address that is
// not held again for `lifetime` goes by itself. Thread rule: the world's.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "access/target/addresses.h"
#include "platform/io/sim/world.h"

namespace sp::sim {

class FloatingAddresses {
 public:
  static constexpr auto lifetime = std::chrono::seconds(3);

  explicit FloatingAddresses(io::SimWorld& world) : world_(world) {}
  // For one life of the process, and not beyond this object's. One that is killed drops nothing.
  std::unique_ptr<target::Addresses> of(const io::SimHost& process);
  void expire();  // to be called often
  // Names of processes; the network leads to the first one.
  std::vector<std::string> holders(const std::string& ip) const;

 private:
  class OfProcess;
  struct Hold {
    const io::SimHost* process = nullptr;
    io::Instant until;
  };
  void hold(const io::SimHost& process, const std::string& ip, bool announce);
  void drop(const io::SimHost& process, const std::string& ip);
  void route(const std::string& ip);

  io::SimWorld& world_;
  std::map<std::string, std::vector<Hold>> holds_;
};

}  // namespace sp::sim
