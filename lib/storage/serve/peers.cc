#include "storage/serve/peers.h"

#include <algorithm>

#include "cluster/wire/garbled.h"
#include "cluster/wire/networks.h"
#include "platform/base/limits.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

namespace {

// So long the server with the higher id leaves the dialling to the other one.
constexpr auto patience = std::chrono::milliseconds(10);
constexpr size_t queued_bytes_max = 64u << 20;

}  // namespace

Peers::Peers(io::Host& host, Links& links, ServiceId self)
    : host_(host), links_(links), self_(self) {}
Peers::~Peers() = default;

Peers::Peer& Peers::peer(ServiceId service) {
  auto& peer = peers_[service];
  if (!peer) {
    peer = std::make_unique<Peer>(host_.reactor);
    peer->service = service;
    if (const auto known = listeners_.find(service); known != listeners_.end()) {
      peer->address = known->second.address;
      peer->start_id = known->second.start_id;
    }
  }
  return *peer;
}

Peers::Peer* Peers::on(uint64_t link) {
  for (auto& [service, peer] : peers_) {
    if (peer->link == link) return peer.get();
  }
  return nullptr;
}

void Peers::set_address(ServiceId service, const std::string& address, uint64_t start_id) {
  listeners_[service] = {address, start_id};
  const auto found = peers_.find(service);
  if (found == peers_.end()) return;
  Peer& p = *found->second;
  if (p.address == address && p.start_id == start_id) return;
  p.address = address;
  p.start_id = start_id;
  p.backoff = {};
  if (p.link != 0 || p.attempt)
    lost(p, Error(Code::closed, "the service has been restarted"));
  else if (p.redial.armed())
    approach(p);
}

void Peers::keep_only(const std::function<bool(ServiceId)>& known) {
  for (const auto& [service, listener] : listeners_)
    if (!known(service)) set_address(service, "", 0);
}

bool Peers::ready(ServiceId service) const {
  const auto found = peers_.find(service);
  return found != peers_.end() && found->second->ready;
}

uint8_t Peers::protocol(ServiceId service) const {
  return links_.protocol(peers_.at(service)->link);
}

void Peers::want(ServiceId service) {
  Peer& p = peer(service);
  if (p.link != 0 || p.attempt || p.redial.armed()) return;
  const bool at_once = self_ < service || links_.from(service, p.start_id) != 0;
  p.redial.arm(at_once ? io::Duration(0) : io::Duration(patience), [this, &p] { approach(p); });
}

void Peers::approach(Peer& p) {
  p.redial.cancel();
  if (const uint64_t link = links_.from(p.service, p.start_id); link != 0) return use(p, link);
  const auto address = io::Address::parse(p.address);
  if (!address.ok()) {
    p.redial.arm(limits::reconnect_backoff_min,
                 [this, &p] { lost(p, Error(Code::unreachable, "no address is known")); });
    return;
  }
  p.attempt = links_.networks().dial(
      p.service, *address, limits::connect_timeout,
      [this, &p](Result<std::unique_ptr<io::Socket>> socket) { connected(p, std::move(socket)); });
}

void Peers::connected(Peer& p, Result<std::unique_ptr<io::Socket>> socket) {
  p.attempt.reset();
  if (!socket.ok()) return lost(p, socket.error());
  p.link = links_.add(std::move(socket).value());
}

void Peers::link_ready(const Links::Peer& peer) {
  if (Peer* const dialled = on(peer.link)) return check_dialled(*dialled, peer.identity);
  const auto found = peers_.find(peer.identity.service);
  if (found == peers_.end() || found->second->ready) return;
  Peer& p = *found->second;
  const bool dialling = p.attempt || p.link != 0;
  if (!dialling && !p.redial.armed()) return;  // nobody has asked for it
  if (dialling && self_ < p.service) return;
  if (links_.from(p.service, p.start_id) != peer.link) return;
  SP_PROBE(serve_peer_dials_first);
  p.redial.cancel();
  p.attempt.reset();
  links_.close(std::exchange(p.link, 0));
  use(p, peer.link);
}

void Peers::check_dialled(Peer& p, const wire::Identity& identity) {
  if (identity.service != p.service) {
    return lost(p, Error(Code::not_authorised, "another service answers at " + p.address));
  }
  // A newer start than the map's may hold other disks under the same ids; an older one is gone from
  // the cluster. Dialled again when the map moves on.
  if (identity.start_id != p.start_id && !SP_PLANTED_BUG(serve_believes_disk_by_id)) {
    SP_PROBE(serve_peer_of_another_start);
    return lost(p, Error(Code::stale, "another start of the service answers at " + p.address));
  }
  use(p, p.link);
}

void Peers::use(Peer& p, uint64_t link) {
  p.link = link;
  p.ready = true;
  p.failing = false;
  p.backoff = {};
  p.heard = host_.clock.recent();
  p.map_index_told = 0;
  links_.speak_over(link);
  auto waiting = std::move(p.waiting);
  p.waiting.clear();
  for (auto& request : waiting) transmit(p, std::move(request));
  if (on_ready) on_ready(p.service);
}

void Peers::link_closed(uint64_t link, const Error& why) {
  if (Peer* const peer = on(link)) lost(*peer, why);
}

void Peers::lost(Peer& p, const Error& why) {
  const uint64_t link = std::exchange(p.link, 0);
  p.attempt.reset();
  p.ready = false;
  p.failing = true;
  std::vector<Reply> ended;
  for (auto& slot : p.slots) {
    if (slot.used) ended.push_back(std::move(slot.reply));
  }
  p.slots.clear();
  p.free_slots.clear();
  for (auto& request : p.waiting) {
    if (request.reply) ended.push_back(std::move(request.reply));
  }
  p.waiting.clear();
  p.backoff = std::clamp<io::Duration>(p.backoff * 2, limits::reconnect_backoff_min,
                                       limits::reconnect_backoff_max);
  // A share of chance, so that servers cut off together do not come back in step.
  const auto most = static_cast<uint64_t>(p.backoff.count() / 2 + 1);
  const uint64_t share = SP_PLANTED_BUG(serve_dials_by_address)
                             ? reinterpret_cast<uintptr_t>(new char) % most  // never given back
                             : host_.random.below(most);
  const io::Duration pause =
      p.backoff / 2 + io::Duration(share) + (self_ < p.service ? io::Duration(0) : patience);
  p.redial.arm(pause, [this, &p] { approach(p); });
  if (link != 0) links_.close(link);
  for (auto& reply : ended) reply.call_once(Error(why.code(), why.message()));
}

void Peers::request(ServiceId to, wire::MessageType type, std::vector<std::byte> body, Buffer data,
                    Reply reply) {
  submit(to, {type, std::move(body), std::move(data), std::move(reply), {}});
}

void Peers::request_by_version(ServiceId to, wire::MessageType type, Body body, Buffer data,
                               Reply reply) {
  submit(to, {type, {}, std::move(data), std::move(reply), std::move(body)});
}

void Peers::submit(ServiceId to, Waiting request) {
  Peer& p = peer(to);
  if (p.ready) return transmit(p, std::move(request));
  if (p.waiting.size() >= limits::send_queue_messages_max) {
    auto box = std::make_unique<Reply>(std::move(request.reply));
    host_.reactor.post([box = std::move(box)] {
      box->call_once(Error(Code::unreachable, "too many requests wait for the connection"));
    });
    return;
  }
  p.waiting.push_back(std::move(request));
  want(to);
}

void Peers::transmit(Peer& p, Waiting request) {
  if (const uint64_t index = map_index ? map_index() : 0;
      std::exchange(p.map_index_told, index) != index)
    links_.send(p.link, {wire::MessageType::map_index, index, {}, {}});
  wire::Message message;
  message.type = request.type;
  message.body = request.late ? request.late(links_.protocol(p.link)) : std::move(request.body);
  message.data = std::move(request.data);
  if (request.reply) {
    if (p.free_slots.empty()) {
      p.free_slots.push_back(static_cast<uint32_t>(p.slots.size()));
      p.slots.emplace_back();
    }
    const uint32_t index = p.free_slots.back();
    p.free_slots.pop_back();
    Slot& slot = p.slots[index];
    slot.used = true;
    slot.reply = std::move(request.reply);
    slot.since = host_.clock.recent();
    slot.data = message.data;
    slot.type = message.type;
    slot.tries = 0;
    if (wire::fetches_data(message.type)) slot.body = message.body;
    message.request = uint64_t{++slot.round} << 32 | index;
  }
  links_.send(p.link, std::move(message));
}

void Peers::send(ServiceId to, wire::MessageType type, std::vector<std::byte> body) {
  Peer& p = peer(to);
  if (p.ready) transmit(p, {type, std::move(body), {}, {}, {}});
}

void Peers::received(const Links::Peer& from, wire::Message message) {
  const auto found = peers_.find(from.identity.service);
  if (found == peers_.end() || found->second->link != from.link) return;
  Peer& p = *found->second;
  // A server gives that reply even while its drive hangs.
  if (message.type != wire::MessageType::drive_state_reply) p.heard = host_.clock.recent();
  const auto index = static_cast<uint32_t>(message.request);
  const auto round = static_cast<uint32_t>(message.request >> 32);
  const bool open = index < p.slots.size() && p.slots[index].used && p.slots[index].round == round;
  if (message.type == wire::MessageType::send_again)
    return send_again(p, open ? &p.slots[index] : nullptr, message);
  if (!open) return;
  Slot& slot = p.slots[index];
  const bool garbled = wire::fetches_data(slot.type) && wire::is_garbled(message);
  if (garbled) {
    SP_PROBE(serve_reply_garbled);
    links_.note_garbled(p.link);
    if (++slot.tries <= wire::garbled_tries_max)
      return links_.send(p.link, {slot.type, message.request, slot.body, {}});
  }
  slot.used = false;
  slot.data = {};
  Reply reply = std::move(slot.reply);
  p.free_slots.push_back(index);
  if (garbled) return reply.call_once(Error(Code::transient, "blocks are garbled on their way"));
  reply.call_once(std::move(message));
}

// The peer holds all later requests. Without the one that was given up they would be out of order.
void Peers::send_again(Peer& p, const Slot* slot, const wire::Message& asked) {
  if (slot == nullptr || !slot->data)
    return lost(p, Error(Code::transient, "blocks were garbled on their way"));
  links_.send(p.link, wire::send_again(asked, slot->data));
}

void Peers::note_progress(ServiceId service) {
  if (ready(service)) peer(service).heard = host_.clock.recent();
}

size_t Peers::open_requests() const {
  size_t open = 0;
  for (const auto& [service, peer] : peers_)
    open += peer->waiting.size() + peer->slots.size() - peer->free_slots.size();
  return open;
}

std::vector<ServiceId> Peers::unreachable() const {
  std::vector<ServiceId> out;
  for (const auto& [service, peer] : peers_) {
    if (peer->failing && !peer->ready && !peer->address.empty()) out.push_back(service);
  }
  return out;
}

void Peers::tick() {
  const io::Instant now = host_.clock.now();
  for (auto& [service, peer] : peers_) {
    if (!peer->ready || now - peer->heard < limits::copy_timeout) continue;
    std::vector<uint32_t> overdue;
    for (uint32_t i = 0; i < peer->slots.size(); ++i) {
      const Slot& slot = peer->slots[i];
      if (slot.used && now - slot.since >= limits::copy_timeout) overdue.push_back(i);
    }
    if (overdue.empty()) continue;
    const Error why(Code::timed_out, "no answer");
    // One that still asks things of us is there, if one of its disks is not.
    // One to which much is still on its way takes too little: all of that would be sent again
    // behind itself.
    if (now - links_.heard(peer->link) < limits::copy_timeout &&
        links_.queued_bytes(peer->link) < queued_bytes_max)
      give_up(*peer, overdue, why);
    else
      lost(*peer, why);
  }
}

// Of answers that come all the same nobody takes notice.
void Peers::give_up(Peer& p, const std::vector<uint32_t>& slots, const Error& why) {
  SP_PROBE(serve_gives_up_requests_only);
  std::vector<Reply> ended;
  for (const uint32_t index : slots) {
    p.slots[index].used = false;
    p.slots[index].data = {};
    ended.push_back(std::move(p.slots[index].reply));
    p.free_slots.push_back(index);
  }
  for (auto& reply : ended) reply.call_once(Error(why.code(), why.message()));
}

}  // namespace sp::serve
