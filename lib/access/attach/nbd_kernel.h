// NbdKernel: the driver over the kernel's NBD client, set up by generic netlink: the kernel talks
// to an NbdServer of this process over a unix socket. The device survives kill -9 of this process:
// the kernel keeps requests for the successor's new socket. Those that the old one had not answered
// it gives again within 10 s, or after rest() within 2 s. A connection that ends is replaced, for
// as long as it takes. A device gets a new size only while its requests are being answered
// (nbd_netlink_linux.h), so take_over() keeps the old size.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "access/attach/device_starts_linux.h"
#include "access/attach/driver.h"
#include "access/attach/nbd_server.h"
#include "platform/base/lifetime.h"
#include "platform/os/os_linux.h"

namespace sp::attach {

struct NbdKernelOptions {
  std::string socket = "/run/storpool/nbd.socket";  // a unix socket of this process alone; other
                                                    // NBD clients may use it, too
};

class NbdKernel final : public Driver {
 public:
  // Code::exists when another process serves at the socket's path.
  static Result<std::unique_ptr<NbdKernel>> create(io::RealHost& host, DeviceKeys keys,
                                                   NbdKernelOptions options);
  ~NbdKernel() override;

  Way way() const override { return Way::nbd; }
  void create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
              Created created) override;
  std::vector<uint64_t> left_behind() override;
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override;
  void destroy(uint64_t id, bool force, Done done) override;
  void rest(Callback<void()> done) override;
  // Code::transient while requests of the device wait.
  void resized(uint64_t id, Done done) override;

 private:
  struct Volume;
  struct AnswerWatch;
  NbdKernel(io::RealHost& host, DeviceKeys keys, NbdKernelOptions options);
  void attach(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device, bool anew,
              Created created);
  void make(const DeviceSpec& spec, uint32_t sector_bytes, bool anew,
            std::shared_ptr<Created> created);
  void connection_closed(const std::string& export_name);
  void reconnect(uint64_t id);
  void look_at_connection(uint64_t id);
  void restore_looking(uint64_t id);
  Volume* served(uint64_t id);
  // Succeeds once the device is seen to get answers to all its requests.
  void await_answers(uint64_t id, io::Duration patience, Done done);
  void watch_answers(std::unique_ptr<AnswerWatch> watch);
  // Runs `work` with the number of the device, after await_answers().
  void freeze(uint64_t id, std::function<Status(uint32_t number)> work, Done done);
  void answer_last_requests(const std::shared_ptr<Callback<void()>>& done);

  io::RealHost& host_;
  DeviceKeys keys_;
  NbdKernelOptions options_;
  std::map<uint64_t, std::unique_ptr<Volume>>
      volumes_;  // before the server: it must not outlive the devices' operations
  std::unique_ptr<NbdServer> server_;
  size_t freezing_count_ = 0;  // jobs of freeze()
  bool is_resting_ = false;
  DeviceStarts starts_;
  io::Instant starts_end_by_;  // once it is resting
  Lifetime lifetime_;
  os::BlockingJobs jobs_;
};

// Empty when this way works on this machine, else why not.
std::string why_no_nbd_kernel();

}  // namespace sp::attach
