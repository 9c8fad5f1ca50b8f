// The jobs that guests and moves between members need (map/guest.h).
//
// They tell each home which of its clients are guests here, and get their keys in return. They drop
// forwards whose clients have followed, and remove guests that have had nothing for ten minutes.
// They ask the source about arrivals that are in doubt. All of this follows from the map, so the
// next active service goes on with it.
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

namespace sp::mgmt {

namespace {

// A key that the home has revoked is valid here for so long.
constexpr auto guest_keys_every = std::chrono::seconds(2);
constexpr auto no_guests_every = std::chrono::seconds(60);
constexpr auto idle_guest_kept = std::chrono::minutes(10);
constexpr auto arrivals_checked_every = std::chrono::seconds(60);
constexpr size_t contact_nodes_max = 5;
constexpr size_t forwards_asked_max = 1024;

using GuestNumbers = std::map<ClientId, NodeId>;

struct GuestKeys : map::SetGuestKeys::Guest {
  void fields(Schema& v) {
    v("client", client);
    v("removed", is_removed);
    v("key", key, as::optional);
    v("next", next_key, as::optional);
  }
};

struct GuestsStep {
  static constexpr std::string_view step = "guests";
  using Answer = std::vector<GuestKeys>;
  Packed<GuestNumbers> numbers{};
  std::string beacons{}, trust{};
  void fields(Schema& v) {
    v("numbers", numbers);
    if (numbers.value.empty()) return;
    v("beacons", beacons);
    v("trust", trust);
  }
};

// The beacons at which a guest begins, with their keys. Voters come first.
void put_guest_contact(GuestsStep& question, const map::Map& map) {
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
  question.beacons = fmt::format("{}", fmt::join(beacons, " "));
  question.trust = trust.text();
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

Step::Reply answer_guests(Core& core, ClusterId from, GuestsStep question) {
  const map::SetVisits wanted{from, question.beacons, question.trust, question.numbers.value};
  if (!has_visits(core.map(), wanted)) SP_AWAIT_CHECK(core.propose(wanted));
  const map::Map& map = core.map();
  GuestsStep::Answer guests;
  for (const auto& [client, number] : wanted.numbers) {
    guests.push_back({{client, "", "", is_removed(map, client)}});
    const auto row = map.node_keys.find(map.service_of(client).node);
    if (row == map.node_keys.end()) continue;
    guests.back().key = row->second.key;
    guests.back().next_key = row->second.next_key;
  }
  co_return encode(std::move(guests));
}

GuestNumbers guests_from(const map::Map& map, ClusterId home) {
  GuestNumbers numbers;
  for (const auto& [number, row] : map.client_hosts)
    if (row.home == home) numbers[row.home_client] = number;
  return numbers;
}

Task<> record_guest_keys(Job& job, ClusterId home, const GuestsStep::Answer& guests) {
  const map::Map& map = job.map();
  map::SetGuestKeys changed{.home = home};
  for (const GuestKeys& guest : guests) {
    const auto known = map.node_keys.find(map::number_of(map, {home, guest.client}));
    if (known != map.node_keys.end() && (guest.is_removed || known->second.key != guest.key ||
                                         known->second.next_key != guest.next_key))
      changed.guests.push_back(guest);
  }
  if (changed.guests.empty() || !job.core().active()) return Nothing();
  return job.propose_or_report(changed);
}

Task<Status> tell_home(Job& job, ClusterId home) {
  Core& core = job.core();
  io::Wakeup hosts_changed(core.host.reactor);
  const io::AtExit following = core.follow([&](const std::vector<map::Change>& changes) {
    if (changes.empty() ||
        std::ranges::count(changes, map::Table::client_host, &map::Change::table) != 0)
      hosts_changed.signal();
  });
  std::optional<GuestNumbers> told;
  while (core.active()) {
    const GuestNumbers numbers = guests_from(core.map(), home);
    const io::Instant again_at =
        core.now() + (numbers.empty() ? no_guests_every : guest_keys_every);
    GuestsStep question{{numbers}};
    if (!numbers.empty()) put_guest_contact(question, core.map());
    SP_AWAIT(const auto keys, ask_peer(core, home, std::move(question), told == numbers));
    told = numbers;
    SP_AWAIT_DONE(record_guest_keys(job, home, keys));
    while (core.now() < again_at && guests_from(core.map(), home) == numbers)
      SP_AWAIT_DONE(hosts_changed.wait(again_at - core.now()));
  }
  co_return {};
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

struct ForwardsStep {
  static constexpr std::string_view step = "forwards";
  using Answer = Value;  // is_awaited() of each, for flags_in()
  Packed<std::vector<std::pair<map::Forward, map::SystemClient>>> forwards{};
  Packed<std::vector<int64_t>> starts{};
  void fields(Schema& v) {
    v("forwards", forwards);
    v("starts", starts);
    v.check(starts.value.size() == forwards.value.size(), "each forward needs a start");
  }
};

Step::Reply answer_forwards(Core& core, ClusterId, ForwardsStep question) {
  Json json;
  json.begin_array();
  auto started_ms = question.starts.value.begin();
  for (const auto& [row, client] : question.forwards.value)
    json.boolean(is_awaited(core, row, client, *started_ms++));
  return json.end_array().take();
}

std::vector<ClusterId> forward_targets(const map::Map& map) {
  std::vector<ClusterId> owners;
  for (const auto& [key, row] : map.forwards) owners.push_back(row.to);
  return owners;
}

Task<Status> drop_forwards(Job& job, ClusterId owner) {
  Core& core = job.core();
  ForwardsStep question;
  auto& asked = question.forwards.value;
  for (const auto& [key, row] : core.map().forwards) {
    // Before the arrival, the destination knows nothing of the attachment.
    if (row.to != owner || map::is_in_transit(core.map(), row.volume)) continue;
    asked.emplace_back(row, map::system_client(core.map(), row.client));
    question.starts.value.push_back(start_of_client(core.map(), row.client));
    if (asked.size() == forwards_asked_max) break;
  }
  if (asked.empty()) co_return {};
  SP_AWAIT(const Value answer, ask_peer(core, owner, question));
  SP_CO_TRY(const std::vector<bool> awaited, flags_in(answer, asked.size()));
  map::DropForwards over;
  for (size_t i = 0; i < asked.size(); ++i)
    if (!awaited[i]) over.keys.emplace_back(asked[i].first.volume, asked[i].first.client);
  if (over.keys.empty() || !core.active()) co_return {};
  core.host.log.debug(
      "hosts have followed a move",
      {{"step", 10}, {"to", member_name(core.map(), owner)}, {"attachments", over.keys.size()}});
  SP_AWAIT_CHECK(core.propose(over));
  co_return {};
}

struct DepartureStep {
  static constexpr std::string_view step = "departure";
  struct Answer {
    bool is_known = false;
    void fields(Schema& v) { v("known", is_known); }
  };
  Packed<map::MoveId> move{};
  void fields(Schema& v) { v("move", move); }
};

Step::Reply answer_departure(Core& core, ClusterId, DepartureStep question) {
  return encode(DepartureStep::Answer{core.map().departures.contains(question.move.value)});
}

std::vector<map::MoveId> expected_arrivals(const map::Map& map) {
  std::vector<map::MoveId> ids;
  for (const auto& [id, row] : map.arrivals)
    if (row.phase == map::ArrivalPhase::expected) ids.push_back(id);
  return ids;
}

// A source that knows the move goes on with it. Otherwise the state of one of the two was rebuilt,
// and the copy may be all that is left.
Task<Status> end_arrival_if_unknown(Job& job, map::MoveId id) {
  Core& core = job.core();
  const map::EndArrival end{id, core.map().arrivals.at(id).from, true};
  const auto is_in_doubt = [&] {
    return core.map().arrivals.contains(id) && core.map().arrivals.at(id).is_in_doubt;
  };
  SP_AWAIT_DONE(io::best_effort(core.until(is_in_doubt, arrivals_checked_every)));
  if (std::ranges::count(expected_arrivals(core.map()), id) == 0) co_return {};
  SP_AWAIT_VALUE(const auto answer, ask_peer(core, end.from, DepartureStep{{id}}));
  if (!answer.ok() && !SP_PLANTED_BUG(arrival_dropped_in_silence)) co_return answer.error();
  if (!(answer.ok() && answer->is_known) && core.active()) SP_AWAIT_CHECK(core.propose(end));
  co_return {};
}

std::vector<uint64_t> idle_guests(const map::Map& map) {
  // The guests of a move come from any member, and wait for it with nothing attached.
  if (!expected_arrivals(map).empty()) return {};
  std::set<uint64_t> idle;
  for (const auto& [number, row] : map.client_hosts)
    if (row.home != 0) idle.insert(number);
  for (const auto& [key, row] : map.attachments) idle.erase(row.client);
  for (const auto& [key, row] : map.forwards) idle.erase(row.client);
  return {idle.begin(), idle.end()};
}

Task<Status> remove_idle_guest(Job& job, uint64_t number) {
  SP_AWAIT_DONE(job.core().delay(idle_guest_kept));
  if (job.core().active() && std::ranges::count(idle_guests(job.map()), number) != 0)
    SP_AWAIT_CHECK(job.core().propose(map::RemoveHost{static_cast<NodeId>(number), false}));
  co_return {};
}

}  // namespace

StepRows guest_steps() { return {answer_guests, answer_forwards, answer_departure}; }

JobSpec guest_keys_job() {
  return {.name = "guest-keys",
          .run = [](Job& job) { return run_for_each(job, active_peers, tell_home); },
          .has_work = is_in_system};
}

JobSpec forwards_job() {
  return {.name = "forwards",
          .run = [](Job& job) { return run_for_each(job, forward_targets, drop_forwards); },
          .has_work = is_in_system};
}

JobSpec arrivals_job() {
  return {
      .name = "arrivals",
      .run = [](Job& job) { return run_for_each(job, expected_arrivals, end_arrival_if_unknown); },
      .has_work = is_in_system};
}

JobSpec idle_guests_job() {
  return {.name = "idle-guests",
          .run = [](Job& job) { return run_for_each(job, idle_guests, remove_idle_guest); },
          .has_work = is_in_system};
}

}  // namespace sp::mgmt
