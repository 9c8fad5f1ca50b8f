// SimMachine: the kernel of a node with model drives, as the drive service and servers see it: the
// Bus, the devices' handles with their locks, and the service's socket.
//
// A process dies by destroying its objects: that frees its locks and closes its connections. As
// with vfio, a controller is reset when its last handle goes. The machine outlives all that it has
// handed out; the hosts outlive the machine. Thread rule: one thread.
#pragma once
#include <map>

#include "storage/nvme/bus.h"
#include "storage/nvme/ledger.h"
#include "storage/nvme/link.h"
#include "storage/nvme/sim_controller.h"

namespace sp::nvme {

class SimMachine {
 public:
  // The controllers run on `hardware`.
  explicit SimMachine(io::Host& hardware);
  ~SimMachine();

  // Without extents it is one disk.
  SimController& add(ModelOptions options, std::vector<Extent> extents = {});
  SimController* find(const std::string& serial);
  // Empty: it may be taken again.
  void keep_with_kernel(const std::string& serial, std::string why);
  bool is_taken(const std::string& serial) const;
  // The kernel asks for the device, as before a removal.
  void recall(const std::string& serial);

  // For a service that runs on this reactor. It listens as long as the Bus exists.
  std::unique_ptr<Bus> serve(io::Reactor& reactor, Callback<void(std::unique_ptr<Link>)> accepted);
  std::unique_ptr<Dialer> dialer(io::Reactor& reactor);
  // Closes all connections, though both sides live.
  void break_links();

  struct Slot;
  class Port;
  class End;

  bool kernel_finds_drives = true;  // that are given back to it

 private:
  class Caller;
  io::Host& hardware_;
  std::map<std::string, std::unique_ptr<Slot>> slots_;
  Port* port_ = nullptr;
  std::vector<std::weak_ptr<End>> ends_;
};

}  // namespace sp::nvme
