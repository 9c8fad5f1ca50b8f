// RingPath: puts the rings of a virtual machine between a work and its volume. From time to time
// the queue stops and starts on a new back end, as in a migration. Thread rule: the host's.
#pragma once
#include <memory>
#include <vector>

#include "access/vhost/disk.h"
#include "access/vhost/guest_disk.h"

namespace sp::sim {

class RingPath {
 public:
  // A ring carries no error codes. Requests fail with Code::closed once `fenced` is true.
  // `volume` and `fenced` outlive the RingPath.
  RingPath(io::Host& host, client::BlockDevice& volume, const bool& fenced,
           vhost::GuestShape shape);
  client::BlockDevice& device() { return guest_; }

 private:
  void start_back_end();
  void migrate();
  void interrupt();

  io::Host& host_;
  client::BlockDevice& volume_;
  const bool& fenced_;
  const vhost::GuestShape shape_;
  const uint64_t features_;
  std::vector<std::byte> bytes_, marks_;
  vhost::GuestMemory memory_;
  vhost::GuestDisk guest_;
  std::unique_ptr<vhost::Disk> disk_;
  io::Timer migration_, interrupt_;
};

}  // namespace sp::sim
