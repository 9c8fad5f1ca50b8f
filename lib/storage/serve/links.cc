#include "storage/serve/links.h"

#include <algorithm>

#include "cluster/wire/garbled.h"
#include "cluster/wire/handshake.h"
#include "cluster/wire/networks.h"
#include "platform/base/limits.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

namespace {
// What a sender had queued when it was asked again is far less.
constexpr size_t held_bytes_max = 256u << 20;
constexpr auto garbled_said_each = std::chrono::minutes(1);
constexpr size_t starts_remembered = 8;  // of each server

size_t held_size(const wire::Message& message) {
  return sizeof message + message.body.size() + message.data.size();
}
}  // namespace

Links::Links(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self)
    : host_(host), networks_(std::make_unique<wire::Networks>(host, key, self)) {}

Links::~Links() = default;

Status Links::listen(const io::Address& address, bool has_other_networks) {
  Status listens =
      networks_->listen(address, has_other_networks, [this](std::unique_ptr<io::Socket> socket) {
        if (links_.size() < limits::connections_per_service_max) start(std::move(socket), true);
      });
  if (!listens.ok()) return std::move(listens).error().with("cannot listen on " + address.text());
  return {};
}

void Links::listen_locally(bool drives_reach_any_memory) {
  reads_into_pools_ = drives_reach_any_memory;
  if (const Status listens = networks_->listen_locally(); !listens.ok())
    host_.log.warning("the clients of this node get no shared memory yet: see sp-serve(8)",
                      {{"why", listens.error().message()}});
}

io::Address Links::address() const { return networks_->address(); }

uint64_t Links::start(std::unique_ptr<io::Socket> socket, bool accepted) {
  auto link = std::make_unique<Link>();
  const uint64_t id = ++last_id_;
  link->peer.link = id;
  link->accepted = accepted;
  Link* const raw = link.get();
  wire::Connection::Events events;
  events.ready = [this, id](const wire::Identity& identity) { became_ready(id, identity); };
  events.message = [this, raw](wire::Message message) { received(*raw, std::move(message)); };
  events.closed = [this, id](const Error& why) {
    if (wire::is_bad_frame(why)) count_garbled(id);
    drop(id, why);
  };
  events.garbled = [this, id] { count_garbled(id); };
  link->connection = networks_->start(std::move(socket), accepted, std::move(events));
  links_.emplace(id, std::move(link));
  return id;
}

void Links::received(Link& link, wire::Message message) {
  if (message.type == wire::MessageType::ping)
    return link.connection->send({wire::MessageType::pong, message.request, {}, {}});
  if (link.peer.identity.service.kind == ServiceKind::server) {
    link.heard = host_.clock.recent();
    if (message.type == wire::MessageType::speaks_here) return speaks_over(link, message.request);
    if (message.type == wire::MessageType::sent_again) return take_again(link, std::move(message));
    if (!wire::is_reply(message.type)) return take_request(link, std::move(message));
  }
  on_message(link.peer, std::move(message));
}

void Links::take_request(Link& link, wire::Message message) {
  if (!link.held.empty()) return hold(link, std::move(message));
  if (!wire::is_garbled(message)) return hand_on(link, std::move(message));
  link.held_bytes = held_size(message);
  link.held.push_back(std::move(message));
  ask_again(link);
}

void Links::hand_on(Link& link, wire::Message request) {
  if (!link.left) return on_message(link.peer, std::move(request));
  SP_PROBE(serve_request_over_link_that_was_left);
  // Start ids have no order, so a late message of a dead process can displace the living one. That
  // one must learn of it: it then dials again, and speaks over the new link.
  const wire::Identity& from = link.peer.identity;
  if (spoken_[from.service].start_id != from.start_id)
    drop(link.peer.link, Error(Code::transient, "another process of the service has spoken since"));
}

void Links::hold(Link& link, wire::Message message) {
  link.held_bytes += held_size(message);
  link.held.push_back(std::move(message));
  if (link.held_bytes > held_bytes_max)
    drop(link.peer.link, Error(Code::transient, "garbled blocks are not sent again"));
}

void Links::ask_again(Link& link) {
  SP_PROBE(serve_request_garbled);
  note_garbled(link.peer.link);
  if (++link.tries > wire::garbled_tries_max)
    return drop(link.peer.link, Error(Code::transient, "blocks are garbled on their way"));
  link.connection->send(wire::ask_to_send_again(link.held.front()));
}

void Links::take_again(Link& link, wire::Message message) {
  if (link.held.empty() || link.held.front().request != message.request) return;
  // Without data: the sender's own copy is wrong, and the request goes on to be refused.
  bool as_it_is = !message.data;
  if (message.data.size() == link.held.front().data.size())
    link.held.front().data = std::move(message.data);
  const uint64_t id = link.peer.link;
  while (links_.contains(id) && !link.held.empty()) {  // a handler may close it
    if (!std::exchange(as_it_is, false) && wire::is_garbled(link.held.front()))
      return ask_again(link);
    wire::Message request = std::move(link.held.front());
    link.held.pop_front();
    link.held_bytes -= held_size(request);
    link.tries = 0;
    hand_on(link, std::move(request));
  }
}

void Links::note_garbled(uint64_t link) {
  if (const auto found = links_.find(link); found != links_.end())
    found->second->connection->distrust();
  count_garbled(link);
}

void Links::count_garbled(uint64_t link) {
  ++garbled_;
  const auto found = links_.find(link);
  if (found == links_.end() || host_.clock.now() < garbled_said_next_) return;
  garbled_said_next_ = host_.clock.now() + garbled_said_each;
  host_.log.warning("bytes have changed on their way here: check the network",
                    {{"from", wire::service_text(found->second->peer.identity.service)},
                     {"messages_so_far", garbled_}});
}

uint64_t& Links::Spoken::count_of(uint64_t start) {
  for (auto& [known, count] : counts)
    if (known == start) return count;
  if (counts.size() == starts_remembered) counts.pop_front();
  return counts.emplace_back(start, 0).second;
}

// What was sent over two links may arrive in any order; the higher count is the newer one.
void Links::speaks_over(Link& link, uint64_t count) {
  const wire::Identity& from = link.peer.identity;
  Spoken& spoken = spoken_[from.service];
  uint64_t& highest = spoken.count_of(from.start_id);
  if (count <= highest && !SP_PLANTED_BUG(serve_hears_late_requests)) {
    link.left = true;
    return;
  }
  const auto before = links_.find(spoken.link);
  if (before != links_.end() && !SP_PLANTED_BUG(serve_hears_late_requests))
    before->second->left = true;
  highest = count;
  spoken.start_id = from.start_id;
  spoken.link = link.peer.link;
  link.left = false;
}

void Links::speak_over(uint64_t link) {
  const auto found = links_.find(link);
  if (found == links_.end()) return;
  wire::Connection& connection = *found->second->connection;
  wire::Message message;
  message.type = wire::MessageType::speaks_here;
  message.request = ++spoken_count_;
  connection.send(std::move(message));
}

uint8_t Links::protocol(uint64_t link) const {
  const auto found = links_.find(link);
  return found == links_.end() ? wire::protocol_newest : found->second->connection->protocol();
}

size_t Links::queued_bytes(uint64_t link) const {
  const auto found = links_.find(link);
  return found == links_.end() ? 0 : found->second->connection->queued_bytes();
}

io::Instant Links::heard(uint64_t link) const {
  const auto found = links_.find(link);
  return found == links_.end() ? io::Instant{INT64_MIN / 2} : found->second->heard;
}

// The links of the same service that are on the same lane, or belong to another process.
std::vector<uint64_t> Links::replaced_by(const wire::Identity& identity) const {
  std::vector<uint64_t> replaced;
  for (auto at = by_service_.lower_bound({identity.service, 0});
       at != by_service_.end() && at->first.first == identity.service; ++at) {
    const wire::Identity& other = links_.at(at->second)->peer.identity;
    if (other.lane == identity.lane ||
        (other.start_id != identity.start_id && !SP_PLANTED_BUG(serve_keeps_old_lanes)))
      replaced.push_back(at->second);
  }
  return replaced;
}

bool Links::would_displace_named(const wire::Identity& identity,
                                 const std::vector<uint64_t>& replaced) const {
  return std::ranges::any_of(replaced, [&](uint64_t link) {
    const wire::Identity& other = links_.at(link)->peer.identity;
    return other.start_id != identity.start_id && is_named_by_map(other);
  });
}

void Links::became_ready(uint64_t id, const wire::Identity& identity) {
  const auto found = links_.find(id);
  if (found == links_.end()) return;
  Link& link = *found->second;
  link.peer.identity = identity;
  if (link.accepted) {
    const std::vector<uint64_t> replaced = replaced_by(identity);
    // One that was opened earlier and is ready only now was given up meanwhile.
    if (std::any_of(replaced.begin(), replaced.end(), [id](uint64_t other) { return other > id; }))
      return drop(id, Error(Code::closed, "the service has opened another connection since"));
    if (would_displace_named(identity, replaced))
      return drop(id, Error(Code::closed, "the map names another process of the service"));
    for (const uint64_t other : replaced) {
      if (!SP_PLANTED_BUG(serve_applies_retries_again))
        drop(other, Error(Code::closed, "the service has opened another connection"));
    }
    by_service_[{identity.service, identity.lane}] = id;
  }
  on_ready(Peer(link.peer));
}

void Links::drop(uint64_t id, const Error& why) {
  const auto found = links_.find(id);
  if (found == links_.end()) return;
  const auto link = std::move(found->second);
  links_.erase(found);
  const auto place = by_service_.find({link->peer.identity.service, link->peer.identity.lane});
  if (place != by_service_.end() && place->second == id) by_service_.erase(place);
  on_closed(id, why);
}

void Links::close(uint64_t link) { drop(link, Error(Code::closed, "the connection was given up")); }

void Links::send(uint64_t link, wire::Message message) {
  const auto found = links_.find(link);
  if (found != links_.end()) found->second->connection->send(std::move(message));
}

Buffer Links::reply_buffer(uint64_t link, size_t size_bytes) {
  const auto found = reads_into_pools_ ? links_.find(link) : links_.end();
  return found == links_.end() ? Buffer::allocate(size_bytes)
                               : found->second->connection->reply_buffer(size_bytes);
}

uint64_t Links::from(ServiceId service, uint64_t start_id) const {
  const auto place = by_service_.find({service, 0});
  if (place == by_service_.end()) return 0;
  const Link& link = *links_.at(place->second);
  return link.peer.identity.start_id == start_id ? place->second : 0;
}

}  // namespace sp::serve
