#include "access/attach/device.h"

#include <algorithm>
#include <set>

#include "access/attach/generations_linux.h"
#include "access/attach/links_linux.h"
#include "access/attach/udev_linux.h"
#include "platform/base/limits.h"

namespace sp::attach {

std::string_view way_name(Way way) {
  switch (way) {
    case Way::ublk: return "ublk";
    case Way::nbd: return "nbd";
    case Way::fuse: return "fuse";
    case Way::vhost: return "vhost";
  }
  SP_UNREACHABLE();
}

Result<Way> parse_way(std::string_view name) {
  for (const Way way : {Way::ublk, Way::nbd, Way::fuse})
    if (way_name(way) == name) return way;
  return Error(Code::invalid, "no way to attach is called " + std::string(name) +
                                  "; there are ublk, nbd and fuse");
}

AttachManager::AttachManager(io::Host& host, std::vector<std::unique_ptr<Driver>> drivers,
                             AttachOptions options)
    : host_(host), options_(std::move(options)), drivers_(std::move(drivers)) {
  SP_ASSERT(!drivers_.empty());
  for (const auto& each : drivers_)
    for (const uint64_t id : each->left_behind()) {
      // The driver of a device also looks after its socket.
      Way& way = left_behind_.try_emplace(id, each->way()).first->second;
      if (way == Way::vhost) way = each->way();
    }
  if (options_.generation_folder.empty()) return;
  for (const auto& [id, way] : left_behind_)
    if (auto found = marked_owner(options_.generation_folder, id)) owners_[id] = std::move(*found);
}

AttachManager::~AttachManager() = default;

Driver* AttachManager::driver(Way way) const {
  for (const auto& each : drivers_)
    if (each->way() == way) return each.get();
  return nullptr;
}

Result<Driver*> AttachManager::choose(const AttachRequest& request) const {
  // What is there already is kept going, whatever would be chosen today.
  if (const auto found = left_behind_.find(request.id);
      found != left_behind_.end() && found->second != Way::vhost)
    return driver(found->second);
  if (!request.way && refused_by_ublk_.contains(request.id)) return driver(Way::nbd);
  if (!request.way) return drivers_.front().get();
  if (Driver* wanted = driver(*request.way); wanted != nullptr) return wanted;
  return Error(Code::not_found, "attaching by " + std::string(way_name(*request.way)) +
                                    " does not work on this host");
}

Status AttachManager::check(const AttachRequest& request) const {
  SP_ASSERT_OP(request.id, !=, 0u);
  for (const std::string& name : {request.name, request.id_text})
    if (name.empty() || name.size() > limits::name_bytes_max || name[0] == '.' ||
        name.find('/') != std::string::npos || name.find('\0') != std::string::npos)
      return Error(Code::invalid, "\"" + name +
                                      "\" cannot be the name of a device: it must have 1 to " +
                                      std::to_string(limits::name_bytes_max) +
                                      " bytes, no '/', and no dot in front");
  if (sweeping_.contains(request.id))
    return Error(Code::transient, "the old device of volume " + request.name +
                                      " is just being taken down; try again");
  for (const auto& [name, device] : devices_)
    if (name == request.name || device.id == request.id || device.id_text == request.id_text)
      return Error(Code::exists, "volume " + name + " is attached here already");
  return ok_status();
}

// Whether the device that is left behind belongs to another generation of the attachment, or may.
bool AttachManager::outdated(const AttachRequest& request) const {
  if (options_.generation_folder.empty() || !left_behind_.contains(request.id)) return false;
  return marked_generation(options_.generation_folder, request.id) != request.generation;
}

Status AttachManager::mark(uint64_t id, uint32_t generation) const {
  if (options_.generation_folder.empty()) return ok_status();
  const Status marked = mark_generation(options_.generation_folder, id, generation);
  if (marked.ok()) return ok_status();
  // On a full file system volumes can be attached all the same; what matters is that no device has
  // the mark of another one.
  host_.log.warning("a device cannot be marked: its users will get errors when sp-block restarts",
                    {{"volume", id}, {"why", marked.error().message()}});
  return remove_generation(options_.generation_folder, id);
}

void AttachManager::forget_mark(uint64_t id) {
  if (options_.generation_folder.empty()) return;
  owners_.erase(id);
  for (const Status& status : {remove_generation(options_.generation_folder, id),
                               remove_owner_mark(options_.generation_folder, id)})
    if (!status.ok())
      host_.log.warning("mark left", {{"volume", id}, {"why", status.error().message()}});
}

void AttachManager::note_owner(uint64_t id, const OwnerMark& mark) {
  if (options_.generation_folder.empty() || std::exchange(owners_[id], mark) == mark) return;
  if (const Status marked = mark_owner(options_.generation_folder, id, mark); !marked.ok())
    host_.log.warning("the owner of a device cannot be noted",
                      {{"volume", id}, {"why", marked.error().message()}});
}

std::set<uint64_t> AttachManager::left_behind_of_others(const std::set<ClusterId>& owners) const {
  std::set<uint64_t> ids;
  for (const auto& [id, way] : left_behind_) {
    const auto known = owners_.find(id);
    if (known == owners_.end() || !owners.contains(known->second.owner)) ids.insert(id);
  }
  return ids;
}

struct AttachManager::Making {
  Driver* driver;
  DeviceSpec spec;
  uint32_t generation;
  std::unique_ptr<client::BlockDevice> device;
  Driver::Created created;
};

// Taking the device over would let the kernel repeat writes that were fenced, over newer ones.
void AttachManager::make_anew(std::unique_ptr<Making> making, bool keeps_socket) {
  const uint64_t id = making->spec.id;
  Driver* chosen = making->driver;
  host_.log.warning(
      "a device of an earlier attachment is created again; what had it open gets errors",
      {{"volume", id}});
  Driver::Done create = [this, making = std::move(making)](Status status) {
    if (status.ok()) given_up_.erase(making->spec.id);
    if (!status.ok())
      left_behind_.try_emplace(making->spec.id, making->driver->way());
    else
      status = mark(making->spec.id, making->generation);
    if (!status.ok()) return making->created.call_once(std::move(status).error());
    making->driver->create(making->spec, std::move(making->device), std::move(making->created));
  };
  if (keeps_socket) return chosen->abandon(id, std::move(create));
  chosen->destroy(id, true, std::move(create));
}

void AttachManager::attach(AttachRequest request, std::unique_ptr<client::BlockDevice> device,
                           Attached attached) {
  if (request.id_text.empty()) request.id_text = std::to_string(request.id);
  Status status = check(request);
  Driver* chosen = nullptr;
  if (status.ok()) {
    auto choice = choose(request);
    if (choice.ok())
      chosen = *choice;
    else
      status = std::move(choice).error();
  }
  const auto left = left_behind_.find(request.id);
  const bool taken_over =
      status.ok() && left != left_behind_.end() && left->second == chosen->way();
  // Also if only a socket is left: the new device would serve its virtual machine.
  const bool is_fenced = status.ok() && outdated(request);
  const bool anew = is_fenced || (taken_over && given_up_.contains(request.id));
  if (status.ok() && !anew) status = mark(request.id, request.generation);
  if (!status.ok()) {
    struct Refusal {
      Attached attached;
      Error error;
    };
    auto refusal =
        std::make_unique<Refusal>(Refusal{std::move(attached), std::move(status).error()});
    host_.reactor.post(
        [refusal = std::move(refusal)] { refusal->attached.call_once(std::move(refusal->error)); });
    return;
  }
  const bool has_socket = left_behind_.erase(request.id) > 0 && !options_.socket_folder.empty();
  const DeviceSpec spec{request.id, request.read_only || device->read_only(), request.sector_bytes,
                        std::make_shared<GuestView>(request.guest)};
  AttachedDevice& entry = devices_[request.name];
  entry.name = request.name;
  entry.id = request.id;
  entry.id_text = request.id_text;
  entry.way = chosen->way();
  entry.path = targets(entry).front().name_folder + "/" + request.name;
  entry.read_only = spec.read_only;
  // A new device can take long. Until then these links would lead to a number that is free.
  if (anew || !taken_over) {
    (void)remove_link(options_.name_folder, request.name);
    (void)remove_link(options_.id_folder, request.id_text);
  }
  struct Pending {
    std::string name;
    Attached attached;
  };
  const bool revives = taken_over && !anew && chosen->way() != Way::vhost;
  auto created = [this, has_socket, revives, way = chosen->way(), id = request.id,
                  pending = std::make_unique<Pending>(Pending{request.name, std::move(attached)})](
                     Result<std::string> node) {
    // The kernel may still hold writes of the old device, so it has to end before another is made.
    if (!node.ok() && revives) {
      left_behind_[id] = way;
      given_up_.insert(id);
    }
    // A virtual machine may still wait at the socket.
    if (!node.ok() && has_socket) left_behind_.try_emplace(id, Way::vhost);
    made(pending->name, std::move(node), std::move(pending->attached));
  };
  if (anew)
    make_anew(std::make_unique<Making>(
                  Making{chosen, spec, request.generation, std::move(device), std::move(created)}),
              !is_fenced);
  else if (taken_over)
    chosen->take_over(spec, std::move(device), std::move(created));
  else
    chosen->create(spec, std::move(device), std::move(created));
}

void AttachManager::made(const std::string& name, Result<std::string> node, Attached attached) {
  AttachedDevice& device = devices_.at(name);
  refused_by_ublk_.erase(device.id);
  if (!node.ok()) {
    if (device.way == Way::ublk && node.error().code() == Code::not_authorised &&
        driver(Way::nbd) != nullptr) {
      refused_by_ublk_.insert(device.id);
      host_.log.warning("the kernel refuses another ublk device; this volume will use nbd",
                        {{"name", name}});
    }
    host_.log.error("volume not attached", {{"name", name}, {"why", node.error().message()}});
    devices_.erase(name);
    return attached.call_once(std::move(node));
  }
  device.node = *node;
  device.state = AttachedDevice::State::attached;
  auto path = link(device);
  if (path.ok()) {
    host_.log.info(
        "volume attached",
        {{"name", name}, {"id", device.id}, {"node", device.node}, {"way", way_name(device.way)}});
    return attached.call_once(std::move(path));
  }
  // Without its names it is of no use to anybody.
  device.state = AttachedDevice::State::detaching;
  struct Pending {
    std::string name;
    Attached attached;
    Error error;
  };
  auto pending =
      std::make_unique<Pending>(Pending{name, std::move(attached), std::move(path).error()});
  driver(device.way)
      ->destroy(device.id, false, [this, pending = std::move(pending)](const Status& destroyed) {
        AttachedDevice& unnamed = devices_.at(pending->name);
        if (!destroyed.ok() && destroyed.error().code() == Code::refused) {
          // It was taken over together with its users, and has the links of the predecessor.
          host_.log.error("the links of a volume in use are not renewed",
                          {{"name", unnamed.name}, {"why", pending->error.message()}});
          unnamed.state = AttachedDevice::State::attached;
          return pending->attached.call_once(unnamed.path);
        }
        unlink(unnamed);
        if (!destroyed.ok())
          host_.log.error("device left",
                          {{"name", pending->name}, {"why", destroyed.error().message()}});
        devices_.erase(pending->name);
        pending->attached.call_once(std::move(pending->error));
      });
}

std::vector<AttachManager::Target> AttachManager::targets(const AttachedDevice& device) const {
  std::vector<Target> all;
  if (device.way != Way::vhost)
    all.push_back({device.node, options_.name_folder, options_.id_folder});
  if (!options_.socket_folder.empty())
    all.push_back({options_.socket_folder + "/" + std::to_string(device.id),
                   options_.socket_name_folder, options_.socket_id_folder});
  return all;
}

Result<std::string> AttachManager::link(const AttachedDevice& device) const {
  if (device.way != Way::vhost) {  // a device of an earlier process may have had its number
    SP_CHECK(keep_only_link_to(options_.name_folder, device.name, device.node));
    SP_CHECK(keep_only_link_to(options_.id_folder, device.id_text, device.node));
  }
  for (const Target& target : targets(device)) {
    SP_CHECK(set_link(target.name_folder, device.name, target.path));
    SP_CHECK(set_link(target.id_folder, device.id_text, target.path));
  }
  tell(device);
  return device.path;
}

// Who mounts by hand needs no unit: the device is of use all the same.
void AttachManager::tell(const AttachedDevice& device) const {
  if (device.way == Way::vhost) return;
  const Status told =
      tell_udev(device.node, {device.path, options_.id_folder + "/" + device.id_text});
  if (!told.ok())
    host_.log.warning("/etc/fstab cannot name this device: systemd does not know it",
                      {{"name", device.name}, {"why", told.error().message()}});
}

void AttachManager::unlink(const AttachedDevice& device) {
  if (device.way != Way::vhost) withdraw_from_udev(device.node);
  for (const Target& target : targets(device))
    for (const Status& status : {remove_link(target.name_folder, device.name),
                                 remove_link(target.id_folder, device.id_text)})
      if (!status.ok())
        host_.log.warning("link left", {{"name", device.name}, {"why", status.error().message()}});
}

void AttachManager::later(Done done, Status status) {
  struct Answer {
    Done done;
    Status status;
  };
  host_.reactor.post(
      [answer = std::make_unique<Answer>(Answer{std::move(done), std::move(status)})] {
        answer->done.call_once(std::move(answer->status));
      });
}

Result<AttachedDevice*> AttachManager::find(const std::string& name) {
  const auto found = devices_.find(name);
  if (found == devices_.end())
    return Error(Code::not_found, "volume " + name + " is not attached here");
  if (found->second.state != AttachedDevice::State::attached)
    return Error(Code::transient,
                 "volume " + name + " is just being attached or detached; try again");
  return &found->second;
}

void AttachManager::detach(const std::string& name, bool force, Done done) {
  auto found = find(name);
  if (!found.ok()) return later(std::move(done), std::move(found).error());
  AttachedDevice& device = **found;
  device.state = AttachedDevice::State::detaching;
  struct Pending {
    std::string name;
    Done done;
  };
  auto pending = std::make_unique<Pending>(Pending{name, std::move(done)});
  driver(device.way)
      ->destroy(device.id, force, [this, pending = std::move(pending)](Status status) {
        AttachedDevice& gone = devices_.at(pending->name);
        if (status.ok()) {
          unlink(gone);
          forget_mark(gone.id);
          host_.log.info("volume detached", {{"name", gone.name}, {"id", gone.id}});
          devices_.erase(pending->name);
        } else {
          gone.state = AttachedDevice::State::attached;
          status = std::move(status).error().with("detach " + pending->name);
        }
        pending->done.call_once(std::move(status));
      });
}

void AttachManager::rename(const std::string& name, const std::string& new_name, Done done) {
  auto found = find(name);
  if (!found.ok()) return later(std::move(done), std::move(found).error());
  AttachedDevice device = **found;
  devices_.erase(name);
  AttachRequest request{new_name, device.id, device.id_text, device.read_only, device.way};
  Status status = check(request);
  for (const Target& target : targets(device))
    if (status.ok()) status = set_link(target.name_folder, new_name, target.path);
  if (status.ok()) {
    for (const Target& target : targets(device))
      if (const auto removed = remove_link(target.name_folder, name); !removed.ok())
        host_.log.warning("link left", {{"name", name}, {"why", removed.error().message()}});
    device.name = new_name;
    device.path = targets(device).front().name_folder + "/" + new_name;
    tell(device);
  }
  const std::string key = device.name;
  devices_[key] = std::move(device);
  later(std::move(done), std::move(status));
}

std::string AttachManager::path(const std::string& name) const { return devices_.at(name).path; }

void AttachManager::resized(const std::string& name, Done done) {
  auto found = find(name);
  if (!found.ok()) return later(std::move(done), std::move(found).error());
  driver((*found)->way)->resized((*found)->id, std::move(done));
}

// Any program may get the number of the device. remove_stale_links() can be far off, because other
// devices wait for a silent member.
void AttachManager::unlink_left_behind(uint64_t id) {
  const auto known = owners_.find(id);
  if (known == owners_.end()) return;
  for (const auto& [names, ids] :
       {std::pair(options_.name_folder, options_.id_folder),
        std::pair(options_.socket_name_folder, options_.socket_id_folder)}) {
    const std::string target = ids.empty() ? "" : link_target(ids, known->second.id_text);
    if (target.empty()) continue;
    for (const std::string& folder : {names, ids})
      if (const Status removed = keep_only_link_to(folder, "", target); !removed.ok())
        host_.log.warning("link left", {{"volume", id}, {"why", removed.error().message()}});
  }
}

Status AttachManager::remove_stale_links() {
  std::set<std::string> names, ids;
  for (const auto& [name, device] : devices_) {
    names.insert(name);
    ids.insert(device.id_text);
  }
  if (!options_.socket_folder.empty()) {
    SP_CHECK(keep_only_links(options_.socket_name_folder, names));
    SP_CHECK(keep_only_links(options_.socket_id_folder, ids));
  }
  SP_CHECK(keep_only_links(options_.name_folder, names));
  return keep_only_links(options_.id_folder, ids);
}

struct AttachManager::Sweep {
  size_t remaining;
  Status first_error;
  Done done;
};

void AttachManager::take_down_left_behind(bool force, Done done, const std::set<uint64_t>& keep) {
  std::map<uint64_t, Way> unwanted;
  for (const auto& [id, way] : left_behind_)
    if (!keep.contains(id) && sweeping_.insert(id).second) unwanted.emplace(id, way);
  if (unwanted.empty())
    return later(std::move(done), left_behind_.empty() ? remove_stale_links() : ok_status());
  const auto sweep = std::make_shared<Sweep>(Sweep{unwanted.size(), ok_status(), std::move(done)});
  for (const auto& [id, way] : unwanted) {
    driver(way)->destroy(id, force, [this, id = id, sweep](Status status) {
      sweeping_.erase(id);
      if (status.ok()) {
        left_behind_.erase(id);
        given_up_.erase(id);
        unlink_left_behind(id);
        forget_mark(id);
        host_.log.info("device of an earlier process removed", {{"volume", id}});
      } else if (sweep->first_error.ok()) {
        sweep->first_error =
            std::move(status).error().with("take down the device of volume " + std::to_string(id));
      }
      if (--sweep->remaining > 0) return;
      // What could not be taken down, or is kept, keeps its names.
      if (left_behind_.empty()) sweep->first_error = remove_stale_links();
      sweep->done.call_once(std::move(sweep->first_error));
    });
  }
}

void AttachManager::rest(Way way, Callback<void()> done) {
  Driver* const resting = driver(way);
  resting == nullptr ? done.call_once() : resting->rest(std::move(done));
}

std::vector<AttachedDevice> AttachManager::list() const {
  std::vector<AttachedDevice> all;
  for (const auto& [name, device] : devices_) all.push_back(device);
  return all;
}

}  // namespace sp::attach
