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
  const auto numbers = numbers_of(key);
  return std::find(numbers.begin(), numbers.end(), number) != numbers.end();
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
  const auto numbers = numbers_of(key);
  const auto recorded = os::read_small_file(file);
  const auto is_recorded = [&](uint32_t number) { return *recorded == std::to_string(number); };
  // A version that keeps no such file may have created the device since.
  const bool is_known = recorded.ok() && std::ranges::any_of(numbers, is_recorded);
  for (const uint32_t number : numbers) {
    if (is_known && !is_recorded(number)) continue;
    if (recorded.ok() && recorded->find(fence_mark_of(number)) != std::string::npos) continue;
    status = nbd_netlink::reconnect(number, described, socket);
    if (status.ok()) return number;
  }
  for (const uint32_t number : numbers) (void)nbd_netlink::disconnect(number);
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
  bool ready = false;         // made and not being taken down
  bool reconnecting = false;  // until look_at_connection()
  uint32_t attempts = 0;      // since there was a connection
  io::Timer look;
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
  jobs_.run(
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
        auto status = wait_for_size(*number, described.size_bytes);
        if (status.ok() && anew) set_read_ahead(node_of(*number));
        if (!status.ok() && anew) (void)disconnect_and_wait(key, *number);
        return status;
      },
      [this, id, key, number, kept = std::move(created)](Status status) {
        Volume& made = *volumes_.at(id);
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
  const auto found = volumes_.find(id);
  if (found == volumes_.end() || !found->second->ready ||
      std::exchange(found->second->reconnecting, true))
    return;
  if (found->second->attempts++ == 0)
    host_.host().log.warning("the kernel ended an NBD connection: connecting again",
                             {{"volume", id}});
  jobs_.run(
      [key = keys_.of(id), number = found->second->number,
       socket_path = options_.socket]() -> Status {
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
  const auto found = volumes_.find(id);
  const bool served = found != volumes_.end() && found->second->ready;
  const uint32_t number = served ? found->second->number : 0;
  const uint64_t size = served ? found->second->device->size_bytes() : 0;
  jobs_.run(
      [served, key = keys_.of(id), number, size]() -> Status {
        if (!served) return Error(Code::not_found, "the volume has no device");
        auto described = description(key);
        described.size_bytes = size;
        // Some kernels forget the read-ahead when the size changes.
        const uint64_t read_ahead = read_ahead_of(node_of(number));
        SP_CHECK(nbd_netlink::resize(number, described));
        SP_CHECK(wait_for_size(number, size));
        set_read_ahead(node_of(number), read_ahead);
        return ok_status();
      },
      std::move(done));
}

std::string why_no_nbd_kernel() {
  if (::geteuid() != 0) return "setting up devices needs root";
  if (!nbd_netlink::available()) return "the kernel has no NBD client: load the module nbd";
  return "";
}

}  // namespace sp::attach
