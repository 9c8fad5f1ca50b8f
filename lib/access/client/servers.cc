#include "access/client/servers.h"

#include <algorithm>

#include "access/client/volume.h"
#include "cluster/wire/data_messages.h"
#include "cluster/wire/direct_messages.h"
#include "cluster/wire/garbled.h"
#include "cluster/wire/handshake.h"
#include "cluster/wire/networks.h"
#include "platform/base/limits.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "platform/io/beat.h"

namespace sp::client {

namespace {
constexpr io::Duration tick_interval = limits::server_quiet_after;
}  // namespace

std::shared_ptr<Servers> make_servers(io::Host& host, const wire::ClusterKey& key,
                                      const wire::Identity& self, const Tuning& tuning) {
  return std::make_shared<Servers>(host, key, self, tuning);
}

Servers::Servers(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self,
                 const Tuning& tuning)
    : host_(host),
      self_(self),
      tuning_(tuning),
      networks_(std::make_unique<wire::Networks>(host, key, self)),
      tick_timer_(host.reactor) {}
// Connections that go through others end before those.
Servers::~Servers() {
  for (auto& [id, link] : links_) {
    if (link->by) link->connection.reset();
  }
}

Servers::Link& Servers::link_to(const map::Service& server) {
  auto& place = links_[server.id];
  if (!place) {
    place = std::make_unique<Link>(host_.reactor);
    place->service = server.id;
  }
  Link& link = *place;
  if (link.address == server.address && link.start_id == server.start_id) return link;
  link.address = server.address;
  link.start_id = server.start_id;
  link.backoff = link.direct_pause = link.local_pause = {};
  link.direct_next = link.local_next = {INT64_MIN / 2};
  if (link.connection || link.attempt) lost(link, Error(Code::closed, "the server was restarted"));
  link.redial.cancel();
  return link;
}

void Servers::request(const map::Service& server, VolumeId volume, wire::Message message,
                      Reply reply) {
  Link& link = link_to(server);
  if (!tick_timer_.armed()) tick_timer_.arm(tick_interval, [this] { tick(); });
  Waiting request{std::move(message), std::move(reply)};
  if (link.waiting.empty() && has_room(link)) return send(link, std::move(request));
  if (link.ready) SP_PROBE(client_window_full);
  link.waiting.push(volume, std::move(request));
  if (!link.connection && !link.attempt && !link.redial.armed()) dial(link);
}

bool Servers::takes_direct_write(const map::Service& server) {
  // Beyond these, the servers work in batches anyway, and the host's network would carry each
  // block three times for no gain.
  constexpr size_t requests_max = 64;
  constexpr size_t queued_bytes_max = 512u << 10;
  Link& link = link_to(server);
  if (!link.connection && !link.attempt && !link.redial.armed()) dial(link);
  if (!has_room(link) || link.by || !link.waiting.empty()) return false;
  if (link.is_shared) return true;  // it uses no network, and carries the local reads
  // A mix of direct and ordinary writes is slower than either kind alone, so this holds for a tick.
  link.is_loaded |= link.slots.size() - link.free_slots.size() >= requests_max ||
                    link.connection->queued_bytes() >= queued_bytes_max;
  return !link.is_loaded;
}

std::optional<uint32_t> Servers::load_of(const map::Service& server) {
  if (!server.up) return std::nullopt;
  Link& link = link_to(server);
  if (!link.connection && !link.attempt && !link.redial.armed()) dial(link);
  if (!has_room(link) || link.by || !link.waiting.empty()) return std::nullopt;
  return static_cast<uint32_t>(link.slots.size() - link.free_slots.size());
}

const std::shared_ptr<ReadChoice>& Servers::read_choice(DiskId disk, bool are_primaries_far) {
  auto& choice = read_choices_[{disk, are_primaries_far}];
  if (!choice) choice = std::make_shared<ReadChoice>(are_primaries_far);
  return choice;
}

void Servers::dial(Link& link) {
  if (is_local_due(link)) return dial_locally(link);
  if (host_.clock.now() < link.direct_next && go_round(link)) return;
  dial_directly(link, choose_other(link) != nullptr ? io::Duration(limits::detour_after)
                                                    : io::Duration(limits::connect_timeout));
}

void Servers::dial_directly(Link& link, io::Duration timeout) {
  const auto address = io::Address::parse(link.address);
  if (!address.ok()) {
    link.redial.arm(limits::reconnect_backoff_min, [this, &link] {
      lost(link, Error(Code::unreachable, "the server has no address"));
    });
    return;
  }
  link.attempt = networks_->dial(link.service, *address, timeout,
                                 [this, &link](Result<std::unique_ptr<io::Socket>> socket) {
                                   link.attempt.reset();
                                   if (socket.ok()) return start(link, std::move(socket).value());
                                   direct_failed(link, socket.error());
                                   lost(link, socket.error());
                                 });
}

void Servers::start(Link& link, std::unique_ptr<io::Socket> socket) {
  wire::Connection::Events events;
  events.ready = [this, &link](const wire::Identity& peer) {
    if (peer.service != link.service)
      return lost(link, Error(Code::not_authorised, "another service answers at " + link.address));
    link.ready = true;
    link.heard = host_.clock.recent();
    link.backoff = {};
    if (!link.by) link.direct_since = link.direct_next = link.heard, link.refusals = 0;
    report_fallbacks();
    pump(link);
  };
  events.message = [this, &link](wire::Message message) { received(link, std::move(message)); };
  events.closed = [this, &link](const Error& why) {
    if (!link.by && why.code() == Code::timed_out) direct_failed(link, why);  // of the handshake
    if (link.is_shared && (!link.ready || why.code() != Code::closed)) local_failed(link, why);
    lost(link, why);
  };
  events.garbled = [this] { meters_.count_garbled(); };
  // A detour gets no paths of its own: the connection that carries it has them.
  link.connection = link.by ? networks_->start_single(std::move(socket), std::move(events))
                            : networks_->start(std::move(socket), false, std::move(events));
}

bool Servers::has_room(const Link& link) const {
  return link.ready && link.slots.size() - link.free_slots.size() < tuning_.window;
}

void Servers::pump(Link& link) {
  while (!link.waiting.empty() && has_room(link)) send(link, link.waiting.pop());
  pump_bulk(link);
}

void Servers::send(Link& link, Waiting request) {
  if (wire::protocol_of(request.message.type) > link.connection->protocol()) {
    link.bulk[static_cast<size_t>(request.charge.kind)].window.forget(request.charge.bytes);
    return refuse(link, std::move(request));
  }
  if (link.free_slots.empty()) {
    link.free_slots.push_back(static_cast<uint32_t>(link.slots.size()));
    link.slots.emplace_back();
  }
  const uint32_t index = link.free_slots.back();
  link.free_slots.pop_back();
  Slot& slot = link.slots[index];
  slot.used = true;
  slot.charge = request.charge;
  slot.since = host_.clock.recent();
  slot.reply = std::move(request.reply);
  request.message.request = uint64_t{++slot.round} << 32 | index;
  link.connection->send(std::move(request.message));
}

// It is nothing that its server knows.
void Servers::refuse(Link& link, Waiting request) {
  auto reply = std::make_unique<Reply>(std::move(request.reply));
  host_.reactor.post([reply = std::move(reply), server = link.service] {
    reply->call_once(Error(Code::refused, "the " + wire::service_text(server) +
                                              " is of a version that cannot say this: upgrade it"));
  });
}

void Servers::received(Link& link, wire::Message message) {
  link.heard = host_.clock.recent();
  if (wire::is_of_detour(message.type)) return take_detour_message(link, message);
  if (message.type == wire::MessageType::small_requests) return note_small_requests_at(link);
  const auto index = static_cast<uint32_t>(message.request);
  const auto round = static_cast<uint32_t>(message.request >> 32);
  if (index >= link.slots.size() || !link.slots[index].used || link.slots[index].round != round)
    return;
  Slot& slot = link.slots[index];
  slot.used = false;
  if (slot.charge.bytes != 0) end_charge(link, slot);
  if (link.heard - slot.since >= limits::request_timeout / 2) link.answered_late = link.heard;
  Reply reply = std::move(slot.reply);
  link.free_slots.push_back(index);
  reply_protocol_ = link.connection->protocol();
  pump(link);
  replying_ = &link;
  reply.call_once(std::move(message));
}

void Servers::note_garbled_reply() {
  meters_.count_garbled();
  if (replying_ != nullptr && replying_->ready) replying_->connection->distrust();
}

void Servers::lost(Link& link, const Error& why) {
  if (wire::is_bad_frame(why)) meters_.count_garbled();
  leave_detour(link);
  link.connection.reset();
  link.attempt.reset();
  link.ready = link.is_shared = false;
  report_fallbacks();
  std::vector<Reply> ended;
  for (Slot& slot : link.slots) {
    if (slot.used) ended.push_back(std::move(slot.reply));
  }
  link.slots.clear();
  link.free_slots.clear();
  while (!link.waiting.empty()) ended.push_back(link.waiting.pop().reply);
  for (BulkQueue& queue : link.bulk) {
    while (!queue.waiting.empty()) ended.push_back(queue.waiting.pop().reply);
    queue.window = {};
  }
  link.backoff = std::clamp<io::Duration>(link.backoff * 2, limits::reconnect_backoff_min,
                                          limits::reconnect_backoff_max);
  // Dialled again when somebody asks, but not before the pause is over.
  const io::Duration pause =
      link.backoff / 2 +
      io::Duration(host_.random.below(static_cast<uint64_t>(link.backoff.count() / 2 + 1)));
  link.redial.arm(pause, [this, &link] {
    if (!link.waiting.empty()) dial(link);
  });
  auto box = std::make_shared<std::vector<Reply>>(std::move(ended));
  auto error = std::make_shared<Error>(why);
  host_.reactor.post([box, error] {
    for (Reply& reply : *box) reply.call_once(Error(*error));
  });
}

size_t Servers::open_requests() const {
  size_t open = 0;
  for (const auto& [id, link] : links_) {
    open += link->waiting.size() + link->slots.size() - link->free_slots.size();
    for (const BulkQueue& queue : link->bulk) open += queue.waiting.size();
  }
  return open;
}

void Servers::follow_addresses(const map::Map& map) { networks_->follow(map); }

void Servers::map_changed(const map::Map& map) {
  follow_addresses(map);
  for (auto& [id, link] : links_) {
    if (!link->connection && !link->attempt) continue;
    const auto row = map.services.find(id);
    if (row == map.services.end() || !row->second.up || row->second.start_id != link->start_id)
      lost(*link, Error(Code::closed, "the server is down"));
  }
}

void Servers::tick() {
  // The timeouts of open requests are whole numbers of ticks.
  tick_timer_.arm(open_requests() > 0 ? tick_interval : io::until_beat(host_.clock, tick_interval),
                  [this] { tick(); });
  const io::Instant now = host_.clock.now();
  for (auto& entry : links_) {
    Link* const link = entry.second.get();
    const bool overdue = std::any_of(link->slots.begin(), link->slots.end(), [&](const Slot& slot) {
      return slot.used &&
             (is_overdue(*link, slot, now) || SP_BUGGIFY(client_gives_up_early, host_));
    });
    link->is_loaded = false;
    watch_bulk(*link);
    const bool silent = is_silent(*link);
    if (overdue || silent) {
      const Error why(Code::timed_out, "the server does not answer");
      if (silent && link->is_shared) local_failed(*link, why);
      if (silent && !link->by) direct_failed(*link, why);
      lost(*link, why);
    }
    if (link->by && now >= link->direct_next && !link->attempt) try_directly(*link);
    if (link->ready && is_local_due(*link)) dial_locally(*link);
  }
}

// A server that answers other old requests works through a queue. Asking again would only add to
// that queue, until no request is answered in time any more.
bool Servers::is_overdue(const Link& link, const Slot& slot, io::Instant now) {
  constexpr io::Duration queued_max = 10 * limits::request_timeout;
  const bool counts_queue = !SP_PLANTED_BUG(client_repeats_queued_requests);
  const io::Instant since = counts_queue ? std::max(slot.since, link.answered_late) : slot.since;
  return now - since >= limits::request_timeout || now - slot.since >= queued_max;
}

// It owes answers, or hands on those of another server, and has not said a word for long, even when
// it was asked whether it is there.
bool Servers::is_silent(Link& link) {
  if (!link.ready) return false;
  const auto goes_by_it = [&link](const auto& other) { return other.second->by == link.service; };
  const bool carries = link.carries_last != 0 && std::ranges::any_of(links_, goes_by_it);
  if (link.slots.size() == link.free_slots.size() && !carries) return false;
  const io::Instant now = host_.clock.now();
  if (link.pinged >= link.heard) return now - link.pinged >= limits::server_silent_after;
  if (now - link.heard < limits::server_quiet_after) return false;
  link.pinged = now;
  link.connection->send({wire::MessageType::ping, 0, {}, {}});
  return false;
}

}  // namespace sp::client
