// Front: the front end's side of a vhost-user-blk connection, with one queue. It does what QEMU and
// a guest do together, so sp-bench and tests can use any back end as a BlockDevice.
// Thread rule: the reactor's. The calls that wait run the reactor, so none is made from a callback.
#pragma once
#include <memory>
#include <string>

#include "access/vhost/guest_disk.h"
#include "access/vhost/mapping_linux.h"
#include "access/vhost/parcel_linux.h"
#include "platform/io/linux/fd_watch.h"
#include "platform/io/poller.h"

namespace sp::vhost {

class Front final : private io::Poller {
 public:
  // Waits up to `timeout` for each reply. Code::refused: the back end is busy, or lacks a feature.
  static Result<std::unique_ptr<Front>> connect(io::RealHost& host, const std::string& path,
                                                GuestShape shape, io::Duration timeout);
  ~Front() = default;

  // Its requests fail with Code::closed when the connection ends.
  client::BlockDevice& device() { return *disk_; }
  MutableBytes data_memory() const { return disk_->data_memory(); }
  int back_end_pid() const;  // of the process that created the socket

 private:
  Front(io::RealHost& host, io::Duration timeout) : host_(host), timeout_(timeout) {}
  Status negotiate(GuestShape shape);
  Status start_queue(const RingLayout& layout);
  Status tell(Control type, Bytes body, const os::Fd& file = {});
  Result<Parcel> ask(Control type, Bytes body, size_t reply_bytes);
  Result<uint64_t> ask_number(Control type);

  bool has_completions() const override { return disk_->has_answers(); }
  void reap() override;
  void ring() override {}
  bool has_open_commands() const override { return false; }

  io::RealHost& host_;
  io::Duration timeout_;
  os::Fd socket_, kick_, call_;
  std::atomic<bool> is_lost_ = false;
  std::unique_ptr<Mapping> memory_;
  std::unique_ptr<GuestDisk> disk_;
  std::unique_ptr<io::FdWatch> socket_watch_, call_watch_;
  std::unique_ptr<io::Polling> polling_;
};

}  // namespace sp::vhost
