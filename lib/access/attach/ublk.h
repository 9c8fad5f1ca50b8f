// Ublk: the driver over the kernel's ublk module (Linux 6.5 and later): requests come through
// io_uring, so it is the fastest way. The device survives kill -9 of this process: the kernel holds
// its requests and gives all that were not committed to the successor.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "access/attach/device_starts_linux.h"
#include "access/attach/driver.h"
#include "platform/base/lifetime.h"
#include "platform/os/os_linux.h"

namespace sp::attach {

class UblkQueue;

class Ublk final : public Driver {
 public:
  Ublk(io::RealHost& host, DeviceKeys keys);
  ~Ublk() override;

  Way way() const override { return Way::ublk; }
  void create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
              Created created) override;
  std::vector<uint64_t> left_behind() override;
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override;
  void destroy(uint64_t id, bool force, Done done) override;
  void rest(Callback<void()> done) override;
  void resized(uint64_t id, Done done) override;

 private:
  struct Volume;
  struct Setup;
  void make(const DeviceSpec& spec, uint32_t sector_bytes, const std::shared_ptr<Setup>& setup);
  void serve_and(uint64_t id, std::unique_ptr<client::BlockDevice> device,
                 std::function<Status()> start, Created created);
  void await_starts(io::Instant until, const std::shared_ptr<Callback<void()>>& done);
  void take_down(uint64_t id, uint32_t number, bool force, Done done);

  io::RealHost& host_;
  DeviceKeys keys_;
  std::map<uint64_t, std::unique_ptr<Volume>> volumes_;
  DeviceStarts starts_;
  size_t failing_count_ = 0;  // devices that could not be started, and are being taken down
  Lifetime lifetime_;
  os::BlockingJobs jobs_;
  // By the number of the device. Before Linux 6.9 a deletion waits for the last opener, so each has
  // its own thread.
  std::map<uint32_t, os::BlockingJobs> deletions_;
};

// Empty when this way works on this machine, else why not.
std::string why_no_ublk();
// Whether a device in use can take a new size here (Linux 6.16). Blocking.
bool ublk_resizes();

}  // namespace sp::attach
