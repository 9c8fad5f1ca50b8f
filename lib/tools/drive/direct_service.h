// DirectService: the part of `sp-drive serve` that owns direct drives (nvme/service.h), and reads
// their health for the other part. The RealHost outlives it. Thread rule: the reactor's thread.
#pragma once
#include <functional>
#include <map>

#include "health/service_linux.h"
#include "storage/nvme/bus_linux.h"
#include "storage/nvme/service.h"
#include "storage/nvme/socket_linux.h"

namespace sp::cli {

class DirectService {
 public:
  // Code::refused: another service of this host owns the drives.
  static Result<std::unique_ptr<DirectService>> start(io::RealHost& real, ClusterId cluster,
                                                      const health::ServiceOptions& health,
                                                      const nvme::ServiceOptions& options);
  DirectService(io::RealHost& real, std::unique_ptr<nvme::SocketListener> listener,
                ClusterId cluster, const health::ServiceOptions& health,
                const nvme::ServiceOptions& options);

  std::vector<health::DirectDrive> drives() const;
  std::function<void()> on_change;  // of what drives() says

  // Gives back the drives that have no seat.
  void stop(Callback<void()> done) { service_.stop(std::move(done)); }

 private:
  struct Logs {
    std::vector<std::byte> smart, errors;
    io::Instant read_at, due_at;
    std::string trouble;
    bool reading = false;
  };
  void changed();
  void look();
  void read_logs(const nvme::DriveFacts& drive);

  io::Host& host_;
  const io::Duration interval_;
  std::unique_ptr<nvme::SocketListener> listener_;
  nvme::LinuxBus bus_;
  nvme::Service service_;
  std::map<std::string, Logs> logs_;  // by serial
  std::vector<nvme::DriveFacts> seen_;
  io::Timer timer_;
};

}  // namespace sp::cli
