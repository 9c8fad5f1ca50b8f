// Admission of commands: which ones are refused, and which wait for leases to end.
#include <algorithm>
#include <bit>

#include "cluster/map/field_codec.h"
#include "cluster/map/lock.h"
#include "cluster/map/node_roles.h"
#include "cluster/map/set_rules.h"
#include "cluster/map/system_buckets.h"
#include "consensus/beacon/confinement.h"
#include "consensus/beacon/leader.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

using wire::MessageType;

namespace {

constexpr uint64_t taken_kept = 4 * limits::beacon_commands_max;
constexpr auto report_fresh = std::chrono::milliseconds(1500);

bool has_value(const std::map<std::string, std::string>& pairs) {  // an empty one deletes
  return std::any_of(pairs.begin(), pairs.end(), [](const auto& p) { return !p.second.empty(); });
}

// How much the key-value store would hold, and by how much the command makes it grow.
struct BucketBytes {
  uint64_t held = 0;
  int64_t grows = 0;
};

BucketBytes bucket_bytes(const map::Map& map, const map::SetBucket& set) {
  BucketBytes bytes;
  for (const auto& [key, value] : set.set)
    if (!value.empty()) bytes.grows += static_cast<int64_t>(key.size() + value.size());
  for (const auto& [name, bucket] : map.buckets) {
    for (const auto& [key, value] : bucket.pairs) {
      const uint64_t size = key.size() + value.size();
      bytes.held += size;
      if (name == set.name && set.set.contains(key)) bytes.grows -= static_cast<int64_t>(size);
    }
  }
  return bytes;
}

// What people can add without end.
bool adds_to_state(const map::Command& command) {
  // Nobody can delete locked snapshots from a full state unless their clock goes on.
  if (const auto* set = command.get_if<map::SetBucket>())
    return has_value(set->set) && set->name != map::lock_bucket;
  if (const auto* update = command.get_if<map::UpdateVolume>()) return has_value(update->tags);
  return command.is<map::CreateBucket>() || command.is<map::CreateVolume>() ||
         command.is<map::CloneVolume>() || command.is<map::OpenCut>() ||
         command.is<map::MoveVolume>() || command.is<map::BeginCopy>();
}

}  // namespace

void Leader::forward(NodeId from, wire::ForwardCommand forward) {
  if (!leading() || consensus_.raft().term() != forward.term) {
    return refuse(from, forward, Code::unreachable, "this beacon does not lead in that term");
  }
  const CommandKey key{forward.origin, forward.origin_start, forward.number};
  if (taken_.count(key) != 0) return;  // it comes again: under way, or done
  auto command = map::decode(forward.command);
  if (!command)
    return refuse(from, forward, Code::invalid,
                  "the leading beacon does not know this command; upgrade the older node");
  if (held_.size() >= limits::raft_uncommitted_entries_max &&
      !command->is<map::BeginEra, map::NoteOutage>() &&
      (is_for_services(consensus_.state().map()) || !may_precede_floor(*command))) {
    return refuse(from, forward, Code::transient,
                  "too many commands wait at the leading beacon; ask again later");
  }
  if (map::is_confined(map::roles_of(consensus_.state().map(), from)) && consensus_.log_fills_up())
    return refuse(from, forward, Code::transient,
                  "the agreement log is nearly full; ask again later");
  take(key);
  held_.push_back({from, std::move(forward), std::move(*command), host_.clock.now()});
  retry_held();
}

// Proposals are given up by their origins long before so many younger ones were taken.
void Leader::take(const CommandKey& key) {
  taken_.insert(key);
  const auto [origin, start, number] = key;
  if (number > taken_kept)
    taken_.erase(taken_.lower_bound({origin, 0, 0}),
                 taken_.lower_bound({origin, start, number - taken_kept}));
}

void Leader::retry_held() {
  if (!charged_ || !in_charge()) return;
  if (SP_BUGGIFY(leader_admits_late, host_)) return;  // the next look does
  // Whatever is proposed here may come back to us at once: work on what is there now.
  std::deque<Held> trying;
  trying.swap(held_);
  const uint64_t term = term_;
  for (Held& held : trying) {
    if (term_ != term) return;
    if (admit(held) == Verdict::wait) held_.push_back(std::move(held));
  }
}

bool Leader::fits_into_buckets(const map::Command& command) const {
  const auto* const set = command.get_if<map::SetBucket>();
  if (set == nullptr) return true;
  const auto [held, grows] = bucket_bytes(consensus_.state().map(), *set);
  const uint64_t room = limits::kv_bytes_max +
                        (map::is_system_bucket(set->name) ? map::system_buckets_reserve_bytes : 0);
  return grows <= 0 || held + consensus_.bytes_coming() + static_cast<uint64_t>(grows) <= room;
}

Leader::Verdict Leader::admit(Held& held) {
  const CommandKey key{held.forward.origin, held.forward.origin_start, held.forward.number};
  if (held.from != options_.self) {
    if (const Status allowed = check_origin(consensus_.state().map(), held.from, held.command);
        !allowed.ok()) {
      if (map::Witness* const witness = consensus_.witness())
        witness->refused(consensus_.state().map(), held.command,
                         {ServiceKind::beacon, held.from, 1});
      refuse(held.from, held.forward, allowed.error().code(), allowed.error().message());
      return Verdict::refused;
    }
  }
  if (auto* evict = held.command.get_if<map::SetEvict>();
      evict && !evict->lost && !has_link_rules()) {
    turn_complaint_around(*evict);
    held.forward.command = map::encode(held.command);
  }
  if (const auto* down = held.command.get_if<map::NodeDown>()) {
    const auto watch = nodes_.find(down->node);
    if (watch != nodes_.end() && !is_taken_out(down->node) &&
        host_.clock.now() - watch->second.heard < limits::node_silent_after) {
      refuse(held.from, held.forward, Code::refused, "the node is heard again");
      return Verdict::refused;
    }
  }
  const auto* const era = held.command.get_if<map::BeginEra>();
  if (era != nullptr && era->id != era_) {
    refuse(held.from, held.forward, Code::stale, "this era was that of another leadership");
    return Verdict::refused;
  }
  if (era == nullptr && !has_era()) return Verdict::wait;
  if (!held.command.is<map::BeginEra, map::NoteOutage>() &&
      !has_counted_outage(held.command.is<map::SetActivated, map::SetPromote>()))
    return Verdict::wait;
  // The cut that freezes a volume has the volume's id each time: what was found of an earlier one
  // says nothing of this one.
  if (const auto* close = held.command.get_if<map::CloseCut>(); close && close->taken) {
    const map::Map& map = consensus_.state().map();
    const auto cut = map.cuts.find(close->cut);
    const bool unfounded =
        cut == map.cuts.end()
            ? map.volumes.contains(close->cut) && !map::is_snapshot(map, close->cut)
            : cut->second.volumes.front() == close->cut && !is_settled(cut->second);
    if (unfounded && !SP_PLANTED_BUG(leader_closes_later_freeze)) {
      refuse(held.from, held.forward, Code::stale, "this cut is not settled");
      return Verdict::refused;
    }
  }
  std::string why;
  std::optional<Verdict> verdict = admit_node_command(held, why);
  if (!verdict) verdict = admit_by_links(held, why);
  if (verdict) {
    if (*verdict == Verdict::wait) return Verdict::wait;
    // It stays taken: a copy of it that is still on its way must not be made after all.
    refuse(held.from, held.forward, Code::refused, std::move(why));
    return Verdict::refused;
  }
  // Here, not where it is applied: nodes of other versions have to come to the same state.
  // A full state must not keep an old cluster from starting.
  const bool is_limited = is_for_services(consensus_.state().map());
  if (is_limited && !fits_into_buckets(held.command)) {
    refuse(held.from, held.forward, Code::no_space,
           "the key-value store is full; delete values or buckets that are not needed");
    return Verdict::refused;
  }
  if (is_limited && adds_to_state(held.command) &&
      !consensus_.has_room(held.forward.command.size())) {
    refuse(held.from, held.forward, Code::no_space,
           "the agreed state is full; delete tags, snapshots or volumes that are not needed");
    return Verdict::refused;
  }
  if (must_wait(held)) return Verdict::wait;
  const uint64_t tag = ++last_tag_;
  if (const auto* down = held.command.get_if<map::NodeDown>())
    departing_[key] = {down->node, std::nullopt, tag};
  if (const auto* down = held.command.get_if<map::ServiceDown>())
    departing_[key] = {0, down->service, tag};
  if (const auto* up = held.command.get_if<map::ServiceUp>())
    departing_[key] = {0, up->service.id, tag};
  Envelope envelope{held.forward.origin, held.forward.origin_start, held.forward.number,
                    std::move(held.forward.command)};
  auto& proposed = proposed_[tag];
  proposed.first = held.from;
  proposed.second = held.forward;
  proposed.second.command.clear();
  consensus_.submit(raft::Propose{tag, encode(envelope), envelope.origin});
  return Verdict::proposed;
}

bool Leader::must_wait(const Held& held) {
  const map::Map& map = consensus_.state().map();
  if (adds_to_state(held.command) && consensus_.log_fills_up()) return true;
  if (const auto* down = held.command.get_if<map::ServiceDown>()) {
    const bool waits = !held.forward.gone && !lease_over(down->service);
    if (waits) SP_PROBE(leader_waits_for_lease_of_service);
    return waits;
  }
  if (const auto* up = held.command.get_if<map::ServiceUp>()) {
    const auto before = map.services.find(up->service.id);
    const bool successor = before != map.services.end() && before->second.up &&
                           before->second.start_id != up->service.start_id;
    return successor && !lease_over(up->service.id);
  }
  if (const auto* down = held.command.get_if<map::NodeDown>()) {
    return !node_leases_over(down->node);
  }
  if (const auto* activated = held.command.get_if<map::SetActivated>()) {
    const auto dropped = dropped_.find(activated->set);
    if (dropped == dropped_.end()) return false;
    std::erase_if(dropped->second, [&](const Dropped& old) {
      return lease_over(old.server) || fenced_index(old.server) >= old.index;
    });
    if (!dropped->second.empty()) {
      SP_PROBE(leader_holds_activation_back);
      return !SP_PLANTED_BUG(leader_activates_beside_old_primary);
    }
    dropped_.erase(dropped);
  }
  return false;
}

// Below map::level_of_link_rules there are no surveys. A primary that is cut off itself complains
// of everybody. When it misses at least two services, or more than half of the other servers, and
// the accused misses fewer, then the primary is the one that goes.
void Leader::turn_complaint_around(map::SetEvict& evict) const {
  const map::Map& map = consensus_.state().map();
  const auto set = map.sets.find(evict.set);
  if (set == map.sets.end() || set->second.acting.empty() ||
      set->second.acting.front() == evict.disk)
    return;
  const map::Service* primary = map.server_of(set->second.acting.front());
  const map::Service* accused = map.server_of(evict.disk);
  if (primary == nullptr || accused == nullptr || !accused->up || watched(primary->id) == nullptr ||
      watched(accused->id) == nullptr)
    return;
  const Service& accused_watch = *watched(accused->id);
  if (host_.clock.now() - accused_watch.reported > report_fresh) return;  // it may well be dead
  size_t other_servers = 0;
  for (const auto& [id, service] : map.services)
    other_servers += id.kind == ServiceKind::server && service.up && id != primary->id ? 1 : 0;
  const size_t primary_misses = unreachable_count(primary->id);
  const size_t accused_misses = unreachable_count(accused->id);
  const bool cut_off = primary_misses >= 2 || 2 * primary_misses > other_servers;
  if (!cut_off || accused_misses >= primary_misses) return;
  SP_PROBE(leader_evicts_complaining_primary);
  host_.log.warning("a primary complains that is itself cut off: it is evicted instead",
                    {{"primary", set->second.acting.front()},
                     {"accused", evict.disk},
                     {"misses", primary_misses}});
  evict.disk = set->second.acting.front();
}

size_t Leader::unreachable_count(ServiceId id) const {
  const Service* service = watched(id);
  if (service == nullptr) return 0;
  const map::Map& map = consensus_.state().map();
  return static_cast<size_t>(std::count_if(
      service->report.unreachable.begin(), service->report.unreachable.end(), [&](ServiceId other) {
        const auto row = map.services.find(other);
        return row != map.services.end() && row->second.up;  // a dead one is missed by everybody
      }));
}

bool Leader::lease_over(ServiceId service) const {
  const auto end = lease_end_.find(service);
  return end == lease_end_.end() || end->second <= host_.clock.now();
}

bool Leader::node_leases_over(NodeId node) const {
  return std::all_of(lease_end_.begin(), lease_end_.end(), [&](const auto& entry) {
    return entry.first.node != node || entry.second <= host_.clock.now();
  });
}

void Leader::refuse(NodeId from, const wire::ForwardCommand& forward, Code code, std::string text) {
  events_.send(from,
               {MessageType::forward_reply,
                0,
                encode(wire::ForwardReply{forward.number, forward.term, code, std::move(text)}),
                {}});
}

std::vector<Leader::Holder> Leader::holders_of(const map::DiskSet& set) const {
  std::vector<Holder> holders;
  holders.reserve(set.acting.size());
  for (const DiskId disk : set.acting) {
    if (const map::Service* const server = consensus_.state().map().server_of(disk))
      holders.push_back({disk, server->id});
  }
  return holders;
}

void Leader::learn_holders() {
  for (const auto& [id, set] : consensus_.state().map().sets) holders_[id] = holders_of(set);
}

// A copy that stays until the activation is told by the new primary. That binds only its very disk.
void Leader::note_holders(uint64_t index, const std::vector<map::Change>& changes) {
  const map::Map& map = consensus_.state().map();
  // A split can place the new half in the same entry. Its objects were at the copies of the whole.
  for (const map::Change& change : changes) {
    if (change.table != map::Table::set || !change.row) continue;
    const SetId half = *map::decode_value<SetId>(change.key);
    const SetId whole{half.group, static_cast<uint16_t>(half.index - std::bit_floor(half.index))};
    if (const auto found = holders_.find(whole); found != holders_.end())
      holders_.try_emplace(half, found->second);
  }
  for (const map::Change& change : changes) {
    if (change.table != map::Table::set || !change.row) continue;
    const map::DiskSet& set = map.sets.at(*map::decode_value<SetId>(change.key));
    std::vector<Holder>& holders = holders_[set.id];
    for (const Holder& before : std::exchange(holders, holders_of(set))) {
      if (std::ranges::count(holders, before) == 0) drop(set.id, before.server, index);
      if (SP_PLANTED_BUG(leader_forgets_dropped_copies)) break;
    }
  }
}

void Leader::drop(SetId set, ServiceId server, uint64_t index) {
  // Up or down, with or without a lease now: it may ask for one before it knows of this.
  uint64_t& floor = fence_floor_[server];
  floor = std::max(floor, index);
  const auto row = consensus_.state().map().services.find(server);
  if (row != consensus_.state().map().services.end() && row->second.up)
    dropped_[set].push_back({server, index});
}

}  // namespace sp::beacon
