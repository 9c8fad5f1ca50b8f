#include "access/attach/block_service_linux.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <vector>

#include "access/attach/mounts_linux.h"
#include "access/attach/threads_linux.h"
#include "platform/io/beat.h"
#include "platform/io/linux/real_host.h"
#include "platform/io/poller.h"

namespace sp::attach {

namespace {

constexpr auto look_interval = std::chrono::milliseconds(100);
constexpr auto watch_interval = std::chrono::seconds(5);

// What systemctl answers, line by line; nothing when it does not within 5 seconds. Blocking.
std::vector<std::string> ask_systemd(const std::string& question) {
  std::vector<std::string> lines;
  FILE* answer = ::popen(("timeout -s KILL 5 systemctl " + question + " 2>/dev/null").c_str(), "r");
  if (answer == nullptr) return lines;
  char line[512];
  while (std::fgets(line, sizeof line, answer) != nullptr) lines.emplace_back(line);
  ::pclose(answer);
  return lines;
}

// A power-off or reboot has begun.
bool host_goes_down() {
  const auto lines = ask_systemd("is-system-running");
  return !lines.empty() && lines.front().starts_with("stopping");
}

// Services that are ending, beside this one: they may still write, though no file is open just now.
bool others_are_ending() {
  for (const std::string& line : ask_systemd("list-jobs --no-legend --plain")) {
    std::istringstream fields(line);
    std::string number, unit, type, state;
    fields >> number >> unit >> type >> state;
    if (state == "running" && !unit.starts_with("sp-block") &&
        (unit.ends_with(".service") || unit.ends_with(".scope")))
      return true;
  }
  return false;
}

// Each device needs descriptors, and a shell allows only 1024. The unit sets the same number.
void allow_descriptors() {
  constexpr rlim_t wanted = 65536;
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur >= wanted) return;
  files.rlim_cur = std::min(wanted, files.rlim_max);
  ::setrlimit(RLIMIT_NOFILE, &files);
}

}  // namespace

Result<os::Fd> BlockServiceOptions::use_sockets(Log& log, const std::string& folder,
                                                const std::string& group) {
  SocketOptions sockets{folder + "-sockets", drivers.run_folder + "/vhost"};
  if (!group.empty()) {
    // Without this service, all devices of the host would hang.
    if (const auto number = group_number(group); number.ok())
      sockets.group = *number;
    else
      log.error("only root can connect to the sockets", {{"why", number.error().message()}});
  } else if (os::list_folder(sockets.list_folder).empty()) {
    return os::Fd();
  }
  drivers.sockets = sockets;
  folders.socket_folder = sockets.folder;
  folders.socket_name_folder = folder;
  folders.socket_id_folder = folder + "-byid";
  auto lock = os::lock_folder(sockets.folder, std::chrono::seconds(5));
  if (!lock.ok()) return std::move(lock).error().with("vhost_dir");
  return lock;
}

Result<Drivers> BlockService::start_drivers(io::RealHost& real,
                                            const BlockServiceOptions& options) {
  constexpr uint32_t cpus_per_thread = 16;
  uint32_t count =
      options.threads != 0 ? options.threads : static_cast<uint32_t>(options.cpus.size());
  if (count == 0)
    count =
        std::clamp(std::thread::hardware_concurrency() / cpus_per_thread, 1u, limits::lanes_max);
  if (count == 1 && options.cpus.empty() && options.poll == io::Duration(0))
    return make_drivers(real, options.drivers, options.way);

  DriverOptions shared = options.drivers;
  shared.store = make_store(shared);
  WorkerOptions worker{.poll = options.poll, .reactor = real.reactor_setting()};
  if (worker.poll == io::Duration(0)) worker.poll = real.pollers().spin();  // that of --spin
  worker.make_drivers = [&](io::RealHost& host, uint8_t lane) {
    shared.lane = lane;
    return make_drivers(host, shared, options.way);
  };
  SP_TRY(std::shared_ptr<Threads> threads, Threads::start(real, worker, count, options.cpus));
  threads_ = threads;
  return threads->drivers();
}

BlockService::BlockService(io::RealHost& real)
    : host_(real.host()),
      timer_(real.host().reactor),
      ready_until_(real.host().clock.now() + ready_patience),
      jobs_(real) {}

Result<std::shared_ptr<BlockService>> BlockService::start(io::RealHost& real,
                                                          member::Options member,
                                                          const BlockServiceOptions& options,
                                                          Ready ready) {
  allow_descriptors();
  std::shared_ptr<BlockService> service(new BlockService(real));
  service->is_in_pod_ = options.drivers.is_in_pod;
  SP_TRY(auto drivers, service->start_drivers(real, options));
  const Way way = drivers.front()->way();
  real.host().log.info("new devices are made", {{"way", way_name(way)}});
  if (const std::string weakness = weakness_of(way); !weakness.empty())
    real.host().log.warning("file systems on these devices fail when sp-block is killed",
                            {{"why", weakness}});
  service->client_ = "client " + std::to_string(member.self.service.node);
  service->folder_ =
      way == Way::vhost ? options.folders.socket_name_folder : options.folders.name_folder;
  service->ready_ = std::move(ready);
  service->presenter_ =
      std::make_unique<DevicePresenter>(real.host(), std::move(drivers), options.folders);
  service->follower_ =
      std::make_unique<Follower>(real.host(), std::move(member), *service->presenter_,
                                 options.id_text, options.writes, service->threads_);
  service->look();
  return service;
}

// In a pod, the systemctl of the image asks the systemd of the worker, if that has one.
bool BlockService::is_of_systemd() const {
  return is_in_pod_ || std::getenv("INVOCATION_ID") != nullptr;
}

void BlockService::look() {
  const auto missing = follower_->missing();
  std::string status = client_ + ", devices in " + folder_;
  if (!missing)
    status = client_ + ", the cluster does not answer yet: devices will come";
  else if (*missing > 0)
    status += ", " + std::to_string(*missing) + " not there yet";
  const bool whole = missing && *missing == 0;
  const Progress partly = missing ? Progress::some_devices : Progress::no_answer;
  if ((whole || !told_.empty() || host_.clock.now() >= ready_until_) && status != told_ &&
      !is_leaving_)
    ready_(told_ = status, whole ? Progress::all_devices : partly);
  watch_requests();
  timer_.arm(told_.empty() ? look_interval : io::until_beat(host_.clock, io::beat_interval),
             [this] { look(); });
}

// systemd stops this service only after the file systems with _netdev. If the servers have gone
// first, it would wait for their unmounting without end.
void BlockService::watch_requests() {
  if (!is_of_systemd() || host_.clock.now() < next_watch_) return;
  next_watch_ = host_.clock.now() + watch_interval;
  const auto is_overdue = [this](const Follower::Waiting& volume) {
    return volume.age >= request_patience_;
  };
  if (std::ranges::none_of(follower_->waiting(), is_overdue)) return;
  const auto ask = [] { return host_goes_down() ? Status() : Error(Code::transient, "it runs"); };
  jobs_.run(ask, [this, is_overdue](const Status& goes_down) {
    if (!goes_down.ok()) return;
    for (const Follower::Waiting& volume : follower_->waiting()) {
      if (!is_overdue(volume)) continue;
      host_.log.error(
          "this host goes down, and the cluster does not answer: what is not written to this "
          "volume yet is lost",
          {{"volume", volume.name}});
      follower_->give_up(volume.device);
      request_patience_ = watch_interval;  // other file systems may be unmounted one by one
    }
  });
}

void BlockService::stop(Callback<void(Status)> done) {
  const auto kept = std::make_shared<Callback<void(Status)>>(std::move(done));
  // Only a service of systemd's is stopped by a shutdown that still has file systems to unmount.
  if (!is_of_systemd()) return hand_over(kept);
  const auto down = std::make_shared<bool>(false);
  jobs_.run(
      [down]() -> Status {
        *down = host_goes_down();
        return ok_status();
      },
      [this, down, kept](const Status&) {
        if (!*down) return hand_over(kept);
        is_leaving_ = true;
        presenter_->leave(
            leave_patience, [this](const std::string& node) { unmount(node); },
            [kept](Status status) { kept->call_once(std::move(status)); });
      });
}

// systemd unmounts what was mounted without _netdev only after all services have ended, this one
// included. Nobody waits for the outcome: the next round of taking down shows it. A pod is itself
// among those that are ending, and its users keep their own mounts for as long as they run.
void BlockService::unmount(const std::string& node) {
  if (!unmounting_.insert(node).second) return;
  const auto work = [node, is_in_pod = is_in_pod_]() -> Status {
    return !is_in_pod && others_are_ending() ? ok_status() : unmount_from(node);
  };
  jobs_.run(work, [this, kept = std::string(node)](const Status&) { unmounting_.erase(kept); });
}

// The devices stay, for the next start.
void BlockService::hand_over(const std::shared_ptr<Callback<void(Status)>>& done) {
  const auto end = [done] {
    if (*done) done->call_once(ok_status());
  };
  timer_.arm(rest_patience, [this, end] {
    host_.log.error("requests are unanswered: users of their fuse devices may get errors", {});
    end();
  });
  presenter_->rest(Way::ublk, [this, end] {
    presenter_->rest(Way::nbd, [this, end] {
      weakness_of(Way::fuse).empty() ? end() : presenter_->rest(Way::fuse, end);
    });
  });
}

}  // namespace sp::attach
