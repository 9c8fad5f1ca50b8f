#include "access/attach/fuse_loop.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "access/attach/fuse_channel_linux.h"
#include "access/attach/loop_linux.h"
#include "access/attach/sectors.h"
#include "platform/base/units.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

struct FuseLoop::Volume {
  DeviceSpec spec;
  std::unique_ptr<FuseChannel> channel;
  std::unique_ptr<client::BlockDevice> device;  // goes before the channel: drops what is under way
  std::string node;
  Created created;
  bool ready = false;
  bool is_being_made = false;  // so it has no users yet
};

// Where a volume's mount is. Jobs hold a copy, since they may outlive the driver.
struct FuseLoop::Place {
  std::shared_ptr<FdStore> store;
  std::string mount_point;
  std::string file;
  std::string held_name;
  std::string rested_name;  // held as well while nothing is lost that was taken from the kernel
};

FuseLoop::Place FuseLoop::place(uint64_t id) const {
  const std::string mount_point = options_.folder + "/" + std::to_string(id);
  return {store_, mount_point, mount_point + "/" + std::string(FuseServer::file_name),
          "fuse-" + std::to_string(id), "rested-" + std::to_string(id)};
}

namespace {

Result<os::Fd> mount_fuse(const std::string& mount_point) {
  SP_CHECK(os::make_folder(mount_point));
  SP_TRY(os::Fd fd, os::open_fd("/dev/fuse", O_RDWR | O_NONBLOCK));
  const std::string options =
      "fd=" + std::to_string(fd.number()) +
      ",rootmode=40000,user_id=0,group_id=0,max_read=" + std::to_string(FuseServer::data_bytes_max);
  constexpr unsigned long flags = MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME;
  if (::mount("storpool", mount_point.c_str(), "fuse.storpool", flags, options.c_str()) != 0)
    return os::system_error("mount FUSE at " + mount_point, errno);
  return fd;
}

}  // namespace

FuseLoop::FuseLoop(io::RealHost& host, std::shared_ptr<FdStore> store, FuseLoopOptions options)
    : host_(host), store_(std::move(store)), options_(std::move(options)), jobs_(host) {}

FuseLoop::~FuseLoop() = default;

void FuseLoop::create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                      Created created) {
  SP_ASSERT(!volumes_.contains(spec.id));
  auto& volume = volumes_[spec.id] = std::make_unique<Volume>();
  volume->spec = spec;
  volume->device = std::move(device);
  volume->created = std::move(created);
  volume->is_being_made = true;
  const auto fd = std::make_shared<os::Fd>();
  jobs_.run(
      [place = place(spec.id), fd]() -> Status {
        SP_TRY(*fd, mount_fuse(place.mount_point));
        return place.store->hold(place.held_name, *fd);
      },
      [this, id = spec.id, fd](Status status) {
        if (!status.ok()) return failed(id, std::move(status).error());
        serve(id, std::move(*fd));
        add_loop(id);
      });
}

void FuseLoop::add_loop(uint64_t id) {
  Volume& volume = *volumes_.at(id);
  volume.is_being_made = true;
  find_sector_bytes(*volume.device, volume.spec.sector_bytes,
                    [this, id](uint32_t found) { make_device(id, found); });
}

void FuseLoop::serve(uint64_t id, os::Fd fd) {
  Volume& volume = *volumes_.at(id);
  volume.channel = std::make_unique<FuseChannel>(
      host_, std::move(fd), *volume.device, volume.spec.read_only, "volume " + std::to_string(id));
}

// Opening the file and configuring the loop device are answered by our own channel: hence not on
// the reactor.
void FuseLoop::make_device(uint64_t id, uint32_t sector_bytes) {
  Volume& volume = *volumes_.at(id);
  const uint64_t size = volume.device->size_bytes();
  const bool read_only = volume.spec.read_only || volume.device->read_only();
  const auto node = std::make_shared<std::string>();
  jobs_.run(
      [place = place(id), size, sector_bytes, read_only, node]() -> Status {
        SP_TRY(*node, make_loop(place.file, size, sector_bytes, read_only));
        return ok_status();
      },
      [this, id, node](Status status) {
        if (!status.ok()) return failed(id, std::move(status).error());
        volumes_.at(id)->node = *node;
        finish(id, *node);
      });
}

void FuseLoop::finish(uint64_t id, Result<std::string> outcome) {
  Volume& volume = *volumes_.at(id);
  volume.ready = true;
  volume.is_being_made = false;
  volume.created.call_once(std::move(outcome));
}

// Nothing is left behind.
void FuseLoop::failed(uint64_t id, Error error) {
  const auto kept = std::make_shared<Error>(std::move(error));
  take_down(id, true, [this, id, kept](const Status& cleared) {
    auto volume = std::move(volumes_.at(id));
    volumes_.erase(id);
    if (!cleared.ok())
      host_.host().log.error("FUSE mount left",
                             {{"path", place(id).mount_point}, {"why", cleared.error().message()}});
    volume->created.call_once(
        std::move(*kept).with("make a device for volume " + std::to_string(id)));
  });
}

std::vector<uint64_t> FuseLoop::left_behind() {
  std::vector<uint64_t> ids;
  for (const std::string& name : os::list_folder(options_.folder))
    if (const auto id = parse_number(name, UINT64_MAX); id.ok() && !volumes_.contains(*id))
      ids.push_back(*id);
  return ids;
}

void FuseLoop::take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                         Created created) {
  SP_ASSERT(!volumes_.contains(spec.id));
  auto& volume = volumes_[spec.id] = std::make_unique<Volume>();
  volume->spec = spec;
  volume->device = std::move(device);
  volume->created = std::move(created);
  struct Found {
    os::Fd fd;
    bool rested = false;
  };
  const auto found = std::make_shared<Found>();
  const uint64_t id = spec.id;
  jobs_.run(
      [place = place(id), found]() -> Status {
        SP_TRY(found->fd, place.store->fetch(place.held_name));
        found->rested = place.store->fetch(place.rested_name).ok();
        SP_CHECK(place.store->drop(place.rested_name));  // not true from the next request on
        return loop_candidates(place.file).empty()
                   ? Status(Error(Code::not_found, "no loop device was made yet"))
                   : ok_status();
      },
      [this, id, found](Status status) {
        if (status.ok()) {
          serve(id, std::move(found->fd));
          if (!found->rested) status = volumes_.at(id)->channel->ask_again();
          if (!status.ok()) volumes_.at(id)->channel.reset();  // it has read nothing yet
        }
        if (!status.ok()) return replace(id, status.error());
        take_over_loop(id, found->rested);
      });
}

// The mount is served again.
void FuseLoop::take_over_loop(uint64_t id, bool rested) {
  const uint64_t size = volumes_.at(id)->device->size_bytes();
  const auto nodes = std::make_shared<std::vector<std::string>>();
  jobs_.run(
      [file = place(id).file, size, nodes] {
        *nodes = confirm_loops(loop_candidates(file), file);
        // The size may have changed meanwhile; this also proves that the device answers.
        return nodes->empty() ? ok_status() : resize_loop(nodes->front(), file, size);
      },
      [this, id, rested, size, nodes](Status resized) {
        if (nodes->empty()) return add_loop(id);  // the candidates were of other containers
        Volume& taken = *volumes_.at(id);
        // If the size has changed again, a call of resized() follows.
        if (!resized.ok() && taken.device->size_bytes() == size)
          return failed(id, std::move(resized).error());
        host_.host().log.info(
            "device taken over",
            {{"volume", id},
             {"requests", rested ? "all were answered" : "the kernel repeats them"}});
        taken.node = nodes->front();
        finish(id, taken.node);
      });
}

void FuseLoop::replace(uint64_t id, const Error& why) {
  host_.host().log.warning(
      "device cannot be taken over and is created again; what had it open gets errors",
      {{"volume", id}, {"why", why.message()}});
  take_down(id, true, [this, id](const Status&) {
    auto old = std::move(volumes_.at(id));
    volumes_.erase(id);
    create(old->spec, std::move(old->device), std::move(old->created));
  });
}

// Blocking: loop device, mount, the held descriptor and the folder, as far as they are there.
Status FuseLoop::clear_mount(const Place& place, bool force, bool served) {
  auto nodes = loop_candidates(place.file);
  const std::string& path = place.mount_point;
  if (!force) {
    if (served) nodes = confirm_loops(std::move(nodes), place.file);
    for (const std::string& node : nodes) SP_CHECK(check_unused(node));
  }
  // Aborts the conversation, so that whatever waits for it gets an error. When nobody serves it,
  // taking down would wait for ever otherwise.
  if (force || !served) {
    ::umount2(path.c_str(), MNT_FORCE);
    nodes = confirm_loops(std::move(nodes), place.file);
  }
  for (const std::string& node : nodes) SP_CHECK(remove_loop(node, place.file, force || !served));
  if (::umount2(path.c_str(), force ? MNT_DETACH : 0) != 0 && errno != EINVAL && errno != ENOENT) {
    if (errno != EBUSY || ::umount2(path.c_str(), MNT_DETACH) != 0)
      return os::system_error("unmount " + path, errno);
  }
  SP_CHECK(place.store->drop(place.rested_name));
  SP_CHECK(place.store->drop(place.held_name));
  if (::rmdir(path.c_str()) != 0 && errno != ENOENT)
    return os::system_error("remove " + path, errno);
  return ok_status();
}

// Takes everything down. Not forced, the channel serves on to the end: taking the loop device down
// may flush.
void FuseLoop::take_down(uint64_t id, bool force, Done done) {
  const auto kept = std::make_shared<Done>(std::move(done));
  const auto found = volumes_.find(id);
  const bool served = found != volumes_.end() && found->second->channel != nullptr;
  jobs_.run([place = place(id), force, served] { return clear_mount(place, force, served); },
            [this, id, force, kept](Status status) {
              Volume* volume = volumes_.contains(id) ? volumes_.at(id).get() : nullptr;
              if (!status.ok() || volume == nullptr || volume->channel == nullptr || force)
                return kept->call_once(std::move(status));
              volume->channel->server().close([this, kept] {
                // In a turn of its own: the channel is still in the call that led here.
                host_.host().reactor.post([kept] { kept->call_once(ok_status()); });
              });
            });
}

void FuseLoop::destroy(uint64_t id, bool force, Done done) {
  if (const auto found = volumes_.find(id); found != volumes_.end()) {
    if (!found->second->ready)
      return host_.host().reactor.post([kept = std::make_unique<Done>(std::move(done))] {
        kept->call_once(
            Error(Code::transient, "the device is still being made or taken down; try again"));
      });
    found->second->ready = false;
  }
  const auto kept = std::make_shared<Done>(std::move(done));
  take_down(id, force, [this, id, kept](Status status) {
    const auto found = volumes_.find(id);
    if (found != volumes_.end() && status.ok())
      volumes_.erase(found);
    else if (found != volumes_.end())
      found->second->ready = true;
    kept->call_once(std::move(status));
  });
}

void FuseLoop::rest(Callback<void()> done) {
  const auto remaining = std::make_shared<size_t>(1);
  const auto kept = std::make_shared<Callback<void()>>(std::move(done));
  const auto one_less = [remaining, kept] {
    if (--*remaining == 0) kept->call_once();
  };
  for (const auto& [id, volume] : volumes_) {
    if (volume->is_being_made) continue;
    ++*remaining;
    rest_volume(id, one_less);
  }
  one_less();
}

// A take-over or a detach needs the channel until it ends, and the device may stay in use after it.
void FuseLoop::rest_volume(uint64_t id, std::function<void()> done) {
  constexpr auto look_again = std::chrono::milliseconds(20);
  const auto found = volumes_.find(id);
  if (found == volumes_.end()) return done();
  if (!found->second->ready)
    return host_.host().reactor.later(look_again,
                                      lifetime_.guard([this, id, done] { rest_volume(id, done); }));
  found->second->channel->rest([this, id, done]() mutable {
    jobs_.run(
        [place = place(id)]() -> Status {
          SP_TRY(const os::Fd nothing, os::open_fd("/dev/null", O_RDONLY));
          return place.store->hold(place.rested_name, nothing);
        },
        [done](const Status&) { done(); });
  });
}

void FuseLoop::resized(uint64_t id, Done done) {
  const auto found = volumes_.find(id);
  if (found == volumes_.end() || !found->second->ready)
    return host_.host().reactor.post([kept = std::make_unique<Done>(std::move(done))] {
      kept->call_once(Error(Code::not_found, "the volume has no device"));
    });
  const uint64_t size = found->second->device->size_bytes();
  jobs_.run([file = place(id).file, size,
             node = found->second->node] { return resize_loop(node, file, size); },
            std::move(done));
}

std::string why_no_fuse_loop() {
  if (::geteuid() != 0) return "mounting needs root";
  for (const char* path : {"/dev/fuse", "/dev/loop-control"})
    if (const auto fd = os::open_fd(path, O_RDWR); !fd.ok()) return fd.error().message();
  return "";
}

}  // namespace sp::attach
