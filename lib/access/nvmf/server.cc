#include "access/nvmf/server.h"

#include <fmt/format.h>

#include "access/nvmf/server_impl.h"

namespace sp::nvmf {
namespace {

constexpr uint32_t own_id_bits = 10, controller_id_max = 0xffef, any_controller = 0xffff;
// Discovery asks for no secret, so no address may take all its ids.
constexpr ptrdiff_t discoveries_per_address_max = 32;
constexpr io::Duration stranger_time_least = std::chrono::seconds(2);
constexpr io::Duration complaint_period = std::chrono::seconds(10);
constexpr uint32_t complaints_per_period_max = 10;

// Such a name goes into logs and reports.
bool is_plain_name(std::string_view name) {
  return !name.empty() && name.size() <= map::target_name_bytes_max &&
         std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
}

Server::Found bad_parameter(uint32_t field, std::string why) {
  return {nullptr, Answer::invalid_parameter, field, std::move(why)};
}

}  // namespace

std::unique_ptr<target::Front> make_server(io::Host& host, const target::View& view) {
  return std::make_unique<Server>(host, view);
}

Server::~Server() {
  while (!queues_.empty()) queues_.begin()->second->close();
  for (const auto& controller : controllers()) controller->end();
}

// The oldest stranger makes room unless it is young: so idle connections keep nobody out, and many
// hosts that come at once do not push each other out.
void Server::accept(std::unique_ptr<io::Socket> socket, const std::string& portal) {
  if (strangers_.size() >= strangers_max) {
    complain(socket->peer(), "too many connections have not said yet who they are");
    Queue& oldest = *queues_.at(*strangers_.begin());
    if (host.clock.now() - oldest.begun() < stranger_time_least) return;
    oldest.close();
  }
  const uint64_t key = ++last_queue_;
  strangers_.insert(key);
  queues_[key] = std::make_shared<Queue>(*this, key, std::move(socket), portal);
  queues_[key]->start();
}

void Server::view_changed() {
  ++view_count_;
  for (const auto& controller : controllers()) controller->view_changed();
}

std::vector<wire::TargetSession> Server::sessions() const {
  std::vector<wire::TargetSession> all;
  for (const auto& [key, controller] : controllers_)
    if (controller->is_session()) all.push_back(controller->session());
  return all;
}

std::vector<std::shared_ptr<Controller>> Server::controllers() const {
  std::vector<std::shared_ptr<Controller>> all;
  for (const auto& [key, controller] : controllers_) all.push_back(controller);
  return all;
}

bool Server::may_use_something(const target::Group& group, const Connect& who) const {
  return std::ranges::any_of(group.exports, [&](const auto& entry) {
    return view.admits(entry.second, who.host, who.peer);
  });
}

Server::Found Server::controller_for(const Connect& request, Queue& queue) {
  const target::View::Place place = view.find_portal(request.portal);
  const bool known = view.hosts.contains(request.host);
  if (!known && !is_plain_name(request.host))
    return bad_parameter(Connect::at_host, "the name of the host is no NQN");
  if (place.group == nullptr)
    return bad_parameter(Connect::at_subsystem, "the portal is not served here");
  if (request.subsystem != discovery_name && request.subsystem != place.group->subsystem)
    return bad_parameter(Connect::at_subsystem, fmt::format("{} asks for another subsystem than {}",
                                                            request.host, place.group->subsystem));
  if (!view.admits({.open = true}, request.host, request.peer))
    return {nullptr, Answer::invalid_host, 0, request.host + " comes from none of its networks"};
  if (request.queue != 0) return find_controller(request);
  if (!known && !may_use_something(*place.group, request))
    return {nullptr, Answer::invalid_host, 0,
            request.host + " is not known, and nothing is exported to it: see sp-target(8)"};
  return make_controller(request, *place.portal, queue);
}

Server::Found Server::make_controller(const Connect& request, const target::Portal& portal,
                                      Queue& queue) {
  if (request.controller != any_controller)
    return bad_parameter(Connect::at_controller, request.host + " asks for a static controller");
  const auto discovers_from_there = [&request](const auto& entry) {
    return entry.second->is_discovery() && entry.second->who().peer.host == request.peer.host &&
           entry.second->who().portal == request.portal;
  };
  if (request.subsystem == discovery_name &&
      std::ranges::count_if(controllers_, discovers_from_there) >= discoveries_per_address_max)
    return {nullptr, Answer::controller_busy, 0, "its address has too many discoveries open"};
  constexpr uint32_t own_ids = 1u << own_id_bits;
  for (uint32_t tried = 0; tried < own_ids; ++tried) {
    const auto id = static_cast<uint16_t>(portal.number << own_id_bits | ++last_id_ % own_ids);
    const Key key{request.portal, request.subsystem == discovery_name, id};
    if (id > controller_id_max || controllers_.contains(key)) continue;
    return {controllers_[key] = std::make_shared<Controller>(*this, id, request, queue)};
  }
  return {nullptr, Answer::controller_busy, 0, "the portal has all controllers that it can have"};
}

Server::Found Server::find_controller(const Connect& request) const {
  const auto found =
      controllers_.find({request.portal, request.subsystem == discovery_name, request.controller});
  if (found == controllers_.end() || found->second->who().host != request.host ||
      found->second->who().host_id != request.host_id)
    return bad_parameter(Connect::at_controller, request.host + " has no such controller");
  if (request.queue > io_queues_max || found->second->is_discovery())
    return bad_parameter(Connect::at_queue,
                         request.host + " asks for a queue that it was not given");
  if (!found->second->has_room_for(request.queue))
    return {nullptr, Answer::out_of_sequence, 0, request.host + " asks for a queue out of turn"};
  return {found->second};
}

// A host cannot name the controller that it had. It is the same if it comes the same way.
void Server::end_earlier_ones(const Controller& controller) {
  const Connect& who = controller.who();
  for (const auto& other : controllers()) {
    const Connect& its = other->who();
    if (other.get() != &controller && other->is_session() && its.host == who.host &&
        its.host_id == who.host_id && its.portal == who.portal && its.peer.host == who.peer.host)
      other->end();
  }
}

void Server::forget_controller(const Controller& controller) {
  controllers_.erase({controller.who().portal, controller.is_discovery(), controller.id()});
}

void Server::forget_queue(uint64_t queue) {
  strangers_.erase(queue);
  queues_.erase(queue);
}

void Server::complain(const io::Address& peer, std::string_view why) {
  const io::Instant now = host.clock.now();
  if (complaints_ == 0 || now - complaints_since_ >= complaint_period) {
    complaints_since_ = now;
    complaints_ = 0;
  }
  if (complaints_ == complaints_per_period_max) return;
  ++complaints_;
  host.log.warning("an NVMe host is refused", {{"from", peer.text()}, {"why", why}});
}

}  // namespace sp::nvmf
