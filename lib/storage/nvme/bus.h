// Bus: how the drive service gets drives from the kernel, and returns them. Implementations:
// nvme/bus_linux.h and nvme/sim_machine.h. Callbacks run on the reactor, never inside a call; those
// that have not run are dropped with the Bus. Thread rule: the reactor's thread.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "platform/io/pci.h"

namespace sp::nvme {

class Bus {
 public:
  struct Taken {
    // The only handle: nothing is mapped. Its ledger has version, serial and extents.
    std::shared_ptr<io::Pci> device;
    std::string why_not;  // without a device: why the drive stays with the kernel
  };

  virtual ~Bus() = default;

  // The serial numbers of the drives that earlier services have taken and not given back.
  virtual std::vector<std::string> inherited() = 0;
  // Code::transient: a server holds the device, and will offer it. Code::not_found.
  virtual void take(const std::string& serial, Callback<void(Result<Taken>)> done) = 0;
  // Makes the handle that a server has offered a handle of the service.
  virtual Status adopt(const std::string& serial, io::Pci& offered) = 0;
  // `device` is the last handle. `recalled`: the kernel has asked for it, perhaps to remove it.
  // Afterwards the drive's block devices exist, if the drive does.
  virtual void give_back(const std::string& serial, std::shared_ptr<io::Pci> device, bool recalled,
                         Callback<void(Status)> done) = 0;
};

}  // namespace sp::nvme
