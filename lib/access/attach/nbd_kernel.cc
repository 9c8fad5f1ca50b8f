#include "access/attach/nbd_kernel.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>
#include <vector>

#include "access/attach/loop_linux.h"
#include "access/attach/nbd_netlink_linux.h"
#include "access/attach/sectors.h"
#include "platform/base/units.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

namespace {

constexpr uint32_t dead_connection_seconds = 7 * 86400;  // I/O waits that long for a successor
constexpr auto poll_interval = std::chrono::milliseconds(20);
constexpr int polls_max = 1500;  // 30 s
constexpr auto reconnect_pause_min = std::chrono::milliseconds(100),
               reconnect_pause_max = std::chrono::milliseconds(1000);
constexpr auto watch_pause_max = std::chrono::milliseconds(320);
constexpr auto freeze_patience = std::chrono::seconds(10);
constexpr auto last_answers_patience = std::chrono::seconds(2);
// By then the kernel has looked at each request of a connection that was replaced.
constexpr auto repeat_time_max = std::chrono::seconds(35);

constexpr std::string_view identity_prefix = "storpool-";
std::string identity_of(uint64_t key) { return std::string(identity_prefix) + std::to_string(key); }
std::string node_of(uint32_t number) { return "/dev/nbd" + std::to_string(number); }

nbd_netlink::Device description(uint64_t key) {
  nbd_netlink::Device device;
  device.identity = identity_of(key);
  device.dead_seconds = dead_connection_seconds;
  return device;
}

// There may be several: one that was taken down by force keeps its identity until its last opener
// has closed it.
std::vector<uint32_t> numbers_of(uint64_t key) {
  std::vector<uint32_t> numbers;
  for (const auto& known : nbd_netlink::known_devices())
    if (known.identity == identity_of(key)) numbers.push_back(known.number);
  return numbers;
}

bool is_there(uint64_t key, uint32_t number) {
  return nbd_netlink::identity_of(number) == identity_of(key);
}

// The file that says which of these devices is in service. Kernels from before 2025 reconnect a
// device that was taken down by force, and its fenced users could then write again.
std::string number_file(const std::string& socket_path, uint64_t key) {
  return socket_path.substr(0, socket_path.rfind('/')) + "/nbd-device." + std::to_string(key);
}

// Without the file, as on a full file system or after version 0.1.0, each device is tried.
void record_number(const std::string& file, uint32_t number) {
  if (!os::write_small_file(file, std::to_string(number)).ok()) ::unlink(file.c_str());
}

// A later device with the same number has another process.
std::string fence_mark_of(uint32_t number) {
  const auto pid = os::read_small_file("/sys/block/nbd" + std::to_string(number) + "/pid");
  return "fenced:" + std::to_string(number) + ":" + (pid.ok() ? *pid : "") + ";";
}

// While no device is in service, the file names those that were taken down and are still open.
void record_fenced(const std::string& file, uint64_t key) {
  std::string marks;
  for (const uint32_t number : numbers_of(key)) marks += fence_mark_of(number);
  if (marks.empty() || !os::write_small_file(file, marks).ok()) ::unlink(file.c_str());
}

// What cannot be connected again is taken down: nobody would ever serve it.
Result<uint32_t> reconnect_left_behind(uint64_t key, const std::string& file,
                                       const nbd_netlink::Device& described, const os::Fd& socket) {
  Status status = Error(Code::not_found,
                        "there is no NBD device for volume " + std::to_string(DeviceKeys::id(key)));
  const auto recorded = os::read_small_file(file);
  const auto named = parse_number(recorded.ok() ? *recorded : "", UINT32_MAX);
  // A version that keeps no such file may have created the device since.
  const bool is_known = named.ok() && is_there(key, static_cast<uint32_t>(*named));
  for (const uint32_t number :
       is_known ? std::vector{static_cast<uint32_t>(*named)} : numbers_of(key)) {
    if (recorded.ok() && recorded->find(fence_mark_of(number)) != std::string::npos) continue;
    status = nbd_netlink::reconnect(number, described, socket);
    if (status.ok()) return number;
  }
  for (const uint32_t number : numbers_of(key)) (void)nbd_netlink::disconnect(number);
  return std::move(status).error();
}

// The kernel sets the size a moment after it answers.
Status wait_for_size(uint32_t number, uint64_t size_bytes) {
  Status status;
  for (int i = 0; i < polls_max; ++i) {
    status = check_device(node_of(number), size_bytes);
    if (status.ok()) return status;
    std::this_thread::sleep_for(poll_interval);
  }
  return status;
}

// Disconnecting ends when the last request did; the identity goes last.
Status disconnect_and_wait(uint64_t key, uint32_t number) {
  SP_CHECK(nbd_netlink::disconnect(number));
  for (int i = 0; i < polls_max; ++i) {
    if (!is_there(key, number)) return ok_status();
    std::this_thread::sleep_for(poll_interval);
  }
  return Error(Code::timed_out,
               node_of(number) + " does not go away: something may still have it open");
}

}  // namespace

struct NbdKernel::Volume {
  explicit Volume(io::Reactor& reactor) : look(reactor) {}
  std::unique_ptr<client::BlockDevice> device;
  uint32_t number = 0;
  bool ready = false;            // made and not being taken down
  bool reconnecting = false;     // until look_at_connection()
  uint32_t attempts = 0;         // since there was a connection
  bool was_reconnected = false;  // since look_at_connection() last found a connection
  // Until then the kernel may hold requests of an earlier connection, which the server cannot see.
  io::Instant repeats_until{INT64_MIN};
  bool restores_looking = false;
  io::Timer look;
};

// A round ends when all requests that were open at its start are answered. The next round covers
// those that have arrived since. A busy device always has some, so it gets one round more.
struct NbdKernel::AnswerWatch {
  uint64_t id = 0;
  io::Instant until;
  Done done;
  uint64_t last_request = 0;
  int rounds = 0;
  io::Duration pause = poll_interval;
};

NbdKernel::NbdKernel(io::RealHost& host, DeviceKeys keys, NbdKernelOptions options)
    : host_(host),
      keys_(keys),
      options_(std::move(options)),
      server_(std::make_unique<NbdServer>(host.host())),
      jobs_(host) {
  server_->on_connection_closed([this](const std::string& name) { connection_closed(name); });
}

NbdKernel::~NbdKernel() {
  volumes_.clear();  // drops what is under way, before the server's memory goes
}

Result<std::unique_ptr<NbdKernel>> NbdKernel::create(io::RealHost& host, DeviceKeys keys,
                                                     NbdKernelOptions options) {
  SP_CHECK(os::make_folder(options.socket.substr(0, options.socket.rfind('/'))));
  std::unique_ptr<NbdKernel> driver(new NbdKernel(host, keys, std::move(options)));
  SP_CHECK(driver->server_->listen({driver->options_.socket, 0}));
  return driver;
}

void NbdKernel::create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                       Created created) {
  attach(spec, std::move(device), true, std::move(created));
}

void NbdKernel::take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                          Created created) {
  attach(spec, std::move(device), false, std::move(created));
}

void NbdKernel::attach(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                       bool anew, Created created) {
  SP_ASSERT(!volumes_.contains(spec.id));
  const uint64_t id = spec.id, key = keys_.of(id);
  const auto kept = std::make_shared<Created>(std::move(created));
  if (auto status = server_->add_export({identity_of(key), "", spec.read_only, device.get()});
      !status.ok()) {
    const auto error = std::make_shared<Error>(std::move(status).error());
    return host_.host().reactor.post([kept, error] { kept->call_once(std::move(*error)); });
  }
  auto& volume = volumes_[id] = std::make_unique<Volume>(host_.host().reactor);
  volume->device = std::move(device);
  if (!anew) return make(spec, 0, anew, kept);
  find_sector_bytes(*volume->device, spec.sector_bytes,
                    [this, spec, anew, kept](uint32_t found) { make(spec, found, anew, kept); });
}

void NbdKernel::make(const DeviceSpec& spec, uint32_t sector_bytes, bool anew,
                     std::shared_ptr<Created> created) {
  const uint64_t id = spec.id, key = keys_.of(id);
  const auto number = std::make_shared<uint32_t>(0);
  starts_.run(
      jobs_,
      [key, anew, sector_bytes, number, socket_path = options_.socket]() -> Status {
        auto described = description(key);
        described.sector_bytes = sector_bytes;
        SP_TRY(const os::Fd socket,
               nbd_netlink::negotiate(socket_path, identity_of(key), described));
        const std::string file = number_file(socket_path, key);
        if (anew) {
          // One that could not be taken over still holds writes, and a later start would revive it.
          for (const uint32_t old : numbers_of(key)) (void)nbd_netlink::disconnect(old);
          record_fenced(file, key);
          SP_TRY(*number, nbd_netlink::connect(described, socket));
        } else {
          SP_TRY(*number, reconnect_left_behind(key, file, described, socket));
        }
        record_number(file, *number);
        if (!anew) return ok_status();
        auto status = wait_for_size(*number, described.size_bytes);
        if (status.ok()) set_read_ahead(node_of(*number));
        if (!status.ok()) (void)disconnect_and_wait(key, *number);
        return status;
      },
      [this, id, key, anew, number, kept = std::move(created)](Status status) {
        Volume& made = *volumes_.at(id);
        made.was_reconnected = !anew;
        made.number = *number;
        made.ready = true;
        if (status.ok()) {
          made.reconnecting = true;
          look_at_connection(id);
          return kept->call_once(node_of(*number));
        }
        const auto error = std::make_shared<Error>(std::move(status).error());
        made.ready = false;
        made.device.reset();
        server_->drop_export(identity_of(key));
        volumes_.erase(id);
        kept->call_once(std::move(*error));
      });
}

// Runs once nothing of the old connection is under way any more, so that its late writes cannot
// overtake those of the new one.
void NbdKernel::connection_closed(const std::string& export_name) {
  const auto key = parse_number(export_name.substr(identity_prefix.size()), UINT64_MAX);
  if (key.ok()) reconnect(DeviceKeys::id(*key));
}

void NbdKernel::reconnect(uint64_t id) {
  Volume* const lost = served(id);
  if (lost == nullptr || is_resting_ || std::exchange(lost->reconnecting, true)) return;
  lost->was_reconnected = true;
  if (lost->attempts++ == 0)
    host_.host().log.warning("the kernel ended an NBD connection: connecting again",
                             {{"volume", id}});
  jobs_.run(
      [key = keys_.of(id), number = lost->number, socket_path = options_.socket]() -> Status {
        auto described = description(key);
        SP_TRY(const os::Fd socket,
               nbd_netlink::negotiate(socket_path, identity_of(key), described));
        return nbd_netlink::reconnect(number, described, socket);
      },
      [this, id](const Status& status) {
        const auto tried = volumes_.find(id);
        if (tried == volumes_.end()) return;
        Volume& volume = *tried->second;
        if (!status.ok() && volume.attempts == 1)
          host_.host().log.error("not connected again yet; trying again",
                                 {{"volume", id}, {"why", status.error().message()}});
        const auto pause = reconnect_pause_min * (1u << std::min(volume.attempts - 1, 4u));
        volume.look.arm(std::min<io::Duration>(pause, reconnect_pause_max),
                        [this, id] { look_at_connection(id); });
      });
}

// The kernel says yes to a new connection also while it has not noticed the end of the old one, and
// then does not take it. So what counts is whether there is one.
void NbdKernel::look_at_connection(uint64_t id) {
  Volume& volume = *volumes_.at(id);
  volume.reconnecting = false;
  if (server_->counts(identity_of(keys_.of(id))).connections == 0) return reconnect(id);
  if (volume.attempts > 1) host_.host().log.info("connected again", {{"volume", id}});
  volume.attempts = 0;
  if (!std::exchange(volume.was_reconnected, false)) return;
  volume.repeats_until = host_.host().clock.now() + repeat_time_max;
  if (!std::exchange(volume.restores_looking, true)) restore_looking(id);
}

void NbdKernel::restore_looking(uint64_t id) {
  const auto set = [](uint32_t number) {
    nbd_netlink::set_looking(number);
    return ok_status();
  };
  freeze(id, set, [this, id](const Status& status) {
    const auto found = volumes_.find(id);
    if (found == volumes_.end() || is_resting_) return;
    if (!status.ok()) return restore_looking(id);
    found->second->restores_looking = false;
  });
}

NbdKernel::Volume* NbdKernel::served(uint64_t id) {
  const auto found = volumes_.find(id);
  return found != volumes_.end() && found->second->ready ? found->second.get() : nullptr;
}

void NbdKernel::await_answers(uint64_t id, io::Duration patience, Done done) {
  watch_answers(std::make_unique<AnswerWatch>(AnswerWatch{
      id, host_.host().clock.now() + patience, std::move(done), server_->last_request()}));
}

void NbdKernel::watch_answers(std::unique_ptr<AnswerWatch> watch) {
  const io::Duration pause = watch->pause;
  watch->pause = std::min<io::Duration>(2 * pause, watch_pause_max);
  auto look = [this, watch = std::move(watch)]() mutable {
    Volume* const volume = served(watch->id);
    if (volume == nullptr)
      return watch->done.call_once(Error(Code::not_found, "the volume has no device"));
    const io::Instant now = host_.host().clock.now();
    if (now < volume->repeats_until && !nbd_netlink::has_open_requests(volume->number))
      volume->repeats_until = now;
    const std::string name = identity_of(keys_.of(watch->id));
    if (!volume->reconnecting && now >= volume->repeats_until &&
        server_->has_answered(name, watch->last_request)) {
      watch->last_request = server_->last_request();
      watch->pause = poll_interval;
      const bool is_idle = server_->has_answered(name, watch->last_request);
      if (++watch->rounds >= (is_idle ? 2 : 3)) return watch->done.call_once(ok_status());
    }
    if (now < watch->until) return watch_answers(std::move(watch));
    watch->done.call_once(
        Error(Code::transient, "requests of " + node_of(volume->number) + " wait for the cluster"));
  };
  host_.host().reactor.later(pause, lifetime_.guard(std::move(look)));
}

void NbdKernel::freeze(uint64_t id, std::function<Status(uint32_t number)> work, Done done) {
  struct Job {
    std::function<Status(uint32_t number)> work;
    Done done;
  };
  const auto job = std::make_shared<Job>(Job{std::move(work), std::move(done)});
  await_answers(id, freeze_patience, [this, id, job](Status status) {
    if (is_resting_) status = Error(Code::transient, "this service is stopping");
    if (!status.ok()) return job->done.call_once(std::move(status));
    ++freezing_count_;
    jobs_.run([work = std::move(job->work), number = served(id)->number] { return work(number); },
              [this, job](Status outcome) {
                --freezing_count_;
                job->done.call_once(std::move(outcome));
              });
  });
}

// A freeze ends only while this process answers. Requests go on during all of this.
void NbdKernel::rest(Callback<void()> done) {
  const io::Instant now = host_.host().clock.now();
  if (!std::exchange(is_resting_, true)) starts_end_by_ = now + DeviceStarts::patience;
  starts_.close();
  const auto kept = std::make_shared<Callback<void()>>(std::move(done));
  // The successor answers a start that takes longer.
  if (freezing_count_ > 0 || (!starts_.have_ended() && now < starts_end_by_))
    return host_.host().reactor.later(poll_interval,
                                      lifetime_.guard([this, kept] { rest(std::move(*kept)); }));
  std::map<uint32_t, uint64_t> keys;  // by the number of the device
  for (const auto& [id, volume] : volumes_)
    if (volume->ready) keys[volume->number] = keys_.of(id);
  jobs_.run(
      [keys] {
        // After an error, the successor gets the requests of that device later.
        for (const auto& [number, key] : keys)
          (void)nbd_netlink::repeat_soon(number, description(key));
        return ok_status();
      },
      [this, kept](const Status&) { answer_last_requests(kept); });
}

// Those that began before repeat_soon() still have the long time.
void NbdKernel::answer_last_requests(const std::shared_ptr<Callback<void()>>& done) {
  if (volumes_.empty()) return done->call_once();
  const auto remaining = std::make_shared<size_t>(volumes_.size());
  for (const auto& [id, volume] : volumes_)
    await_answers(id, last_answers_patience, [remaining, done](const Status&) {
      if (--*remaining == 0) done->call_once();
    });
}

std::vector<uint64_t> NbdKernel::left_behind() {
  std::vector<uint64_t> ids;
  for (const auto& known : nbd_netlink::known_devices()) {
    if (!known.identity.starts_with(identity_prefix)) continue;
    const auto key = parse_number(known.identity.substr(identity_prefix.size()), UINT64_MAX);
    if (!key.ok() || !keys_.owns(*key)) continue;
    if (const uint64_t id = DeviceKeys::id(*key); !volumes_.contains(id)) ids.push_back(id);
  }
  return ids;
}

void NbdKernel::destroy(uint64_t id, bool force, Done done) {
  const auto kept = std::make_shared<Done>(std::move(done));
  const auto found = volumes_.find(id);
  std::optional<uint32_t> served;
  if (found != volumes_.end()) {
    if (!found->second->ready)
      return host_.host().reactor.post([kept] {
        kept->call_once(
            Error(Code::transient, "the device is still being made or taken down; try again"));
      });
    found->second->ready = false;
    served = found->second->number;
  }
  const uint64_t key = keys_.of(id);
  jobs_.run(
      [key, force, served, file = number_file(options_.socket, key)]() -> Status {
        for (const uint32_t number : numbers_of(key)) {
          if (served && number != *served) continue;
          if (!force) SP_CHECK(check_unused(node_of(number)));
          SP_CHECK(force ? nbd_netlink::disconnect(number) : disconnect_and_wait(key, number));
        }
        record_fenced(file, key);
        return ok_status();
      },
      [this, id, key, kept](Status status) {
        const auto volume = volumes_.find(id);
        if (volume == volumes_.end()) return kept->call_once(std::move(status));
        if (!status.ok()) {
          volume->second->ready = true;
          if (!volume->second->reconnecting) look_at_connection(id);
          return kept->call_once(std::move(status));
        }
        volume->second->device.reset();
        volumes_.erase(volume);
        server_->drop_export(identity_of(key));
        kept->call_once(ok_status());
      });
}

void NbdKernel::resized(uint64_t id, Done done) {
  const Volume* const volume = served(id);
  auto described = description(keys_.of(id));
  if (volume != nullptr) described.size_bytes = volume->device->size_bytes();
  if (volume != nullptr && nbd_netlink::has_size(volume->number, described.size_bytes))
    return host_.host().reactor.post(
        [kept = std::make_unique<Done>(std::move(done))] { kept->call_once(ok_status()); });
  const auto resize = [described](uint32_t number) -> Status {
    SP_CHECK(nbd_netlink::resize(number, described));
    if (nbd_netlink::has_size(number, described.size_bytes)) return ok_status();
    return Error(Code::io, node_of(number) + " has not taken the new size");
  };
  freeze(id, resize, std::move(done));
}

std::string why_no_nbd_kernel() {
  if (::geteuid() != 0) return "setting up devices needs root";
  if (!nbd_netlink::available()) return "the kernel has no NBD client: load the module nbd";
  return "";
}

}  // namespace sp::attach
