#include "access/attach/ublk.h"

#include <fcntl.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <mutex>
#include <optional>
#include <thread>

#include "access/attach/loop_linux.h"
#include "access/attach/sectors.h"
#include "access/attach/ublk_queue_linux.h"
#include "access/attach/udev_linux.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

namespace {

// In the server's own field of the device's information: of this software, and the key.
constexpr uint64_t mark = 0x5350ull << 48;
constexpr uint64_t mark_mask = 0xffffull << 48;

constexpr auto poll_interval = std::chrono::milliseconds(20);
constexpr int polls_max = 1500;  // 30 s

constexpr uint64_t wanted_features = ublk::feature_user_recovery | ublk::feature_recovery_reissue;

// One control command, waited for. START_DEVICE and others may take long: for BlockingJobs only.
Status control(uint32_t operation, uint32_t device, void* memory, size_t size, uint64_t data,
               std::string_view what) {
  SP_TRY(const os::Fd fd, os::open_fd("/dev/ublk-control", O_RDWR));
  io_uring ring{};
  if (const int error = io_uring_queue_init(4, &ring, IORING_SETUP_SQE128); error < 0)
    return os::system_error("make an io_uring", -error);
  io_uring_sqe* sqe = io_uring_get_sqe(&ring);
  SP_ASSERT(sqe != nullptr);
  std::memset(sqe, 0, 2 * sizeof *sqe);
  sqe->opcode = IORING_OP_URING_CMD;
  sqe->fd = fd.number();
  sqe->off = operation;
  ublk::ControlCommand command{};
  command.device = device;
  command.queue = ublk::no_queue;
  command.address = reinterpret_cast<uint64_t>(memory);
  command.size = static_cast<uint16_t>(size);
  command.data = data;
  std::memcpy(reinterpret_cast<std::byte*>(sqe) + 48, &command, sizeof command);
  const auto passes = [](int error) {  // and is worth another try
    return error == -EAGAIN || error == -EBUSY || error == -EINTR;
  };
  int result = io_uring_submit(&ring);
  while (passes(result)) {
    std::this_thread::sleep_for(poll_interval);
    result = io_uring_submit(&ring);
  }
  io_uring_cqe* cqe = nullptr;
  if (result >= 0) {
    do result = io_uring_wait_cqe(&ring, &cqe);
    while (passes(result));
  }
  if (result == 0) result = cqe->res;
  io_uring_queue_exit(&ring);
  if (result < 0) return os::system_error(what, -result);
  return ok_status();
}

std::string node_of(uint32_t number) { return "/dev/ublkb" + std::to_string(number); }

// Nodes appear shortly after the command that makes them.
Status wait_for(const std::string& path) {
  for (int i = 0; i < polls_max; ++i) {
    if (::access(path.c_str(), F_OK) == 0) return ok_status();
    std::this_thread::sleep_for(poll_interval);
  }
  return Error(Code::timed_out, path + " did not appear");
}

Result<uint32_t> add(uint64_t key, uint64_t size_bytes, uint32_t sector_bytes,
                     const DeviceSpec& spec) {
  constexpr uint32_t request_bytes = UblkQueue::buffer_bytes;
  ublk::DeviceInfo info{};
  info.queue_count = 1;
  info.queue_depth = limits::ublk_queue_depth;
  info.buffer_bytes_max = request_bytes;
  info.device = ublk::any_device;
  info.flags = wanted_features | ublk::feature_ioctl_encoding;
  info.server_flags = mark | key;
  const Status added =
      control(ublk::add_device, ublk::any_device, &info, sizeof info, 0, "add a ublk device");
  if (!added.ok() && added.error().code() == Code::not_authorised)
    return Error(Code::not_authorised,
                 added.error().message() +
                     "; some kernels allow only 64 devices: raise the parameter ublks_max of the "
                     "module ublk_drv, or use nbd");
  SP_CHECK(added);
  ublk::Parameters parameters{};
  parameters.size = sizeof parameters;
  parameters.types = ublk::type_basic | ublk::type_discard;
  parameters.attributes = spec.read_only ? ublk::attribute_read_only
                                         : 0;  // no volatile cache: what is acknowledged is durable
  parameters.logical_shift = static_cast<uint8_t>(std::countr_zero(sector_bytes));
  parameters.physical_shift = parameters.minimal_shift = std::countr_zero(limits::block_bytes);
  parameters.optimal_shift = 16;
  parameters.max_sectors = request_bytes / 512;
  parameters.device_sectors = size_bytes / 512;
  parameters.discard_granularity = limits::block_bytes;
  parameters.max_discard_sectors = parameters.max_write_zeroes_sectors = (1u << 30) / 512;
  parameters.max_discard_segments = 1;
  Status status = control(ublk::set_parameters, info.device, &parameters, sizeof parameters, 0,
                          "set its parameters");
  if (status.ok()) status = wait_for("/dev/ublkc" + std::to_string(info.device));
  mark_ublk_for_udev(node_of(info.device), status.ok());
  if (status.ok()) return info.device;
  (void)control(ublk::delete_device, info.device, nullptr, 0, 0, "delete it");
  return std::move(status).error();
}

std::optional<uint64_t> key_of(uint32_t number) {
  ublk::DeviceInfo info{};
  if (!control(ublk::get_device_info, number, &info, sizeof info, 0, "look at a ublk device")
           .ok() ||
      (info.server_flags & mark_mask) != mark)
    return std::nullopt;
  return info.server_flags & ~mark_mask;
}

// The numbers of the devices, by their keys.
std::map<uint64_t, uint32_t> known_devices() {
  std::map<uint64_t, uint32_t> known;
  for (const std::string& name : os::list_folder("/sys/class/ublk-char")) {
    const auto number = parse_number(name.substr(std::min<size_t>(name.size(), 5)), UINT32_MAX);
    if (!number.ok()) continue;
    const auto device = static_cast<uint32_t>(*number);
    if (const auto key = key_of(device)) known.emplace(*key, device);
  }
  return known;
}

// A restart asks for each device, and a search for each would take minutes on a full host.
Result<uint32_t> number_of(uint64_t key) {
  static std::mutex mutex;
  static auto& last_search = *new std::map<uint64_t, uint32_t>;  // jobs may outlive main()
  const std::lock_guard lock(mutex);
  if (!last_search.contains(key) || key_of(last_search.at(key)) != key)
    last_search = known_devices();
  if (last_search.contains(key)) return last_search.at(key);
  return Error(Code::not_found,
               "there is no ublk device for volume " + std::to_string(DeviceKeys::id(key)));
}

// The kernel notices the death of the old server within moments; until then recovery is refused as
// busy.
Status begin_recovery(uint32_t number) {
  ublk::DeviceInfo info{};
  SP_CHECK(control(ublk::get_device_info, number, &info, sizeof info, 0, "look at a ublk device"));
  if (info.state == ublk::state_dead) return Error(Code::not_found, "it is not started");
  mark_ublk_for_udev(node_of(number), true);
  Status status;
  for (int i = 0; i < polls_max; ++i) {
    status = control(ublk::start_recovery, number, nullptr, 0, 0,
                     "take over ublk device " + std::to_string(number));
    if (status.ok() || status.error().code() != Code::refused) return status;
    std::this_thread::sleep_for(poll_interval);
  }
  return status;
}

// The old command waits until the last opener has closed the device. Kernels that do not know the
// new one refuse it.
Status delete_device(uint32_t number, bool force) {
  const std::string what = "delete " + node_of(number);
  mark_ublk_for_udev(node_of(number), false);
  if (force && control(ublk::delete_device_async, number, nullptr, 0, 0, what).ok())
    return ok_status();
  return control(ublk::delete_device, number, nullptr, 0, 0, what);
}

Result<uint64_t> features() {
  uint64_t bits = 0;
  SP_CHECK(control(ublk::get_features, ublk::any_device, &bits, sizeof bits, 0,
                   "ask for the features of ublk"));
  return bits;
}

Status resize(uint32_t number, uint64_t size_bytes) {
  if (check_device(node_of(number), size_bytes).ok()) return ok_status();
  if (!ublk_resizes())
    return Error(Code::refused,
                 "this kernel cannot resize a ublk device in use (Linux 6.16 can): detach "
                 "the volume and attach it again");
  SP_CHECK(control(ublk::update_size, number, nullptr, 0, size_bytes / 512,
                   "resize " + node_of(number)));
  return check_device(node_of(number), size_bytes);
}

}  // namespace

struct Ublk::Volume {
  uint32_t number = 0;
  bool ready = false;
  bool is_starting = false;  // a new device, whose partition table the kernel may be reading
  std::unique_ptr<UblkQueue> queue;
  std::unique_ptr<client::BlockDevice> device;  // until the queue has it
};

// A job can keep this beyond the end of the driver, so the device is not here.
struct Ublk::Setup {
  std::optional<uint32_t> number;  // once it is known: 0 is a device like others, perhaps another's
  uint64_t size_bytes = 0;
  Created created;
};

Ublk::Ublk(io::RealHost& host, DeviceKeys keys) : host_(host), keys_(keys), jobs_(host) {}
Ublk::~Ublk() = default;

void Ublk::create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                  Created created) {
  SP_ASSERT(!volumes_.contains(spec.id));
  SP_ASSERT_OP(spec.id, <=, UINT32_MAX);
  auto& volume = volumes_[spec.id] = std::make_unique<Volume>();
  volume->device = std::move(device);
  const auto setup = std::make_shared<Setup>();
  setup->created = std::move(created);
  find_sector_bytes(*volume->device, spec.sector_bytes, [this, spec, setup](uint32_t found) {
    setup->size_bytes = volumes_.at(spec.id)->device->size_bytes();
    make(spec, found, setup);
  });
}

void Ublk::make(const DeviceSpec& spec, uint32_t sector_bytes,
                const std::shared_ptr<Setup>& setup) {
  jobs_.run(
      [setup, spec, sector_bytes, key = keys_.of(spec.id)]() -> Status {
        SP_TRY(setup->number, add(key, setup->size_bytes, sector_bytes, spec));
        return ok_status();
      },
      [this, id = spec.id, setup](Status status) {
        if (!status.ok()) {
          volumes_.erase(id);
          return setup->created.call_once(std::move(status).error());
        }
        const uint32_t number = *setup->number;
        volumes_.at(id)->number = number;
        volumes_.at(id)->is_starting = true;
        const uint64_t size = setup->size_bytes;
        serve_and(
            id, std::move(volumes_.at(id)->device),
            [number, size]() -> Status {
              SP_CHECK(control(ublk::start_device, number, nullptr, 0,
                               static_cast<uint64_t>(::getpid()), "start the ublk device"));
              SP_CHECK(wait_for(node_of(number)));
              set_read_ahead(node_of(number));
              return check_device(node_of(number), size);
            },
            std::move(setup->created));
      });
}

void Ublk::take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                     Created created) {
  SP_ASSERT(!volumes_.contains(spec.id));
  volumes_[spec.id] = std::make_unique<Volume>();
  const auto setup = std::make_shared<Setup>();
  setup->size_bytes = device->size_bytes();
  volumes_.at(spec.id)->device = std::move(device);
  setup->created = std::move(created);
  jobs_.run(
      [setup, key = keys_.of(spec.id)]() -> Status {
        SP_TRY(setup->number, number_of(key));
        return begin_recovery(*setup->number);
      },
      [this, spec, setup](Status status) {
        const uint64_t id = spec.id;
        if (status.ok()) {
          const uint32_t number = *setup->number;
          volumes_.at(id)->number = number;
          return serve_and(
              id, std::move(volumes_.at(id)->device),
              [number, size = setup->size_bytes]() -> Status {
                SP_CHECK(control(ublk::end_recovery, number, nullptr, 0,
                                 static_cast<uint64_t>(::getpid()), "go on with the ublk device"));
                SP_CHECK(wait_for(node_of(number)));
                // The volume may have grown meanwhile. Where that cannot be shown, the device goes
                // on with the size that its users know.
                (void)resize(number, size);
                return ok_status();
              },
              std::move(setup->created));
        }
        host_.host().log.warning(
            "device cannot be taken over and is created again; what had it open gets errors",
            {{"volume", id}, {"why", status.error().message()}});
        const auto make_anew = [this, spec, setup](const Status& cleared) {
          auto kept = std::move(volumes_.at(spec.id)->device);
          volumes_.erase(spec.id);
          if (cleared.ok()) return create(spec, std::move(kept), std::move(setup->created));
          kept.reset();
          setup->created.call_once(cleared.error());
        };
        if (!setup->number) return make_anew(ok_status());  // there is nothing to take down
        take_down(id, *setup->number, true, make_anew);
      });
}

// Starting is waited for off the reactor: the kernel reads the device while it starts.
void Ublk::serve_and(uint64_t id, std::unique_ptr<client::BlockDevice> device,
                     std::function<Status()> start, Created created) {
  Volume& volume = *volumes_.at(id);
  const auto kept = std::make_shared<Created>(std::move(created));
  auto failed = [this, id, kept](Error error) {
    const auto cause = std::make_shared<Error>(std::move(error));
    volumes_.at(id)->is_starting = false;
    ++failing_count_;
    take_down(id, volumes_.at(id)->number, true, [this, id, kept, cause](const Status&) {
      --failing_count_;
      volumes_.erase(id);
      kept->call_once(std::move(*cause));
    });
  };
  auto queue = UblkQueue::open(host_, volume.number, std::move(device));
  if (!queue.ok()) return failed(std::move(queue).error());
  volume.queue = std::move(queue).value();
  auto started = [this, id, kept, failed](Status status) {
    Volume& made = *volumes_.at(id);
    if (!status.ok()) return failed(std::move(status).error());
    if (made.is_starting && made.queue->device() == nullptr)  // it lacks its partitions
      return failed(Error(Code::transient, "the volume does not answer, and this service stops"));
    made.is_starting = false;
    made.ready = true;
    kept->call_once(node_of(made.number));
  };
  if (volume.is_starting) return starts_.run(jobs_, std::move(start), std::move(started));
  jobs_.run(std::move(start), std::move(started));
}

// The kernel holds the lock of a device while it reads its partition table. If this process ends
// meanwhile, no successor can take the device over or delete it.
void Ublk::rest(Callback<void()> done) {
  starts_.close();
  await_starts(host_.host().clock.now() + DeviceStarts::patience,
               std::make_shared<Callback<void()>>(std::move(done)));
}

void Ublk::await_starts(io::Instant until, const std::shared_ptr<Callback<void()>>& done) {
  if (starts_.have_ended() && failing_count_ == 0) return done->call_once();
  if (host_.host().clock.now() >= until)
    for (const auto& [id, volume] : volumes_)
      if (volume->is_starting) volume->queue->abort();
  host_.host().reactor.later(poll_interval,
                             lifetime_.guard([this, until, done] { await_starts(until, done); }));
}

std::vector<uint64_t> Ublk::left_behind() {
  std::vector<uint64_t> ids;
  for (const auto& [key, number] : known_devices())
    if (const uint64_t id = DeviceKeys::id(key); keys_.owns(key) && !volumes_.contains(id))
      ids.push_back(id);
  return ids;
}

// Stops the device (its queue has to serve meanwhile), then closes the queue, then deletes the
// device.
void Ublk::take_down(uint64_t id, uint32_t number, bool force, Done done) {
  const auto kept = std::make_shared<Done>(std::move(done));
  if (const auto found = volumes_.find(id);
      force && found != volumes_.end() && found->second->queue != nullptr)
    found->second->queue->abort();
  jobs_.run(
      [number, force]() -> Status {
        if (!force) SP_CHECK(check_unused(node_of(number)));
        return control(ublk::stop_device, number, nullptr, 0, 0, "stop " + node_of(number));
      },
      [this, id, number, force, kept](Status status) {
        if (!status.ok()) return kept->call_once(std::move(status));
        if (const auto found = volumes_.find(id); found != volumes_.end())
          found->second->queue.reset();
        os::BlockingJobs& own = deletions_.try_emplace(number, host_).first->second;
        own.run([number, force] { return delete_device(number, force); },
                [kept](Status deleted) { kept->call_once(std::move(deleted)); });
      });
}

void Ublk::destroy(uint64_t id, bool force, Done done) {
  const auto kept = std::make_shared<Done>(std::move(done));
  const auto found = volumes_.find(id);
  if (found == volumes_.end()) {
    const auto number = std::make_shared<uint32_t>(0);
    return jobs_.run(
        [key = keys_.of(id), number]() -> Status {
          SP_TRY(*number, number_of(key));
          return ok_status();
        },
        [this, id, number, force, kept](Status status) {
          if (!status.ok())
            return kept->call_once(status.error().code() == Code::not_found ? ok_status()
                                                                            : std::move(status));
          take_down(id, *number, force, [kept](Status down) { kept->call_once(std::move(down)); });
        });
  }
  if (!found->second->ready)
    return host_.host().reactor.post([kept] {
      kept->call_once(
          Error(Code::transient, "the device is still being made or taken down; try again"));
    });
  found->second->ready = false;
  take_down(id, found->second->number, force, [this, id, kept](Status status) {
    Volume& volume = *volumes_.at(id);
    if (status.ok())
      volumes_.erase(id);
    else
      volume.ready = volume.queue != nullptr;
    kept->call_once(std::move(status));
  });
}

void Ublk::resized(uint64_t id, Done done) {
  const auto found = volumes_.find(id);
  const bool served = found != volumes_.end() && found->second->ready;
  const uint32_t number = served ? found->second->number : 0;
  const uint64_t size = served ? found->second->queue->device()->size_bytes() : 0;
  jobs_.run(
      [served, number, size]() -> Status {
        if (!served) return Error(Code::not_found, "the volume has no device");
        return resize(number, size);
      },
      std::move(done));
}

std::string why_no_ublk() {
  if (::access("/dev/ublk-control", F_OK) != 0)
    return "the kernel has no ublk: load the module ublk_drv (Linux 6.5 or later)";
  const auto offered = features();
  if (!offered.ok()) return offered.error().message();
  if ((*offered & wanted_features) != wanted_features)
    return "this kernel's ublk cannot hand a device to a successor";
  return "";
}

bool ublk_resizes() {
  const auto offered = features();
  return offered.ok() && (*offered & ublk::feature_update_size) != 0;
}

}  // namespace sp::attach
