// Opener: the disks of a server, some of which are on direct drives.
//
// DiskOpener::open cannot wait for the drive service. So prepare() gets the seat first, and the
// next open() of that path hands out the outcome. Other paths go to the host's opener. It outlives
// its disks; Host and Dialer outlive it. Thread rule: the reactor's thread.
#pragma once
#include <list>
#include <map>

#include "platform/io/host.h"
#include "storage/nvme/seat_options.h"
#include "storage/nvme/seat_request.h"

namespace sp::nvme {

class Opener final : public io::DiskOpener {
 public:
  // The block device of a disk whose drive is with the kernel. Code::not_found.
  using KernelPath = std::function<Result<std::string>(const Name&)>;
  struct Way {
    std::string device;  // empty: the disk is driven directly
    std::string model;   // of a direct drive
  };

  // Without `kernel_path` a disk is driven directly or not at all.
  Opener(io::Host& host, Dialer& dialer, SeatOptions options, KernelPath kernel_path = {});

  // The same host with this opener.
  io::Host& host() { return host_; }

  // `ready` never runs inside the call; it should open `path`. While the service does not run and
  // the kernel has no such device, that gives Code::refused: ask again.
  void prepare(const std::string& path, const Name& name, std::function<void()> ready);
  // The same for a path of which it is known already that it cannot be opened.
  void prepare_error(const std::string& path, Error error, std::function<void()> ready);
  Result<std::unique_ptr<io::Disk>> open(const std::string& path,
                                         const io::OpenOptions& options) override;

  // How the path was last opened; null: it was never prepared with success.
  const Way* way_of(const std::string& path) const;

 private:
  struct Attempt {
    std::string path;
    Name name;
    std::function<void()> ready;
    uint32_t repeats = 0;
    std::unique_ptr<SeatRequest> request;
    std::unique_ptr<io::Timer> timer;
  };
  using Attempts = std::list<Attempt>;

  void ask(Attempts::iterator attempt);
  void answered(Attempts::iterator attempt, Result<SeatRequest::Answer> answer);
  Result<std::unique_ptr<io::Disk>> open_by_kernel(const Attempt& attempt, const std::string& why);
  void end(Attempts::iterator attempt, Result<std::unique_ptr<io::Disk>> disk);

  io::DiskOpener& others_;
  io::Host host_;
  Dialer& dialer_;
  const SeatOptions options_;
  const KernelPath kernel_path_;
  Attempts attempts_;
  std::map<std::string, Way> ways_;
  std::map<std::string, Result<std::unique_ptr<io::Disk>>> prepared_;
};

}  // namespace sp::nvme
