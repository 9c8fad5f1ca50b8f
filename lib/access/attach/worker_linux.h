// Worker: one thread of sp-block that serves volumes. It has its own reactor, maps, drivers and
// connections to the servers, so the path of a block takes no lock. Thread rule: the main thread
// calls the Worker; only posted work touches the Parts.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "access/attach/driver.h"
#include "access/attach/map_copy.h"
#include "access/attach/volumes.h"
#include "platform/io/reactor_kind.h"

namespace sp::io {
class RealHost;
}

namespace sp::attach {

using Drivers = std::vector<std::unique_ptr<Driver>>;

struct WorkerOptions {
  uint8_t lane = 0;
  std::optional<uint32_t> cpu;
  io::Duration poll{0};
  io::ReactorKind reactor = io::ReactorKind::automatic;
  std::function<Result<Drivers>(io::RealHost&, uint8_t lane)> make_drivers;
};

class Worker {
 public:
  struct Parts {
    LocalVolumes volumes;
    struct Cluster {
      MapCopy map;
      Owner owner;  // with that map, and the lane of this thread
    };
    std::map<ClusterId, Cluster> clusters;
    Drivers drivers;
  };

  static Result<std::unique_ptr<Worker>> start(const Log& log, const WorkerOptions& options);
  ~Worker();  // destroys the Parts on their thread, and waits for that

  void post(std::function<void(Parts&)> work);
  void call(const std::function<void(Parts&)>& work);  // and waits until it has run
  uint64_t cpu_ns();

 private:
  Worker() = default;
  Status run(const Log& log, const WorkerOptions& options, const std::function<void()>& started);

  io::RealHost* host_ = nullptr;
  Parts* parts_ = nullptr;
  std::mutex ending_;  // keeps the host alive while the main thread posts its end
  std::thread thread_;
};

}  // namespace sp::attach
