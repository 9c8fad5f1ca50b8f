#include "access/attach/sockets_linux.h"

#include <grp.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <map>

#include "access/attach/links_linux.h"
#include "access/attach/shared_device.h"
#include "access/vhost/port_linux.h"
#include "platform/base/units.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

namespace {

constexpr auto socket_retry_pause = std::chrono::seconds(1);
constexpr auto reconnect_grace = std::chrono::seconds(5);
constexpr char fenced_prefix[] = "vhost-fenced-";

// The blocking work on the files and the park of one socket.
struct SocketFiles {
  std::shared_ptr<FdStore> store;
  SocketOptions options;
  std::string number;

  std::optional<vhost::Park> park;
  vhost::Parcel saved;
  bool connection_lost = false;  // a predecessor had a socket here, and its park is gone
  bool may_have_guest = false;   // the park has a connection, or cannot be read now

  std::string path() const { return options.folder + "/" + number; }
  std::string held_name() const { return "vhost-" + number; }
  bool exists() const { return ::access(path().c_str(), F_OK) == 0; }

  Status fetch() {
    auto handle = store->fetch(held_name());
    if (!handle.ok()) {
      may_have_guest = handle.error().code() != Code::not_found && exists();
      return may_have_guest ? Status(handle.error()) : ok_status();
    }
    auto loaded = vhost::Park::load(std::move(handle).value(), saved);
    if (loaded.ok() && !saved.files.empty()) park = std::move(loaded).value();
    may_have_guest = saved.files.size() > 1;
    return {};
  }

  // The new socket keeps the label that sp-confine gave to the old one, so its guest can reconnect.
  Status listen() {
    constexpr char attribute[] = "security.selinux";
    char label[256];
    const ssize_t size = ::getxattr(path().c_str(), attribute, label, sizeof label);
    SP_CHECK(os::make_folder(options.folder));
    SP_CHECK(remove_link(options.folder, number));
    SP_TRY(saved.files.front(), vhost::listen_at(path()));
    if (size > 0) ::setxattr(path().c_str(), attribute, label, static_cast<size_t>(size), 0);
    return {};
  }

  Status open() {
    SP_CHECK(fetch());  // a new park would replace the one with the connection
    connection_lost = exists() && !park;
    if (!park) {
      SP_CHECK(os::make_folder(options.list_folder));
      SP_CHECK(os::write_small_file(options.list_folder + "/" + number, ""));
      SP_TRY(park, vhost::Park::create());
      SP_CHECK(store->hold(held_name(), park->handle()));
      saved = {};
      saved.files.emplace_back();
    }
    if (!exists() || connection_lost) SP_CHECK(listen());
    if (options.group && ::chown(path().c_str(), static_cast<uid_t>(-1), *options.group) != 0)
      return os::system_error("give " + path() + " to vhost_group", errno);
    if (::chmod(path().c_str(), options.group ? 0660 : 0600) != 0)
      return os::system_error("set the mode of " + path(), errno);
    return {};
  }

  Status remove() {
    (void)fetch();
    SP_CHECK(remove_link(options.folder, number));
    SP_CHECK(store->drop(held_name()));
    return remove_link(options.list_folder, number);
  }
};

class Sockets {
 public:
  Sockets(io::RealHost& host, std::shared_ptr<FdStore> store, SocketOptions options)
      : host_(host),
        store_(std::move(store)),
        options_(std::move(options)),
        fenced_(host, fenced_holder()),
        jobs_(host) {
    for (const std::string& name : os::list_folder(options_.list_folder)) {
      if (!options_.is_first_thread || !name.starts_with(fenced_prefix)) continue;
      if (auto handle = store_->fetch(name); handle.ok() && options_.has_successor)
        fenced_.take_over(name, std::move(handle).value());
      else
        drop_fenced(name);
    }
  }

  // The socket uses the returned device for as long as that lives.
  std::unique_ptr<client::BlockDevice> share(const DeviceSpec& spec,
                                             std::unique_ptr<client::BlockDevice> device) {
    auto shared = std::make_unique<SharedDevice>(std::move(device),
                                                 [this, id = spec.id] { sockets_.erase(id); });
    const auto socket = sockets_[spec.id] = std::make_shared<Socket>(host_.host().reactor);
    socket->options = {
        {shared.get(), spec.guest->tenure, spec.guest->serial, spec.guest->sector_bytes},
        spec.guest->name};
    return shared;
  }

  // After an error it tries again by itself, for as long as the device lives.
  void open(uint64_t id, Driver::Created opened) {
    struct Opening {
      std::shared_ptr<SocketFiles> files;
      std::weak_ptr<Socket> socket;
      Driver::Created opened;
    };
    const auto files = files_of(id);
    auto opening = std::make_unique<Opening>(Opening{files, sockets_.at(id), std::move(opened)});
    jobs_.run([files] { return files->open(); },
              [this, id, opening = std::move(opening)](const Status& status) {
                if (const auto socket = opening->socket.lock()) {
                  socket->may_have_guest = opening->files->may_have_guest;
                  status.ok() ? serve(*socket, *opening->files) : retry(id, status.error());
                }
                if (!opening->opened) return;
                if (!status.ok()) return opening->opened.call_once(status.error());
                opening->opened.call_once(opening->files->path());
              });
  }

  // Lets no new virtual machine connect, unless one is connected and `force` is false.
  Status block(uint64_t id, bool force) {
    const auto found = sockets_.find(id);
    if (found == sockets_.end()) return {};
    if (!found->second->port) {
      if (force || !found->second->may_have_guest) return {};
      return Error(Code::refused,
                   "its socket cannot be opened, and a virtual machine may be waiting there");
    }
    vhost::Port& port = *found->second->port;
    if (force) {
      port.close();
      sockets_.erase(found);
      return {};
    }
    if (port.is_in_use())
      return Error(Code::refused,
                   "a virtual machine is connected to its socket, or its requests still wait");
    if (host_.host().clock.now() < found->second->reconnects_until)
      return Error(Code::refused, "a virtual machine may be about to reconnect to its socket");
    port.set_accepting(false);
    return {};
  }

  // A connection that a predecessor has left is fenced.
  void remove(uint64_t id, Driver::Done done) {
    const auto files = files_of(id);
    const auto kept = std::make_shared<Driver::Done>(std::move(done));
    jobs_.run([files] { return files->remove(); },
              [this, files, kept](Status status) {
                if (files->park) {
                  vhost::Port left(host_, {.name = files->number}, std::move(files->saved),
                                   std::move(files->park), fenced_);
                  left.close();
                }
                kept->call_once(std::move(status));
              });
  }

  vhost::Port* port(uint64_t id) {
    const auto found = sockets_.find(id);
    return found == sockets_.end() ? nullptr : found->second->port.get();
  }

  std::vector<uint64_t> left_behind() const {
    std::vector<uint64_t> ids;
    for (const std::string& name : os::list_folder(options_.list_folder)) {
      if (const auto id = parse_number(name, UINT64_MAX); id.ok() && !sockets_.contains(*id))
        ids.push_back(*id);
    }
    return ids;
  }

  void later(Driver::Done done, Status status) {
    auto answer = std::make_unique<std::pair<Driver::Done, Status>>(std::move(done), status);
    host_.host().reactor.post(
        [answer = std::move(answer)] { answer->first.call_once(std::move(answer->second)); });
  }

 private:
  struct Socket {
    explicit Socket(io::Reactor& reactor) : retry(reactor) {}
    vhost::SessionOptions options;
    std::unique_ptr<vhost::Port> port;
    io::Instant reconnects_until{INT64_MIN};
    io::Timer retry;
    bool has_failed = false;
    bool may_have_guest = false;  // while there is no port
  };

  std::shared_ptr<SocketFiles> files_of(uint64_t id) const {
    return std::make_shared<SocketFiles>(SocketFiles{store_, options_, std::to_string(id)});
  }

  // These calls block for a moment. They are rare, and a delay would leave a connection unparked.
  vhost::FencedSessions::Holder fenced_holder() {
    if (!options_.has_successor) return {};
    const auto hold = [this](const os::Fd& handle) -> Result<std::string> {
      std::string name = fenced_prefix + std::to_string(host_.host().random.number());
      SP_CHECK(os::write_small_file(options_.list_folder + "/" + name, ""));
      const Status held = store_->hold(name, handle);
      if (held.ok()) return name;
      drop_fenced(name);
      return held.error();
    };
    return {hold, [this](const std::string& name) { drop_fenced(name); }};
  }

  // After an error the name stays in the list, and the next start tries again.
  void drop_fenced(const std::string& name) {
    if (store_->drop(name).ok()) (void)remove_link(options_.list_folder, name);
  }

  void serve(Socket& socket, SocketFiles& files) {
    if (files.connection_lost) socket.reconnects_until = host_.host().clock.now() + reconnect_grace;
    socket.port = std::make_unique<vhost::Port>(host_, socket.options, std::move(files.saved),
                                                std::move(files.park), fenced_);
  }

  void retry(uint64_t id, const Error& why) {
    Socket& socket = *sockets_.at(id);
    if (!std::exchange(socket.has_failed, true))
      host_.host().log.error("a vhost-user socket cannot be created; trying again",
                             {{"volume", socket.options.name}, {"why", why.message()}});
    socket.retry.arm(socket_retry_pause, [this, id] { open(id, {}); });
  }

  io::RealHost& host_;
  std::shared_ptr<FdStore> store_;
  SocketOptions options_;
  vhost::FencedSessions fenced_;
  std::map<uint64_t, std::shared_ptr<Socket>> sockets_;
  os::BlockingJobs jobs_;  // last: its completions use the others
};

class SocketsOnly final : public Driver {
 public:
  explicit SocketsOnly(std::shared_ptr<Sockets> sockets) : sockets_(std::move(sockets)) {}
  Way way() const override { return Way::vhost; }
  std::vector<uint64_t> left_behind() override { return sockets_->left_behind(); }

  void create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
              Created created) override {
    devices_[spec.id] = sockets_->share(spec, std::move(device));
    auto kept = std::make_unique<Created>(std::move(created));
    sockets_->open(spec.id, [this, id = spec.id, kept = std::move(kept)](Result<std::string> path) {
      if (!path.ok()) devices_.erase(id);
      kept->call_once(std::move(path));
    });
  }
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override {
    create(spec, std::move(device), std::move(created));
  }
  void destroy(uint64_t id, bool force, Done done) override {
    if (Status blocked = sockets_->block(id, force); !blocked.ok())
      return sockets_->later(std::move(done), std::move(blocked));
    devices_.erase(id);
    sockets_->remove(id, std::move(done));
  }
  void resized(uint64_t id, Done done) override {
    if (vhost::Port* const port = sockets_->port(id)) port->resized();
    sockets_->later(std::move(done), {});
  }

 private:
  std::shared_ptr<Sockets> sockets_;
  std::map<uint64_t, std::unique_ptr<client::BlockDevice>> devices_;
};

class DevicesAndSockets final : public Driver {
 public:
  DevicesAndSockets(std::shared_ptr<Sockets> sockets, std::unique_ptr<Driver> devices)
      : sockets_(std::move(sockets)), devices_(std::move(devices)) {}
  Way way() const override { return devices_->way(); }
  std::vector<uint64_t> left_behind() override { return devices_->left_behind(); }
  void rest(Callback<void()> done) override { devices_->rest(std::move(done)); }
  void abandon(uint64_t id, Done done) override { devices_->abandon(id, std::move(done)); }

  void create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
              Created created) override {
    devices_->create(spec, sockets_->share(spec, std::move(device)),
                     then_open(spec.id, std::move(created)));
  }
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override {
    // The socket is first: its guest is waiting, and the kernel can take long over a device.
    waiting_[spec.id] = {spec, sockets_->share(spec, std::move(device)), std::move(created)};
    sockets_->open(spec.id, [this, id = spec.id](const auto&) {
      Waiting next = std::move(waiting_.extract(id).mapped());
      devices_->take_over(next.spec, std::move(next.device), std::move(next.created));
    });
  }
  void destroy(uint64_t id, bool force, Done done) override {
    if (Status blocked = sockets_->block(id, force); !blocked.ok())
      return sockets_->later(std::move(done), std::move(blocked));
    auto kept = std::make_unique<Done>(std::move(done));
    devices_->destroy(id, force, [this, id, kept = std::move(kept)](Status status) {
      if (status.ok()) return sockets_->remove(id, std::move(*kept));
      if (vhost::Port* const port = sockets_->port(id)) port->set_accepting(true);
      kept->call_once(std::move(status));
    });
  }
  void resized(uint64_t id, Done done) override {
    if (vhost::Port* const port = sockets_->port(id)) port->resized();
    devices_->resized(id, std::move(done));
  }

 private:
  struct Waiting {
    DeviceSpec spec;
    std::unique_ptr<client::BlockDevice> device;
    Created created;
  };

  // The device stays even if the socket fails.
  Created then_open(uint64_t id, Created created) {
    const auto kept = std::make_shared<Created>(std::move(created));
    return [this, id, kept](Result<std::string> node) {
      if (!node.ok()) return kept->call_once(std::move(node));
      sockets_->open(id, [kept, path = *node](const auto&) { kept->call_once(path); });
    };
  }

  std::shared_ptr<Sockets> sockets_;
  std::unique_ptr<Driver> devices_;
  std::map<uint64_t, Waiting> waiting_;  // for their sockets
};

}  // namespace

Result<uint32_t> group_number(const std::string& name) {
  if (const group* const found = ::getgrnam(name.c_str())) return uint32_t{found->gr_gid};
  return Error(Code::not_found, "this host has no group '" + name +
                                    "': create the group, or correct vhost_group in sp.toml");
}

std::vector<std::unique_ptr<Driver>> add_sockets(io::RealHost& host,
                                                 std::vector<std::unique_ptr<Driver>> drivers,
                                                 std::shared_ptr<FdStore> store,
                                                 SocketOptions options) {
  const auto sockets = std::make_shared<Sockets>(host, std::move(store), std::move(options));
  for (auto& driver : drivers)
    driver = std::make_unique<DevicesAndSockets>(sockets, std::move(driver));
  drivers.push_back(std::make_unique<SocketsOnly>(sockets));
  return drivers;
}

}  // namespace sp::attach
