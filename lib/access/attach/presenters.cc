#include "access/attach/presenters.h"

#include <algorithm>

#include "platform/base/client_id.h"

namespace sp::attach {

namespace {

constexpr auto look_interval = std::chrono::milliseconds(200);

Error going_down() { return {Code::transient, "this host is going down"}; }

}  // namespace

void DevicePresenter::present(const Item& item, std::unique_ptr<client::BlockDevice> device,
                              Presented done) {
  if (leaving_) {
    auto waiting = std::make_unique<Presented>(std::move(done));
    return host_.reactor.post([waiting = std::move(waiting)] { waiting->call_once(going_down()); });
  }
  manager_.attach({.name = item.name,
                   .id = item.volume,
                   .id_text = item.id_text,
                   .read_only = item.read_only,
                   .generation = item.generation,
                   .sector_bytes = item.sector_bytes,
                   .guest = item.guest},
                  std::move(device), std::move(done));
}

bool DevicePresenter::refuses(Done& done) {
  if (!leaving_) return false;
  auto waiting = std::make_unique<Done>(std::move(done));
  host_.reactor.post([waiting = std::move(waiting)] { waiting->call_once(going_down()); });
  return true;
}

void DevicePresenter::withdraw(const Item& item, bool force, Done done) {
  if (!refuses(done)) manager_.detach(item.name, force, std::move(done));
}

void DevicePresenter::rename(const Item& item, const std::string& name, Done done) {
  if (!refuses(done)) manager_.rename(item.name, name, std::move(done));
}

void DevicePresenter::resized(const Item& item, Done done) {
  if (!refuses(done)) manager_.resized(item.name, std::move(done));
}

void DevicePresenter::leave(io::Duration patience, InUse in_use, Done done) {
  SP_ASSERT(!leaving_);
  leaving_ = true;
  leave_until_ = host_.clock.now() + patience;
  in_use_ = std::move(in_use);
  left_ = std::move(done);
  take_down();
}

// One round: all devices at the same time.
struct DevicePresenter::Round {
  size_t remaining = 0;
  std::string in_the_way;
};

void DevicePresenter::take_down() {
  const auto devices = manager_.list();
  if (devices.empty()) return manager_.take_down_left_behind(true, std::move(left_));
  const bool force = host_.clock.now() >= leave_until_;
  if (force && !std::exchange(forced_, true))
    for (const AttachedDevice& device : devices)
      host_.log.error("devices were taken down in use: what was not written yet is lost",
                      {{"volume", device.name}});
  const auto round = std::make_shared<Round>(Round{devices.size(), {}});
  for (const AttachedDevice& device : devices)
    manager_.detach(device.name, force, [this, round, node = device.node](const Status& status) {
      if (!status.ok() && status.error().code() == Code::refused) in_use_(node);
      if (!status.ok() && round->in_the_way.empty()) round->in_the_way = status.error().message();
      if (--round->remaining > 0) return;
      if (!round->in_the_way.empty() && !std::exchange(waited_, true))
        host_.log.info("waiting for users of devices before this host goes down",
                       {{"why", round->in_the_way}});
      next_look_.arm(look_interval, [this] { take_down(); });
    });
}

// By force: what the cluster does not have attached here was fenced.
void DevicePresenter::settled(const std::set<VolumeId>& attached,
                              const std::optional<std::set<ClusterId>>& only_of) {
  if (leaving_ || sweeping_ || (swept_ && manager_.left_behind().empty())) return;
  sweeping_ = true;
  auto done = [this](const Status& status) {
    sweeping_ = false;
    swept_ = status.ok() && manager_.left_behind().empty();
    if (!status.ok() && !std::exchange(complained_, true))
      host_.log.warning("a device of an earlier process cannot be taken down yet; trying again",
                        {{"why", status.error().message()}});
  };
  std::set<uint64_t> keep =
      only_of ? manager_.left_behind_of_others(*only_of) : std::set<uint64_t>();
  keep.insert(attached.begin(), attached.end());
  manager_.take_down_left_behind(true, std::move(done), keep);
}

void NbdPresenter::later(Done done, Status status) {
  auto waiting = std::make_unique<std::pair<Done, Status>>(std::move(done), std::move(status));
  host_.reactor.post(
      [waiting = std::move(waiting)] { waiting->first.call_once(std::move(waiting->second)); });
}

void NbdPresenter::present(const Item& item, std::unique_ptr<client::BlockDevice> device,
                           Presented done) {
  Status status = server_.add_export({.name = item.name,
                                      .description = item.id_text,
                                      .read_only = item.read_only,
                                      .device = device.get()});
  Result<std::string> path = path_of(item.name);
  if (status.ok())
    shown_[item.volume] = {item.name, std::move(device)};
  else
    path = std::move(status).error();
  auto waiting =
      std::make_unique<std::pair<Presented, Result<std::string>>>(std::move(done), std::move(path));
  host_.reactor.post(
      [waiting = std::move(waiting)] { waiting->first.call_once(std::move(waiting->second)); });
}

void NbdPresenter::withdraw(const Item& item, bool force, Done done) {
  const auto at = shown_.find(item.volume);
  if (at == shown_.end()) return later(std::move(done), {});
  const size_t users = server_.counts(at->second.name).connections;
  if (users > 0 && !force)
    return later(std::move(done),
                 Error(Code::refused, std::to_string(users) + " NBD clients have it open"));
  if (force) {
    // Operations of a fenced volume may never end by themselves: destroying the device drops them.
    const std::string name = at->second.name;
    shown_.erase(at);
    server_.drop_export(name);
    if (on_taken) on_taken();
    return later(std::move(done), {});
  }
  auto waiting = std::make_shared<Done>(std::move(done));
  server_.remove_export(at->second.name, [this, id = item.volume, waiting] {
    shown_.erase(id);
    waiting->call_once(Status());
  });
}

std::shared_ptr<NbdService> NbdService::start(io::Host& host, member::Options options,
                                              const std::string& socket_path,
                                              Follower::IdText id_text,
                                              std::function<void(Error)> ended,
                                              WriteOptions writes) {
  const ServiceId self = options.self.service;
  const ClientId client = client_of(self.node, self.instance);
  auto service = std::make_shared<NbdService>();
  service->presenter = std::make_unique<NbdPresenter>(host, socket_path);
  service->follower =
      std::make_unique<Follower>(host, std::move(options), *service->presenter, id_text, writes);
  // Also one that only got another generation or other rights is withdrawn, and comes back.
  service->presenter->on_taken = [raw = service.get(), client, ended = std::move(ended)] {
    const auto& all = raw->follower->member().map().attachments;
    if (std::none_of(all.begin(), all.end(),
                     [client](const auto& entry) { return entry.second.client == client; }))
      ended(Error(Code::refused, "others have taken it by force: nothing is left to serve"));
  };
  return service;
}

}  // namespace sp::attach
