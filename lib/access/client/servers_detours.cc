// Servers that cannot be reached directly are spoken to through others.
#include <algorithm>

#include "access/client/servers.h"
#include "cluster/wire/handshake.h"
#include "cluster/wire/networks.h"
#include "platform/base/limits.h"
#include "platform/base/probe.h"

namespace sp::client {

namespace {
constexpr size_t others_dialled_max = 3;
// A server that has ended refuses connections, until the map says so a moment later.
constexpr uint32_t refusals_patience = 4;
}  // namespace

void Servers::direct_failed(Link& link, const Error& why) {
  if (why.code() != Code::timed_out && ++link.refusals < refusals_patience) return;
  const io::Instant now = host_.clock.now();
  if (now > link.direct_since && now - link.direct_since > limits::direct_pause_max)
    link.direct_pause = {};  // it had worked for long
  link.direct_since = {INT64_MAX};
  link.direct_pause = std::clamp<io::Duration>(2 * link.direct_pause, limits::direct_pause_min,
                                               limits::direct_pause_max);
  link.direct_next = now + link.direct_pause;
}

// One that is spoken to directly. On another node if there is any, and another one each time.
Servers::Link* Servers::choose_other(const Link& link) {
  Link* best = nullptr;
  uint64_t least = 0;
  for (const auto& [id, other] : links_) {
    if (id == link.service || !other->ready || other->by) continue;
    const uint64_t rank =
        (id.node == link.service.node ? uint64_t{1} << 63 : 0) + other->carries_last;
    if (best != nullptr && rank >= least) continue;
    best = other.get();
    least = rank;
  }
  return best;
}

bool Servers::go_round(Link& link) {
  Link* const other = choose_other(link);
  if (other == nullptr) return false;
  SP_PROBE(client_goes_by_another_server);
  const uint64_t number = ++detour_last_;
  link.by = other->service;
  link.detour_number = other->carries_last = number;
  const auto say = [this, by = other->service](wire::Message message) {
    const Link& carrier = *links_.at(by);
    if (carrier.ready) carrier.connection->send(std::move(message));
  };
  link.detour = std::make_shared<wire::Detour>(host_, number, io::Address{link.address, 0}, say);
  wire::Message open;
  open.type = wire::MessageType::detour_open;
  open.request = number;
  open.body = encode(wire::DetourOpen{link.service});
  other->connection->send(std::move(open));
  host_.log.warning("a server cannot be reached directly",
                    {{"server", wire::service_text(link.service)},
                     {"address", link.address},
                     {"goes_by", wire::service_text(other->service)}});
  start(link, link.detour->socket());
  return true;
}

void Servers::take_detour_message(const Link& from, const wire::Message& message) {
  for (const auto& [id, link] : links_) {
    if (link->by != from.service || link->detour_number != message.request) continue;
    const auto keep = link->detour;
    return keep->take(message);
  }
}

// The connection of this link ends: its own detour, and those that go through it.
void Servers::leave_detour(Link& link) {
  for (const auto& [id, other] : links_) {
    if (other->by == link.service && other->detour)
      other->detour->end(Error(Code::closed, "the server on the way is gone"));
  }
  link.by.reset();
  link.detour.reset();
}

void Servers::try_directly(Link& link) {
  const auto address = io::Address::parse(link.address);
  if (!address.ok()) return;
  link.attempt =
      networks_->dial(link.service, *address, limits::connect_timeout,
                      [this, &link](Result<std::unique_ptr<io::Socket>> socket) {
                        link.attempt.reset();
                        if (!socket.ok()) return direct_failed(link, socket.error());
                        // What is under way is asked again over the new connection.
                        SP_PROBE(client_goes_directly_again);
                        lost(link, Error(Code::closed, "the server can be reached directly again"));
                        link.redial.cancel();
                        start(link, std::move(socket).value());
                      });
}

void Servers::look_for_others(const map::Map& map) {
  const io::Instant now = host_.clock.now();
  const auto stuck = std::find_if(links_.begin(), links_.end(), [&](const auto& entry) {
    return !entry.second->ready && now < entry.second->direct_next;
  });
  if (stuck == links_.end() || choose_other(*stuck->second) != nullptr) return;
  size_t dialled = 0;
  for (auto row = map.services.lower_bound(ServiceId{ServiceKind::server, 0, 0});
       row != map.services.end() && row->first.kind == ServiceKind::server; ++row) {
    const map::Service& server = row->second;
    if (!server.up || server.address.empty() || row->first.node == stuck->first.node) continue;
    Link& link = link_to(server);
    if (link.connection || link.attempt || link.redial.armed() || now < link.direct_next) continue;
    dial_directly(link, limits::connect_timeout);
    if (++dialled == others_dialled_max) return;
  }
}

std::vector<ServiceId> Servers::unreachable() const {
  std::vector<ServiceId> out;
  for (const auto& [id, link] : links_) {
    if (link->by || (!link->ready && host_.clock.now() < link->direct_next)) out.push_back(id);
  }
  return out;
}

}  // namespace sp::client
