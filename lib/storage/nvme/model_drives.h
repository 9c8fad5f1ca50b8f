// ModelDrives: the disks `model:PATH` of a server. Each is the memory disk PATH behind a model
// controller, with the real driver and a drive service of its own in the same thread. For
// benchmarks and tests. It outlives its disks. Thread rule: the reactor's thread.
#pragma once
#include "storage/nvme/opener.h"
#include "storage/nvme/service.h"
#include "storage/nvme/sim_machine.h"

namespace sp::nvme {

class ModelDrives {
 public:
  ModelDrives(io::Host& host, SeatOptions options);

  // As Opener::prepare and Opener::host. Errors of the memory disk come from the next open().
  void prepare(const std::string& path, std::function<void()> ready);
  io::Host& host() { return opener_.host(); }

 private:
  struct Medium {
    std::string serial;
    std::unique_ptr<io::Disk> opened;  // until the controller needs it
  };
  Status add(const std::string& path);

  io::Host& host_;
  std::map<std::string, Medium> media_;
  SimMachine machine_;
  std::unique_ptr<Bus> bus_;
  Service service_;
  std::unique_ptr<Dialer> dialer_;
  Opener opener_;
};

}  // namespace sp::nvme
