#include "consensus/beacon/sessions.h"

#include <algorithm>
#include <tuple>

#include "cluster/map/disk_rules.h"
#include "cluster/map/host_secrets.h"
#include "cluster/map/target_rules.h"
#include "cluster/wire/copy_note.h"
#include "cluster/wire/handshake.h"
#include "consensus/beacon/leader.h"
#include "consensus/beacon/lease_pace.h"
#include "consensus/beacon/map_pieces.h"
#include "consensus/beacon/old_state.h"
#include "platform/base/client_id.h"
#include "platform/base/probe.h"
#include "platform/io/beat.h"

namespace sp::beacon {

using wire::Message;
using wire::MessageType;

namespace {

using namespace std::chrono_literals;

constexpr auto propose_again_after = 300ms;
constexpr auto service_ping_interval = 500ms;
constexpr auto tick_late = 250ms;  // a beacon looks at its sessions every 50 ms or so
constexpr size_t asked_kept = 1024;
constexpr size_t reports_bytes_max = 800u << 10;
constexpr size_t services_asked_max = 64;
constexpr uint32_t commands_per_session_max = 1024;

// Rights for this client only, and nothing taken away from others but by force of its own
// attachment.
bool attaches_itself(ServiceId service, const map::Command& command) {
  const auto* const reassign = command.get_if<map::Reassign>();
  if (reassign == nullptr) return false;
  const auto itself = [service](ClientId client) { return service_of_client(client) == service; };
  return std::all_of(
      reassign->volumes.begin(), reassign->volumes.end(), [&](const map::Reassignment& change) {
        return !change.detach_all &&
               std::all_of(change.read_write.begin(), change.read_write.end(), itself) &&
               std::all_of(change.read_only.begin(), change.read_only.end(), itself) &&
               std::all_of(change.detach.begin(), change.detach.end(), itself);
      });
}

// Without shrink_ok a smaller size is refused.
bool grows_or_tags(const map::Command& command) {
  const auto* const update = command.get_if<map::UpdateVolume>();
  return update != nullptr && !update->rename && !update->shrink_ok && !update->limits &&
         !update->temporary;
}

// A client changes no volume but one that it writes to.
bool may_change(const map::Map& map, ServiceId service, const map::Command& command) {
  if (service.kind != ServiceKind::client) return true;
  if (const auto* const move = command.get_if<map::MoveExport>())
    return service_of_client(owner_of(map, move->volume)) == service;
  const auto* const update = command.get_if<map::UpdateVolume>();
  if (update == nullptr) return true;
  const map::Attachment* const row =
      map.attachment(update->volume, client_of(service.node, service.instance));
  return row != nullptr && row->rights == map::Rights::read_write;
}

// A process on a node, with an instance whose client number a host has.
bool has_number_of_host(const map::Map* map, ServiceId service) {
  return map != nullptr && service.kind == ServiceKind::client &&
         map->client_hosts.contains(client_of(service.node, service.instance));
}
constexpr const char* number_of_host =
    "a host has the client number of this process; end another client of this node first, see "
    "LIMITS in sp-host(8)";

// The service that a command of a target service is of, or none.
std::optional<ServiceId> target_of(const map::Command& command) {
  if (const auto* const set = command.get_if<map::SetReservation>())
    return service_of_client(set->client);
  if (const auto* const home = command.get_if<map::ReturnHome>())
    return service_of_client(home->client);
  if (const auto* const reach = command.get_if<map::NoteReach>())
    return service_of_client(reach->client);
  return std::nullopt;
}

// Which tables a service gets beside those that all get, as bits.
constexpr size_t view_buckets = 1, view_secrets = 2;

// Of the clients only those that let hosts in need their secrets.
size_t view_of(const wire::Register& registration) {
  const auto protocol = protocol_of(registration.service);
  const bool with_secrets = registration.service.id.kind != ServiceKind::client ||
                            protocol == map::Protocol::nvmf || protocol == map::Protocol::iscsi;
  return (registration.with_buckets ? view_buckets : 0) | (with_secrets ? view_secrets : 0);
}

std::vector<std::byte> changes_in_view(std::span<const map::Change> changes, size_t view) {
  Writer out;
  for (const map::Change& change : changes) {
    if (map::goes_with_buckets(change.table) && (view & view_buckets) == 0) continue;
    if (change.table == map::Table::host_secret && (view & view_secrets) == 0) continue;
    map::encode(out, change);
  }
  return std::move(out).take();
}

}  // namespace

bool may_propose(ServiceId service, const map::Command& command) {
  const auto* const out = command.get_if<map::TakeDiskOut>();
  const bool own_disk = out != nullptr && out->start_id != 0;
  const bool membership =
      command.is<map::InitCluster, map::PutNode, map::NodeUp, map::NodeDown, map::ServiceUp,
                 map::ServiceDown, map::CloseCut, map::SpliceLayers, map::NoteTime, map::BeginEra,
                 map::EnrolKey, map::FinishRotation, map::EndInvitation, map::HostUp, map::HostDown,
                 map::NoteOutage>();
  const bool server =
      command
          .is<map::DiskFailed, map::DiskReturned, map::SetActivated, map::SetPromote, map::SetEvict,
              map::TakeDiskOut, map::NoteOutdated, map::ColumnFilled, map::ReportDiskEncryption>();
  const bool client = command.is<map::AttachmentReady, map::AttachmentGone, map::AttachmentKept>();
  switch (service.kind) {
    case ServiceKind::beacon: return true;
    case ServiceKind::server: return server || own_disk;
    case ServiceKind::client:
      // A target service hands on what it cannot serve.
      return client || attaches_itself(service, command) || grows_or_tags(command) ||
             target_of(command) == service || command.is<map::MoveExport>();
    case ServiceKind::mgmt:
      return !membership && !target_of(command) && (!server || command.is<map::TakeDiskOut>());
  }
  return false;
}

Sessions::Sessions(io::Host& host, Links& links, NodeId self, Events events)
    : host_(host),
      links_(links),
      self_(self),
      events_(std::move(events)),
      ask_timer_(host.reactor),
      asked_at_(host.clock.now()),
      started_(host.clock.now()),
      ticked_(started_) {}

// connections

bool Sessions::ready(LinkId id, const wire::Identity& peer) {
  if (peer.service.node != self_ &&
      (peer.service.kind == ServiceKind::server || links_.is_confined(self_))) {
    host_.log.warning("service refused",
                      {{"service", wire::service_text(peer.service)},
                       {"why", "a service registers with the beacon of its own node"}});
    return false;
  }
  Session& session = sessions_[id];
  session.identity = peer;
  session.heard = session.said = host_.clock.now();
  return true;
}

void Sessions::closed(LinkId id, const Error& why) {
  const auto it = sessions_.find(id);
  if (it == sessions_.end()) return;
  const bool own_kernel = it->second.identity.service.node == self_ && why.code() == Code::closed;
  end(id, own_kernel);
}

// gone: the process has ended, or does not serve any more.
void Sessions::end(LinkId id, bool gone) {
  const auto node = sessions_.extract(id);
  const Session& session = node.mapped();
  if (!session.registration) return;
  const ServiceId service = session.identity.service;
  host_.log.info("service left", {{"service", wire::service_text(service)}, {"gone", gone}});
  const io::Instant now = host_.clock.now();
  departing_[service] = {session.identity.start_id, gone ? now : std::max(now, session.lease_end),
                         gone};
  reconcile();
  take_held();
}

void Sessions::send(LinkId id, Session& session, Message message) {
  session.said = host_.clock.now();
  links_.send(id, std::move(message));
}

LinkId Sessions::link_of(ServiceId service) const {
  for (const auto& [id, session] : sessions_) {
    if (session.registration && session.identity.service == service) return id;
  }
  return 0;
}

std::string Sessions::keyless() const {
  for (const auto& [id, session] : sessions_) {
    if (session.registration && !session.identity.has_node_key)
      return wire::service_text(session.identity.service);
  }
  return "";
}

void Sessions::tick() {
  const io::Instant now = host_.clock.now();
  // Who stands still hears nobody.
  const bool stood_still = now - std::exchange(ticked_, now) > tick_late;
  std::vector<LinkId> silent;
  for (auto& [id, session] : sessions_) {
    if (stood_still) session.heard = now;
    // A server lets its disk sets wait, a target service its hosts: they are given up as soon as a
    // silent node would be.
    const bool serves = session.identity.service.kind == ServiceKind::server ||
                        (session.registration && protocol_of(session.registration->service));
    if (now - session.heard > (serves ? io::Duration(limits::node_silent_after)
                                      : io::Duration(limits::beacon_silent_after)))
      silent.push_back(id);
    else if (now - session.said > service_ping_interval)
      send(id, session, {MessageType::ping, 0, {}, {}});
  }
  for (const LinkId id : silent) {
    host_.log.warning("a service does not answer",
                      {{"service", wire::service_text(sessions_.at(id).identity.service)}});
    links_.close(id);
    end(id, false);
  }
  look_at_doubles();
  if (now >= ask_anyway_at_) ask_soon(false);
  reconcile();
}

// what services say

void Sessions::message(LinkId id, const Message& message) {
  const auto it = sessions_.find(id);
  if (it == sessions_.end()) return;
  Session& session = it->second;
  session.heard = host_.clock.now();
  const auto malformed = [&] {
    host_.log.warning("malformed message",
                      {{"service", wire::service_text(session.identity.service)},
                       {"type", static_cast<int>(message.type)}});
    links_.close(id);
    end(id, false);
  };
  switch (message.type) {
    case MessageType::ping: return send(id, session, {MessageType::pong, message.request, {}, {}});
    case MessageType::pong: return lives(id, session, message.request);
    case MessageType::register_: return register_service(id, session, message);
    case MessageType::lease_request: {
      auto request = wire::decode<wire::LeaseRequest>(message.body, links_.protocol(id));
      if (!request) return malformed();
      if (session.identity.service.node != self_)
        return answer_onlooker(id, session, request->sent_ns);
      // Others wait for a change to be in force, or a cut to be settled.
      const bool tells = request->report.fenced_index > session.report.fenced_index ||
                         request->report.settled_index > session.report.settled_index;
      session.wants_lease = true;
      session.lease_sent_ns = request->sent_ns;
      session.lease_arrived = session.heard;
      session.report = std::move(request->report);
      return ask_soon(tells);
    }
    case MessageType::command:
      return session.held ? hold_command(id, session, message) : command(id, session, message);
    case MessageType::reports_query: return events_.query_reports(id, message.request);
    case MessageType::copy_note: {
      const auto note = wire::decode<wire::CopyNote>(message.body);
      return note ? take_note(session, *note) : malformed();
    }
    default: return;  // newer services may say more
  }
}

// Some service has not asked yet, and those that have asked can wait for it.
bool Sessions::awaits_requests(io::Instant now) const {
  bool is_one_missing = false;
  for (const auto& [id, session] : sessions_) {
    if (!session.registration) continue;
    if (session.wants_lease && !LeasePace::may_wait(now, session.lease_end)) return false;
    is_one_missing = is_one_missing || !session.wants_lease;
  }
  return is_one_missing;
}

void Sessions::ask_soon(bool tells) {
  const io::Instant now = host_.clock.now();
  io::Instant due = asked_at_ + limits::lease_round_interval;
  if (map_ != nullptr) {
    const LeasePace pace(map_->nodes.size());
    if (tells)
      due = asked_at_ + pace.news_interval();
    else if (sessions_.size() <= services_asked_max)  // else they take turns, which must be quick
      due = pace.plain_due(now, asked_at_, round_seen_);
    if (!tells && awaits_requests(now)) due = std::max(due, now + pace.node_gathers_for());
  }
  if (due <= now) return ask_leases();
  if (ask_timer_.armed() && ask_due_ <= due) return;
  ask_due_ = due;
  ask_timer_.arm(due - now, [this] { ask_leases(); });
}

void Sessions::note_round(const wire::NodeLeaseGrant& grant) {
  const io::Instant now = host_.clock.now(), sent{static_cast<int64_t>(grant.sent_ns)};
  if (map_ != nullptr && LeasePace(map_->nodes.size()).shows_round(now - sent)) round_seen_ = now;
}

void Sessions::refuse(LinkId id, Session& session, std::string why) {
  host_.log.warning("registration refused",
                    {{"service", wire::service_text(session.identity.service)}, {"why", why}});
  send(id, session,
       {MessageType::register_refused, 0, encode(wire::RegisterRefused{std::move(why)}), {}});
}

// A service that does not know what the cluster uses by now. It stays connected, without anything
// that it would need to serve, so that it has time to read why.
bool Sessions::refuse_older(LinkId id, Session& session, uint32_t level) {
  const uint32_t agreed = map_ == nullptr ? 0 : map_->cluster.feature_level;
  if (level >= agreed) return false;
  SP_PROBE(session_of_older_version_refused);
  refuse(id, session,
         "the cluster has feature level " + std::to_string(agreed) +
             " and this version of the service knows only levels up to " + std::to_string(level) +
             "; upgrade it");
  return true;
}

void Sessions::register_service(LinkId id, Session& session, const Message& message) {
  auto registration = wire::decode<wire::Register>(message.body, links_.protocol(id));
  const bool sound =
      registration && registration->service.id == session.identity.service &&
      registration->service.start_id == session.identity.start_id &&
      (registration->disks.empty() || session.identity.service.kind == ServiceKind::server);
  if (!sound) {
    host_.log.warning("registration refused",
                      {{"service", wire::service_text(session.identity.service)}});
    links_.close(id);
    return end(id, false);
  }
  if (refuse_older(id, session, registration->feature_level)) return;
  if (session.identity.service.node != self_) {
    if (!session.onlooker) session.onlooker = std::move(*registration);
    return;
  }
  if (has_number_of_host(map_, session.identity.service))
    return refuse(id, session, number_of_host);
  if (!hold_back(id, session, *registration)) take_in(id, session, std::move(*registration));
}

void Sessions::take_in(LinkId id, Session& session, wire::Register registration) {
  const ServiceId service = session.identity.service;
  const LinkId before = link_of(service);
  if (before != 0 && before != id) {
    // The same process over a new connection, or its successor, as the old one does not answer: its
    // lease is waited for then.
    const Session& old = sessions_.at(before);
    const bool same = old.identity.start_id == session.identity.start_id;
    if (same) SP_PROBE(session_of_same_process_replaced);
    if (!same) SP_PROBE(session_of_successor_replaces);
    links_.close(before);
    if (same) {
      session.lease_end = old.lease_end;
      sessions_.erase(before);
    } else {
      end(before, false);
    }
  }
  if (const auto departing = departing_.find(service);
      departing != departing_.end() && departing->second.start_id == session.identity.start_id) {
    if (proposing_.count(service) == 0)
      departing_.erase(departing);  // back before anybody was told
  }
  // What the state knows of a server may be of an earlier connection, with other disks.
  session.register_again = session.registration.has_value() || service.kind == ServiceKind::server;
  session.registration = std::move(registration);
  host_.log.info("service registered", {{"service", wire::service_text(service)},
                                        {"disks", session.registration->disks.size()}});
  if (session.map_index == 0 && map_ != nullptr && is_for_services(*map_)) send_map(id, session);
  reconcile();
}

void Sessions::command(LinkId id, Session& session, const Message& message) {
  const auto reply = [this, id, request = message.request](const Result<uint64_t>& result) {
    const auto it = sessions_.find(id);
    if (it == sessions_.end()) return;
    --it->second.commands;
    wire::CommandReply body;
    body.ok = result.ok();
    if (result.ok())
      body.index = *result;
    else
      body.code = result.error().code(), body.text = result.error().message();
    send(id, it->second, {MessageType::command_reply, request, encode(body), {}});
  };
  ++session.commands;
  auto body = wire::decode<wire::CommandRequest>(message.body);
  const auto decoded = body ? map::decode(body->command) : std::nullopt;
  if (!decoded)
    return reply(Error(
        Code::invalid,
        "the beacon does not know this command; upgrade the older one of beacon and service"));
  const auto forbid = [&](const std::string& why) {
    if (witness != nullptr && map_ != nullptr)
      witness->refused(*map_, *decoded, session.identity.service);
    reply(Error(Code::not_authorised, why));
  };
  if (session.identity.service.node != self_)
    return forbid("a service proposes commands to the beacon of its own node");
  if (!may_propose(session.identity.service, *decoded)) {
    return forbid("a " + std::string(wire::role_name(session.identity.service.kind)) +
                  " may not propose " + std::string(map::name(*decoded)));
  }
  if (session.commands > commands_per_session_max)
    return reply(Error(Code::transient, "too many commands of this service wait; ask again later"));
  if (map_ == nullptr) return reply(Error(Code::unreachable, "the beacon is starting; ask again"));
  if (has_number_of_host(map_, session.identity.service))
    return reply(Error(Code::refused, number_of_host));
  if (!may_change(*map_, session.identity.service, *decoded))
    return forbid("a client may change only volumes that it has attached read-write");
  if (decoded->author() != nullptr && session.identity.service.kind != ServiceKind::mgmt)
    return forbid("this service may not name the author of a command");
  if (auto authored =
          map::with_author(*decoded, *map_, session.identity.service, host_.clock.wall_ms()))
    body->command = std::move(*authored);
  events_.propose(std::move(body->command), false, reply);
}

// the map

void Sessions::send_pieces(LinkId id, Session& session, uint64_t from_index, uint64_t index,
                           Bytes bytes) {
  for (Message& piece : map_pieces(host_, from_index, index, bytes))
    send(id, session, std::move(piece));
  session.map_index = index;
}

VolumeId Sessions::named_by(const Session& session) {
  if (!session.view()->part) return 0;
  const std::string& name = session.view()->part->volume;
  if (!name.starts_with('~')) return events_.volume_named(name);
  const map::Volume* const row = map_->find_volume(name);
  return row == nullptr ? 0 : row->id;
}

void Sessions::send_map(LinkId id, Session& session) {
  const ServiceId service = session.identity.service;
  if (session.view()->part && service.kind == ServiceKind::client) {
    if (!session.part) session.part.emplace(client_of(service.node, service.instance));
    return send_pieces(id, session, 0, map_->index,
                       map::encode(session.part->begin(*map_, named_by(session)), false));
  }
  const size_t view = view_of(*session.view());
  const bool with_buckets = (view & view_buckets) != 0;
  std::vector<std::byte>& encoded = encoded_map_[view];
  if (encoded.empty())
    encoded = (view & view_secrets) != 0 ? map::encode(*map_, with_buckets)
                                         : map::encode_without_secrets(*map_, with_buckets);
  send_pieces(id, session, 0, map_->index, encoded);
}

// Those that cannot follow any more are gone for us.
void Sessions::drop_older() {
  std::vector<LinkId> older;
  for (auto& [id, session] : sessions_) {
    if (session.view() != nullptr && refuse_older(id, session, session.view()->feature_level))
      older.push_back(id);
  }
  for (const LinkId id : older) {
    links_.close(id);
    end(id, false);
  }
}

void Sessions::changed(const map::Map& map, uint64_t from_index,
                       const std::vector<map::Change>& changes, std::span<const MapStep> steps) {
  SP_ASSERT(!steps.empty() && steps.back().index == map.index);
  take_map(map);
  if (!is_for_services(map)) return;
  drop_older();
  std::map<std::pair<size_t, uint64_t>, std::vector<std::byte>> encoded;  // by view and step
  for (auto& [id, session] : sessions_) {
    if (!session.registration && (!session.onlooker || session.map_index == 0)) continue;
    if (session.map_index == 0) {
      send_map(id, session);
      continue;
    }
    if (session.map_index == map.index) continue;  // taken in just now
    SP_ASSERT_OP(session.map_index, ==, from_index);
    if (session.part) {
      send_pieces(id, session, from_index, map.index,
                  changes_in_view(session.part->follow(map, changes, named_by(session)), 0));
      continue;
    }
    const size_t view = view_of(*session.view());
    size_t sent = 0;
    for (const MapStep& step : steps) {
      const auto [bytes, is_new] = encoded.try_emplace({view, step.index});
      if (is_new)
        bytes->second =
            changes_in_view(std::span(changes).first(step.change_count).subspan(sent), view);
      send_pieces(id, session, session.map_index, step.index, bytes->second);
      sent = step.change_count;
    }
  }
}

void Sessions::take_map(const map::Map& map) {
  map_ = &map;
  for (auto& encoded : encoded_map_) encoded = std::vector<std::byte>();  // frees its memory
}

void Sessions::replaced(const map::Map& map) {
  if (map_ == nullptr) started_ = host_.clock.now();  // from now on services can connect
  take_map(map);
  if (!is_for_services(map)) return;
  drop_older();
  for (auto& [id, session] : sessions_) {
    if (session.registration || (session.onlooker && session.map_index != 0)) send_map(id, session);
  }
}

// up and down

void Sessions::propose(ServiceId service, const map::Command& command, bool gone) {
  proposing_[service] = io::Instant::never();
  events_.propose(map::encode(command), gone, [this, service](const Result<uint64_t>& result) {
    if (result.ok()) {
      proposing_.erase(service);
      note_refused_disks(service);
    } else {
      host_.log.warning(
          "the state did not take up or down",
          {{"service", wire::service_text(service)}, {"why", result.error().message()}});
      proposing_[service] = host_.clock.now() + propose_again_after;
      // Up it may be already, only without the disks that were to be told: nothing else shows that.
      if (const LinkId link = link_of(service); link != 0) {
        SP_PROBE(session_registers_again_after_refusal);
        sessions_.at(link).register_again = true;
      }
    }
  });
}

void Sessions::reconcile() {
  if (map_ == nullptr || !is_for_services(*map_) || reconciling_) return;
  reconciling_ = true;
  std::erase_if(proposing_,
                [now = host_.clock.now()](const auto& entry) { return entry.second <= now; });
  reconcile_down();
  for (auto& [id, session] : sessions_) reconcile_up(id, session);
  reconciling_ = false;
}

void Sessions::reconcile_down() {
  const io::Instant now = host_.clock.now();
  // Up in the state, yet not here: since before this beacon started. Its leases came through our
  // predecessor.
  for (const ServiceKind kind : {ServiceKind::server, ServiceKind::client, ServiceKind::mgmt}) {
    for (auto it = map_->services.lower_bound({kind, self_, 0});
         it != map_->services.end() && it->first.kind == kind && it->first.node == self_; ++it) {
      const auto& [id, service] = *it;
      if (!service.up || departing_.count(id) != 0) continue;
      const LinkId link = link_of(id);
      if (link != 0 && sessions_.at(link).identity.start_id == service.start_id) continue;
      departing_[id] = {service.start_id,
                        std::max(now, started_ + io::Duration(limits::node_silent_after)), false};
    }
  }
  for (auto it = departing_.begin(); it != departing_.end();) {
    const auto& [id, departing] = *it;
    const auto service = map_->services.find(id);
    const bool up = service != map_->services.end() && service->second.up &&
                    service->second.start_id == departing.start_id;
    const LinkId link = link_of(id);
    const bool back = link != 0 && sessions_.at(link).identity.start_id == departing.start_id;
    if (proposing_.count(id) != 0) {
      ++it;
    } else if (!up || (back && !departing.gone)) {
      it = departing_.erase(it);
    } else {
      if (departing.due <= now)
        propose(id, map::ServiceDown{id, departing.start_id}, departing.gone);
      ++it;
    }
  }
}

void Sessions::reconcile_up(LinkId link, Session& session) {
  if (!session.registration) return;
  const ServiceId id = session.identity.service;
  if (departing_.count(id) != 0 || proposing_.count(id) != 0 || may_be_copy(link, session)) return;
  if (SP_BUGGIFY(beacon_takes_service_up_late, host_)) return;  // the next look does
  const auto node = map_->nodes.find(id.node);
  if (node == map_->nodes.end() || !node->second.up) return;  // first the node
  const auto service = map_->services.find(id);
  const bool up = service != map_->services.end() && service->second.up &&
                  service->second.start_id == session.identity.start_id;
  if (up && !session.register_again && !may_double_come_in(session) && !lacks_disk(session)) return;
  session.register_again = false;
  session.doubles.clear();
  map::Service row = session.registration->service;
  row.up = true;
  propose(id, map::ServiceUp{std::move(row), session.registration->disks}, false);
}

// The state takes a service up without a disk whose id belongs to another one.
void Sessions::note_refused_disks(ServiceId service) {
  const LinkId link = link_of(service);
  if (link == 0) return;
  Session& session = sessions_.at(link);
  if (!session.registration || session.register_again) return;  // it was another registration
  for (const map::Disk& disk : session.registration->disks) {
    const auto row = map_->disks.find(disk.id);
    if (row != map_->disks.end() && row->second.uuid == disk.uuid && row->second.server == service)
      continue;
    if (row != map_->disks.end() && !map::may_stand_for(*map_, service, disk))
      session.doubles.insert(disk.id);
    host_.log.error(
        "a disk is not taken in: its id belongs to another one",
        {{"service", wire::service_text(service)}, {"disk", disk.id}, {"device", disk.device}});
  }
}

bool Sessions::may_double_come_in(const Session& session) const {
  const auto& disks = session.registration->disks;
  return std::any_of(disks.begin(), disks.end(), [&](const map::Disk& disk) {
    return session.doubles.contains(disk.id) &&
           map::may_stand_for(*map_, session.identity.service, disk);
  });
}

// The state has a disk down that is here: another server was entered with it, late, when that
// process was gone already.
bool Sessions::lacks_disk(const Session& session) const {
  const auto& disks = session.registration->disks;
  return std::any_of(disks.begin(), disks.end(), [this](const map::Disk& disk) {
    const auto row = map_->disks.find(disk.id);
    return row != map_->disks.end() && row->second.uuid == disk.uuid && !row->second.up &&
           row->second.failure.empty();
  });
}

// leases

uint32_t Sessions::feature_level(uint32_t newest) const {
  uint32_t level = newest;
  for (const auto& [id, session] : sessions_) {
    if (session.registration) level = std::min(level, session.registration->feature_level);
  }
  return level;
}

// As many as one request takes: first those that others need, then who has waited longest.
std::vector<LinkId> Sessions::asked_for() const {
  std::vector<LinkId> ids;
  for (const auto& [id, session] : sessions_)
    if (session.registration) ids.push_back(id);
  if (ids.size() <= services_asked_max) return ids;
  SP_PROBE(session_leases_in_turns);
  const auto rank = [this](LinkId id) {
    const Session& session = sessions_.at(id);
    const bool client = session.identity.service.kind == ServiceKind::client &&
                        !protocol_of(session.registration->service);
    return std::tuple(client, client ? session.asked_at : io::Instant{}, id);
  };
  std::sort(ids.begin(), ids.end(), [&](LinkId a, LinkId b) { return rank(a) < rank(b); });
  ids.resize(services_asked_max);
  return ids;
}

void Sessions::ask_leases() {
  ask_timer_.cancel();
  asked_at_ = host_.clock.now();
  ask_anyway_at_ = asked_at_ + (sessions_.empty() ? io::until_beat(host_.clock, io::beat_interval)
                                                  : io::beat_interval);
  Asked& asked = asked_.emplace_back();
  if (asked_.size() > asked_kept) asked_.pop_front();
  asked.sent_ns = static_cast<uint64_t>(asked_at_.ns);
  wire::NodeLeaseRequest request;
  request.sent_ns = asked.sent_ns;
  size_t bytes = 0;
  for (const LinkId id : asked_for()) {
    Session& session = sessions_.at(id);
    session.asked_at = asked_at_;
    const ServiceId service = session.identity.service;
    // One whose end is being made known gets none until that is settled.
    const bool wants = std::exchange(session.wants_lease, false) && departing_.count(service) == 0;
    if (wants) asked.services[service] = {id, session.lease_sent_ns, session.lease_arrived};
    wire::NodeService& row = request.services.emplace_back(
        wire::NodeService{service, session.identity.start_id, wants, session.report});
    // As it is sent: a report by itself is encoded without its news.
    const auto size_of_row = [&row] {
      return encode(wire::NodeLeaseRequest{.services = {row}}, wire::protocol_newest).size();
    };
    size_t size = size_of_row();
    if (bytes + size > reports_bytes_max / 2 && !row.report.news.requests.oldest.empty()) {
      row.report.news.requests.oldest.clear();  // their count stays
      size = size_of_row();
    }
    bytes += size;
    if (bytes > reports_bytes_max)
      row.report = {.fenced_index = session.report.fenced_index,
                    .settled_index = session.report.settled_index,
                    .merged = session.report.merged};
  }
  events_.ask_leases(std::move(request));
}

void Sessions::granted(const wire::NodeLeaseGrant& grant) {
  confirmed_ = std::max(confirmed_, grant.confirmed_index);
  granted_at_ = host_.clock.now();
  granted_time_ = grant.time;
  knows_state_ = knows_state_ || (map_ != nullptr && map_->index >= grant.confirmed_index);
  const auto asked = std::find_if(asked_.begin(), asked_.end(),
                                  [&](const Asked& a) { return a.sent_ns == grant.sent_ns; });
  if (asked == asked_.end()) return;
  note_round(grant);
  const auto length = std::min<uint64_t>(
      grant.length_ns, static_cast<uint64_t>(io::Duration(limits::lease_length).count()));
  for (const auto& [service, one] : asked->services) {
    const auto session = sessions_.find(one.link);
    if (session == sessions_.end()) continue;
    const bool given =
        std::find(grant.granted.begin(), grant.granted.end(), service) != grant.granted.end();
    if (given)
      session->second.lease_end = std::max(session->second.lease_end, one.arrived + lease_bound());
    send(one.link, session->second,
         {MessageType::lease_grant,
          0,
          encode(wire::LeaseGrant{one.sent_ns, given ? length : 0, confirmed_, grant.time},
                 links_.protocol(one.link)),
          {}});
  }
  asked_.erase(asked_.begin(), asked + 1);
}

void Sessions::confirmed(uint64_t index) {
  if (index <= confirmed_) return;
  confirmed_ = index;
  for (auto& [id, session] : sessions_) {
    // Servers seldom wait for a confirmation, and are told with each lease.
    if (session.registration && session.identity.service.kind != ServiceKind::server)
      send(id, session, {MessageType::confirmed, 0, encode(wire::Confirmed{index}), {}});
  }
}

void Sessions::reports(LinkId id, uint64_t request, const wire::NodeReportsReply& reply) {
  const auto it = sessions_.find(id);
  if (it == sessions_.end()) return;
  send(id, it->second,
       {MessageType::reports_reply,
        request,
        encode(wire::ReportsReply{reply.ok, reply.code, reply.text, reply.last, reply.reports},
               links_.protocol(id)),
        {}});
}

}  // namespace sp::beacon
