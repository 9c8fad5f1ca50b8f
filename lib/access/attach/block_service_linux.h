// BlockService: the work of sp-block from its start to its end. It presents the attachments of one
// client as block devices, says when they are there, and knows why it ends: a service that is
// stopped leaves its devices to the next one, a host that goes down needs them until the last file
// system is unmounted, by systemd or by this. Thread rule: the reactor's; destroyed before the
// host.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "access/attach/presenters.h"
#include "access/attach/ways_linux.h"
#include "platform/os/os_linux.h"

namespace sp::attach {

struct BlockServiceOptions {
  DriverOptions drivers;
  std::optional<Way> way;
  AttachOptions folders;
  Follower::IdText id_text = nullptr;
  WriteOptions writes;
  // One thread that is not pinned and has no `poll` is the main thread itself.
  uint32_t threads = 0;  // 0: one for each of `cpus`, or else for each 16 CPUs of the host
  std::vector<uint32_t> cpus;
  io::Duration poll{0};

  // Gives volumes vhost-user sockets, with links in `folder`, if `group` is not empty. Sockets that
  // a predecessor left are served even without a group. Returns the lock of the folder, if it is
  // used.
  Result<os::Fd> use_sockets(Log& log, const std::string& folder, const std::string& group);
};

class BlockService {
 public:
  // Told when the devices of all attachments are there, or have not come in `ready_patience`: who
  // waits for this service should not wait for a cluster that does not answer. Told again when that
  // changes.
  enum class Progress { no_answer, some_devices, all_devices };
  using Ready = std::function<void(const std::string& status, Progress progress)>;
  static constexpr io::Duration ready_patience = std::chrono::seconds(30);
  // Less than TimeoutStopSec of the unit.
  static constexpr io::Duration leave_patience = std::chrono::seconds(60);

  // How long the drivers may take to prepare their devices for a successor.
  static constexpr io::Duration rest_patience = std::chrono::seconds(20);

  static Result<std::shared_ptr<BlockService>> start(io::RealHost& real, member::Options member,
                                                     const BlockServiceOptions& options,
                                                     Ready ready);
  void stop(Callback<void(Status)> done);
  void describe(meter::Snapshot& snapshot) const {
    if (follower_) follower_->describe(snapshot);
  }

 private:
  explicit BlockService(io::RealHost& real);
  Result<std::vector<std::unique_ptr<Driver>>> start_drivers(io::RealHost& real,
                                                             const BlockServiceOptions& options);
  bool is_of_systemd() const;
  void look();
  void watch_requests();
  void unmount(const std::string& node);
  void hand_over(const std::shared_ptr<Callback<void(Status)>>& done);

  io::Host& host_;
  io::Timer timer_;
  io::Instant ready_until_, next_watch_{};
  io::Duration request_patience_ = leave_patience;  // while the host goes down
  bool is_leaving_ = false, is_in_pod_ = false;
  std::string client_, folder_, told_;
  std::set<std::string> unmounting_;
  Ready ready_;
  std::shared_ptr<Volumes> threads_;  // null: the volumes run on the main thread
  std::unique_ptr<DevicePresenter> presenter_;
  std::unique_ptr<Follower> follower_;
  os::BlockingJobs jobs_;  // last: its completions use the others
};

}  // namespace sp::attach
