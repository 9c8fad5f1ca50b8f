// Service: the logic of the drive service. It owns the controllers of the direct drives of a node,
// and gives servers seats on them (sp-direct(7)). It is not in the data path and may die at any
// moment. Host and Bus outlive it. Thread rule: the reactor's thread.
#pragma once
#include <functional>
#include <map>
#include <optional>

#include "platform/io/host.h"
#include "storage/nvme/bus.h"
#include "storage/nvme/link.h"

namespace sp::nvme {

class Drive;

struct ServiceOptions {
  // How long a command may take before the controller is reset. The defaults are those of Linux.
  io::Duration admin_patience = std::chrono::seconds(60);
  io::Duration io_patience = std::chrono::seconds(30);
  io::Duration idle_time = std::chrono::seconds(10);  // without a seat, until it is given back
};

struct DriveFacts {
  std::string serial;
  bool direct = false;
  std::string why_not;             // a server has asked for it, and was sent to the kernel
  std::optional<uint64_t> resets;  // since it was taken; not known until it is taken over
  // Of a direct one:
  std::vector<Name> seats;
  std::vector<std::byte> identity;  // the data of Identify Controller

  bool operator==(const DriveFacts&) const = default;
};

class Service {
 public:
  using LogRead = std::function<void(Result<std::vector<std::byte>>)>;

  Service(io::Host& host, Bus& bus, ServiceOptions options = {});
  ~Service();

  void accept(std::unique_ptr<Link> link);

  std::vector<DriveFacts> drives() const;
  // The beginning of a log page of a direct drive: a multiple of 4 bytes, at most 4096. `done` may
  // run inside the call.
  void read_log(const std::string& serial, uint8_t page, uint32_t size_bytes, LogRead done);

  // Gives back the drives that have no seat, then calls `done`. The others stay as they are.
  void stop(Callback<void()> done);

 private:
  void hear(uint64_t link, Message message);
  void await_rest();

  io::Host& host_;
  Bus& bus_;
  const ServiceOptions options_;
  uint64_t link_last_ = 0;
  std::map<uint64_t, std::shared_ptr<Link>> links_;
  std::map<std::string, std::unique_ptr<Drive>> drives_;
  Callback<void()> stopped_;
  bool stopping_ = false;
  io::Timer timer_;
};

}  // namespace sp::nvme
