// One process at a time is a service. A second one under its number is of a host that was copied
// with its sp.toml, or somebody gave the number by hand: while the first one lives it gets no map,
// no lease and so no volumes. The first one lives when it answers a ping that was sent after the
// second one came; one that has ended, or stands still, makes room for its successor.
#include <algorithm>

#include "cluster/wire/handshake.h"
#include "consensus/beacon/sessions.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

using wire::Message;
using wire::MessageType;

namespace {

constexpr auto life_patience = std::chrono::seconds(1);
constexpr size_t held_commands_max = 64;

}  // namespace

// The state knows it as the one that is, or was last.
bool Sessions::is_agreed(const wire::Identity& process) const {
  if (!knows_state_) return false;
  const auto row = map_->services.find(process.service);
  return row != map_->services.end() && row->second.start_id == process.start_id;
}

// False: it may register.
bool Sessions::hold_back(LinkId id, Session& session, const wire::Register& registration) {
  const ServiceId service = session.identity.service;
  const LinkId first = link_of(service);
  const bool other = first != 0 && first != id &&
                     sessions_.at(first).identity.start_id != session.identity.start_id;
  if (!other || SP_PLANTED_BUG(session_newest_process_counts)) {
    session.held.reset();
    return false;
  }
  // A process of this host comes before one of another, which was copied; else whom the state
  // knows: it was here before the other one, and this beacon has started anew, or its connection
  // broke.
  const bool elsewhere = links_.is_from_elsewhere(id);
  const bool by_host = service.instance == 1 && elsewhere != links_.is_from_elsewhere(first);
  if (by_host ? !elsewhere : is_agreed(session.identity)) {
    SP_PROBE(session_of_agreed_process_comes_first);
    Session& later = sessions_.at(first);
    later.held = Held{std::move(*later.registration), {}, false};
    later.registration.reset();
    later.map_index = 0;
    session.held.reset();
    refuse_double(first, later, id);
    return false;
  }
  if (session.held)
    session.held->registration = registration;
  else
    session.held = Held{registration, {}, false};
  look_at_doubles();
  return true;
}

void Sessions::hold_command(LinkId id, Session& session, const Message& message) {
  auto& commands = session.held->commands;
  if (!session.held->refused && commands.size() < held_commands_max) {
    commands.push_back({message.type, message.request, message.body, {}});
    return;
  }
  wire::CommandReply reply;
  reply.code = Code::not_authorised;
  reply.text = "another process is " + wire::service_text(session.identity.service) + " already";
  send(id, session, {MessageType::command_reply, message.request, encode(reply), {}});
}

void Sessions::lives(LinkId id, Session& session, uint64_t ping) {
  if (ping == 0 || ping != session.asked_life) return;
  session.asked_life = 0;
  for (auto& [other, later] : sessions_) {
    if (later.held && !later.held->refused && later.identity.service == session.identity.service)
      refuse_double(other, later, id);
  }
}

void Sessions::refuse_double(LinkId id, Session& session, LinkId first) {
  SP_PROBE(session_of_double_refused);
  session.held->refused = true;
  const std::string who = wire::service_text(session.identity.service);
  refuse(id, session,
         who + " runs at " + links_.peer(first).text() +
             " already, and this process is another one, at " + links_.peer(id).text() +
             ": it gets no volumes while the first one answers. Was this host copied from that "
             "one? Then give it a node number of its own in sp.toml, and format its disks again "
             "(sp-disk-init); else stop one of the two");
  for (const Message& message : std::exchange(session.held->commands, {}))
    hold_command(id, session, message);
}

void Sessions::look_at_doubles() {
  const io::Instant now = host_.clock.now();
  std::vector<LinkId> silent, agreed;
  for (auto& [id, session] : sessions_) {
    // Not heard since either: this beacon may have stood still itself.
    if (session.asked_life != 0 && session.life_due <= now &&
        now - session.heard >= io::Duration(life_patience))
      silent.push_back(id);
    if (!session.held || session.held->refused || !knows_state_) continue;
    if (is_agreed(session.identity)) agreed.push_back(id);
    const LinkId first = link_of(session.identity.service);
    if (first == 0 || sessions_.at(first).asked_life != 0) continue;
    Session& asked = sessions_.at(first);
    asked.asked_life = ++last_ping_;
    asked.life_due = now + io::Duration(life_patience);
    send(first, asked, {MessageType::ping, asked.asked_life, {}, {}});
  }
  for (const LinkId id : silent) {
    host_.log.warning("a service does not answer, and another process takes its place",
                      {{"service", wire::service_text(sessions_.at(id).identity.service)}});
    SP_PROBE(session_of_successor_replaces);
    links_.close(id);
    end(id, false);
  }
  for (const LinkId id : agreed) release(id);
  take_held();
}

// It registers now as if it had come just now.
void Sessions::release(LinkId id) {
  const auto it = sessions_.find(id);
  if (it == sessions_.end() || !it->second.held) return;
  Held held = std::move(*it->second.held);
  it->second.held.reset();
  if (hold_back(id, it->second, held.registration)) return;
  take_in(id, it->second, std::move(held.registration));
  for (const Message& message : held.commands) command(id, it->second, message);
}

// First come, first served; but not a process of another host that was refused: it is a copy, and
// the service here is only being started anew.
void Sessions::take_held() {
  for (;;) {
    const auto next = std::find_if(sessions_.begin(), sessions_.end(), [this](const auto& one) {
      const auto& [id, session] = one;
      return session.held && !(session.held->refused && links_.is_from_elsewhere(id)) &&
             link_of(session.identity.service) == 0;
    });
    if (next == sessions_.end()) return;
    release(next->first);
  }
}

// After a start of this beacon the process that the state knows here comes back soon. One of
// another host that has its number must not be there before it.
bool Sessions::may_be_copy(LinkId id, const Session& session) const {
  if (!links_.is_from_elsewhere(id)) return false;
  if (!knows_state_) return true;
  if (host_.clock.now() - started_ >= limits::node_silent_after) return false;
  return map_->services.contains(session.identity.service) && !is_agreed(session.identity);
}

std::vector<wire::Double> Sessions::doubles() const {
  std::vector<wire::Double> doubles;
  for (const auto& [id, session] : sessions_) {
    const LinkId first = link_of(session.identity.service);
    if (!session.held || !session.held->refused || first == 0) continue;
    doubles.push_back(
        {session.identity.service, links_.peer(first).text(), links_.peer(id).text()});
    if (doubles.size() >= wire::report_doubles_max / 2) break;
  }
  return doubles;
}

}  // namespace sp::beacon
