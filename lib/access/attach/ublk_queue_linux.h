// UblkQueue: the one queue of a ublk device: fetches requests from the driver through an io_uring
// of its own, hands them to the BlockDevice, commits the results. Made on the reactor's thread,
// which becomes the queue's server; its data moves through one buffer per tag.
#pragma once
#include <liburing.h>

#include <memory>
#include <string>
#include <vector>

#include "access/attach/ublk_abi.h"
#include "access/attach/unaligned.h"
#include "access/client/block_device.h"
#include "platform/io/linux/fd_watch.h"
#include "platform/os/os_linux.h"

namespace sp::attach {

class UblkQueue {
 public:
  // Of one request; the queue's memory is up to limits::ublk_queue_depth times this.
  static constexpr uint32_t buffer_bytes = 1U << 20;

  // Fetches at once; nothing comes before the device is started. `device` is dropped by abort() or
  // with the queue.
  static Result<std::unique_ptr<UblkQueue>> open(io::RealHost& host, uint32_t device_number,
                                                 std::unique_ptr<client::BlockDevice> device);
  ~UblkQueue();

  client::BlockDevice* device() { return device_.get(); }
  // Ends what is under way, and all that comes, with an error.
  void abort();

 private:
  explicit UblkQueue(io::RealHost& host);
  Status set_up(uint32_t device_number);
  void reap();
  void serve(uint16_t tag);
  void complete(uint16_t tag, int result);
  void command(uint16_t tag, uint32_t operation, int result);
  void submit_soon();
  Status submit();
  void release_when_quiet();
  bool release_buffers();

  io::RealHost& host_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  os::Fd character_device_;
  io_uring ring_{};
  bool ring_made_ = false, submit_posted_ = false;
  const ublk::IoDescriptor* descriptors_ = nullptr;
  size_t descriptor_bytes_ = 0;
  std::byte* buffers_ = nullptr;
  std::vector<bool> busy_;  // by tag: with the BlockDevice
  std::unique_ptr<io::FdWatch> watch_;
  io::Timer submit_again_, release_;
  bool has_pages_ = false;     // in its buffers
  uint64_t recent_bytes_ = 0;  // read and written since release_ was armed
  std::unique_ptr<client::BlockDevice> device_;
  std::unique_ptr<Unaligned>
      bytes_;  // of it: requests come in sectors, which may be parts of blocks
};

}  // namespace sp::attach
