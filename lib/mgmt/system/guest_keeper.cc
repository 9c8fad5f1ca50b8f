#include "mgmt/system/guest_keeper.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/node_addresses.h"
#include "cluster/map/node_roles.h"
#include "cluster/map/system_rules.h"
#include "cluster/wire/trust_list.h"
#include "mgmt/system/peers.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr auto guest_tick = std::chrono::seconds(1);
// A key that the home has revoked is valid here for so long.
constexpr auto guest_keys_every = std::chrono::seconds(2);
constexpr auto no_guests_every = std::chrono::seconds(60);
constexpr auto idle_guest_kept = std::chrono::minutes(10);
constexpr uint64_t ticks_per_look_at_arrivals = 60;
constexpr size_t contact_nodes_max = 5;
constexpr size_t forwards_asked_max = 1024;

using GuestNumbers = std::map<ClientId, NodeId>;

// The beacons at which a guest begins, with their keys. Voters come first.
void put_guest_contact(Json& json, const map::Map& map) {
  wire::TrustList trust = wire::TrustList::of(map);
  const auto keys = std::exchange(trust.nodes, {});
  trust.version = 0;
  std::vector<std::string> beacons;
  for (const bool voting : {true, false}) {
    for (const auto& [id, node] : map.nodes) {
      const auto address = io::Address::parse(node.address);
      if (node.voting != voting || trust.nodes.size() == contact_nodes_max || !address.ok() ||
          !keys.contains(id) || map::is_confined(map::roles_of(map, id)))
        continue;
      trust.nodes[id] = keys.at(id);
      for (const std::string& ip : map::ips_of(node)) {
        if (!ip.empty()) beacons.push_back(io::Address{ip, address->port}.text());
      }
    }
  }
  json.put("beacons", fmt::format("{}", fmt::join(beacons, " "))).put("trust", trust.text());
}

bool has_visits(const map::Map& map, const map::SetVisits& wanted) {
  size_t count = 0;
  for (const auto& [key, row] : map.visits) {
    if (row.owner != wanted.owner) continue;
    const auto number = wanted.numbers.find(row.client);
    if (number == wanted.numbers.end() || number->second != row.number ||
        row.beacons != wanted.beacons || row.trust != wanted.trust)
      return false;
    ++count;
  }
  return count == wanted.numbers.size();
}

// The number of a removed host reads like that of a process on a node, which never ran.
bool is_removed(const map::Map& map, ClientId client) {
  return map::number_of(map, {map.cluster.id, client}) == 0 ||
         (map::is_host(client) && !map.client_hosts.contains(client) &&
          !map.services.contains(map.service_of(client)));
}

std::string keys_of_guests(const map::Map& map, const GuestNumbers& numbers) {
  Json json;
  json.begin_array();
  for (const auto& [client, number] : numbers) {
    json.begin_object().put_number("client", client);
    json.put_boolean("removed", is_removed(map, client));
    const auto row = map.node_keys.find(map.service_of(client).node);
    if (row != map.node_keys.end())
      json.put("key", row->second.key).put("next", row->second.next_key);
    json.end_object();
  }
  return json.end_array().take();
}

// When its process was started, which is the same in each member. 0 if the client is down.
int64_t start_of_client(const map::Map& map, ClientId client) {
  const auto row = map.services.find(map.service_of(client));
  return row != map.services.end() && row->second.up ? row->second.started_ms : 0;
}

// Whether the client has yet to find this volume here, or at an owner after this one. `started_ms`
// is that of its process at the source. After a rebuild of the source, that process may use the
// volume there, while its predecessor has reported the device here.
bool is_awaited(Core& core, const map::Forward& asked, const map::SystemClient& client,
                int64_t started_ms) {
  const map::Map& map = core.member.map();
  const ClientId number = map::number_of(map, client);
  const map::Volume* const row =
      find_any_row(map, core.names, "~" + global_id(asked.born_in, asked.born_as));
  if (row != nullptr && row->transit != 0 && !map::has_departed(map, *row)) return true;
  const map::Attachment* const attached =
      row != nullptr ? map.attachment(row->id, number) : nullptr;
  if (attached != nullptr &&
      (attached->state != map::AttachmentState::ready ||
       (started_ms != 0 && !SP_PLANTED_BUG(forward_dropped_for_former_process) &&
        started_ms != start_of_client(map, number))))
    return true;
  return std::ranges::any_of(map.forwards, [&](const auto& entry) {
    const map::Forward& next = entry.second;
    return next.client == number && next.born_in == asked.born_in &&
           next.born_as == asked.born_as && next.moves > asked.moves;
  });
}

using AskedForwards = std::vector<std::pair<map::Forward, map::SystemClient>>;

}  // namespace

void answer_guests(const PeerStep& step) {
  const auto numbers = unpacked<GuestNumbers>(step.json["numbers"]);
  if (!numbers) return step.done(malformed_step());
  const map::SetVisits wanted{step.from, step.json["beacons"].text_or_empty(),
                              step.json["trust"].text_or_empty(), *numbers};
  const auto reply = [step, numbers](uint64_t) { step.done(keys_of_guests(step.map(), *numbers)); };
  has_visits(step.map(), wanted) ? reply(0) : step.propose(wanted, reply);
}

void answer_forwards(const PeerStep& step) {
  const auto asked = unpacked<AskedForwards>(step.json["forwards"]);
  const auto starts = unpacked<std::vector<int64_t>>(step.json["starts"]);
  if (!asked || !starts || starts->size() != asked->size()) return step.done(malformed_step());
  Json json;
  json.begin_array();
  auto started_ms = starts->begin();
  for (const auto& [row, client] : *asked)
    json.boolean(is_awaited(*step.core, row, client, *started_ms++));
  step.done(json.end_array().take());
}

void answer_departure(const PeerStep& step) {
  const auto id = unpacked<map::MoveId>(step.json["move"]);
  if (!id) return step.done(malformed_step());
  step.done(fmt::format(R"({{"known":{}}})", step.map().departures.contains(*id)));
}

GuestKeeper::GuestKeeper(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor), soon_(core_->host.reactor) {
  if (core_->options.access.links) timer_.arm(guest_tick, [this] { tick(); });
}

void GuestKeeper::follow(const std::vector<map::Change>& changes) {
  if (core_->options.access.links && !soon_.armed() &&
      std::ranges::count(changes, map::Table::client_host, &map::Change::table) != 0)
    soon_.arm(io::Duration::zero(), [this] { tell_homes(); });
}

void GuestKeeper::tick() {
  timer_.arm(guest_tick, [this] { tick(); });
  if (!core_->active() || map().system_members.empty()) return idle_since_.clear();
  tell_homes();
  ask_about_forwards();
  ask_about_doubts();
  remove_idle_guests();
}

// What fails is proposed again, because its reason stays.
void GuestKeeper::propose(const map::Command& command) {
  if (core_->active()) core_->member.command(command, [](const Result<uint64_t>&) {});
}

void GuestKeeper::tell_homes() {
  if (!core_->active()) return;
  std::map<ClusterId, GuestNumbers> guests;
  for (const auto& [number, row] : map().client_hosts) {
    if (row.home != 0) guests[row.home][row.home_client] = number;
  }
  const io::Instant now = core_->host.clock.now();
  for (const auto* const peer : map::peers_of(map().system_members, map().cluster.id)) {
    if (peer->state != map::MemberState::active) continue;
    const GuestNumbers& numbers = guests[peer->id];
    std::string list = packed(numbers);
    Home& home = homes_.try_emplace(peer->id, Home{"", now}).first->second;
    if (home.is_asked || (now < home.ask_at && list == home.told)) continue;
    const bool is_periodic = list == home.told;
    Json json;
    json.begin_object().put("numbers", list);
    if (!numbers.empty()) put_guest_contact(json, map());
    home = {std::move(list), now + (numbers.empty() ? no_guests_every : guest_keys_every), true};
    ask_peer(*core_, peer->id, "guests", json.end_object().take(),
             lifetime_.guard(
                 [this, id = peer->id](const Result<Value>& answer) { take_keys(id, answer); }),
             is_periodic);
  }
}

void GuestKeeper::take_keys(ClusterId home, const Result<Value>& answer) {
  homes_[home].is_asked = false;
  if (!answer.ok()) {
    homes_[home].ask_at = core_->host.clock.now() + guest_tick;
    return;
  }
  map::SetGuestKeys changed{.home = home};
  for (const Value& row : answer->elements()) {
    const map::SetGuestKeys::Guest guest{static_cast<ClientId>(row["client"].integer_or_zero()),
                                         row["key"].text_or_empty(), row["next"].text_or_empty(),
                                         row["removed"].boolean_or_false()};
    const auto known = map().node_keys.find(map::number_of(map(), {home, guest.client}));
    if (known != map().node_keys.end() && (guest.is_removed || known->second.key != guest.key ||
                                           known->second.next_key != guest.next_key))
      changed.guests.push_back(guest);
  }
  if (!changed.guests.empty()) propose(changed);
  tell_homes();
}

void GuestKeeper::ask_about_forwards() {
  std::map<ClusterId, AskedForwards> by_owner;
  for (const auto& [key, row] : map().forwards) {
    // Before the arrival, the destination knows nothing of the attachment.
    if (map::is_in_transit(map(), row.volume) || asked_about_forwards_.contains(row.to)) continue;
    AskedForwards& asked = by_owner[row.to];
    if (asked.size() < forwards_asked_max)
      asked.emplace_back(row, map::system_client(map(), row.client));
  }
  for (auto& [owner, asked] : by_owner) {
    asked_about_forwards_.insert(owner);
    std::vector<int64_t> starts;
    for (const auto& [row, client] : asked) starts.push_back(start_of_client(map(), row.client));
    const std::string json =
        fmt::format(R"({{"forwards":"{}","starts":"{}"}})", packed(asked), packed(starts));
    const auto answered = [this, to = owner, rows = std::move(asked)](const Result<Value>& answer) {
      asked_about_forwards_.erase(to);
      if (!answer.ok() || answer->elements().size() != rows.size()) return;
      map::DropForwards over;
      for (size_t i = 0; i < rows.size(); ++i) {
        if (!answer->elements()[i].boolean_or_false())
          over.keys.emplace_back(rows[i].first.volume, rows[i].first.client);
      }
      if (over.keys.empty()) return;
      core_->host.log.debug(
          "hosts have followed a move",
          {{"step", 10}, {"to", member_name(map(), to)}, {"attachments", over.keys.size()}});
      propose(over);
    };
    ask_peer(*core_, owner, "forwards", json, lifetime_.guard(answered));
  }
}

// A source that knows the move goes on with it. Otherwise the state of one of the two was rebuilt,
// and the copy may be all that is left.
void GuestKeeper::ask_about_doubts() {
  const bool asks_about_all = ++ticks_ % ticks_per_look_at_arrivals == 0;
  for (const auto& [id, row] : map().arrivals) {
    if (row.phase != map::ArrivalPhase::expected || !(row.is_in_doubt || asks_about_all) ||
        !asked_about_doubts_.insert(id).second)
      continue;
    const map::EndArrival end{id, row.from, true};
    ask_peer(*core_, row.from, "departure", fmt::format(R"({{"move":"{}"}})", packed(id)),
             lifetime_.guard([this, end](const Result<Value>& answer) {
               asked_about_doubts_.erase(end.id);
               if (answer.ok() ? !(*answer)["known"].boolean_or_false()
                               : SP_PLANTED_BUG(arrival_dropped_in_silence))
                 propose(end);
             }));
  }
}

void GuestKeeper::remove_idle_guests() {
  std::set<ClusterId> sources;
  for (const auto& [id, row] : map().arrivals) {
    if (row.phase == map::ArrivalPhase::expected) sources.insert(row.from);
  }
  // The guests of a move come from any member, and wait for it with nothing attached.
  if (!sources.empty()) return idle_since_.clear();
  std::set<ClientId> used;
  for (const auto& [key, row] : map().attachments) used.insert(row.client);
  for (const auto& [key, row] : map().forwards) used.insert(row.client);
  const io::Instant now = core_->host.clock.now();
  std::map<NodeId, io::Instant> idle;
  for (const auto& [number, row] : map().client_hosts) {
    if (row.home == 0 || used.contains(number)) continue;
    const auto known = idle_since_.find(number);
    const io::Instant since = known == idle_since_.end() ? now : known->second;
    if (now - since < idle_guest_kept)
      idle[number] = since;
    else
      propose(map::RemoveHost{number, false});
  }
  idle_since_ = std::move(idle);
}

}  // namespace sp::api
