// Cuts: when a snapshot that is being taken is whole, and when it is given up.
//
// Why a cut that is closed as taken is one: at one moment each set of the group is activated and
// may decide, its primary is the one that the applied state shows, and that one has said, under a
// map that has the cut and all changes of sets up to this moment, that no write of the volumes is
// undecided there and that it holds newer ones. It goes on to hold them until it sees the cut
// closed; who leads the set after it has a later map, and so the cut as well. A set that may decide
// has no copy outside that could bring a write back. So from this moment on the layers of the
// volumes do not change any more, whatever happens before the command is applied.
//
// Why a volume may be used at its new disk sets when the cut of its move (map/move.h) is closed:
// every server that may be serving has the map in force by which the volume is there, so that none
// answers reads from the old sets, and what writers of the copy have sent is refused; and the new
// sets are settled, so that no write to the copy can still appear.
#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/field_codec.h"
#include "cluster/map/set_rules.h"
#include "consensus/beacon/leader.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

namespace {

constexpr auto propose_again_after = std::chrono::milliseconds(500);
// What is left to copy at the end of a move takes much less. Writes of the volume wait meanwhile.
constexpr auto held_max = std::chrono::seconds(3);

map::MovePhase phase_of_cut(const map::Map& map, const map::Cut& cut) {
  if (!cut.snapshots.empty()) return map::MovePhase::settling;
  const auto move = map.moves.find(cut.volumes.front());
  return move != map.moves.end() ? move->second.phase : map::MovePhase::held;  // of a departure
}

io::Duration longest_hold(const map::Map& map, const map::Cut& cut) {
  const map::Departure* const departure = map::departure_with_cut(map, cut.id);
  if (departure == nullptr) return held_max;
  return std::min<io::Duration>(std::chrono::milliseconds(departure->hold_ms), held_max);
}

bool may_change_primaries(const map::Change& change) {
  if (change.table == map::Table::service) {
    const auto id = map::decode_value<ServiceId>(change.key);
    return !id || id->kind == ServiceKind::server;
  }
  return change.table == map::Table::set || change.table == map::Table::disk ||
         change.table == map::Table::group;
}

}  // namespace

// A report made under an older map may be about other sets than those that its server leads now.
void Leader::note_cut_floor(uint64_t index, const std::vector<map::Change>& changes) {
  for (const map::Change& change : changes) {
    if (change.table == map::Table::layer) merges_.reset();
    if (layers_) layers_->follow(consensus_.state().map(), change);
  }
  for (const map::Change& change : changes) {
    if (may_change_primaries(change)) {
      sets_floor_ = cut_floor_ = index;
      groups_.clear();
    } else if (change.table == map::Table::cut) {
      cut_floor_ = index;
      const VolumeId id = *map::decode_value<VolumeId>(change.key);
      if (change.row)
        own_floors_[id] = index;
      else
        own_floors_.erase(id);
    }
  }
}

// What becomes of other cuts does not matter to a snapshot: a report is about all that its map has.
uint64_t Leader::floor_of(const map::Cut& cut) const {
  if (cut.snapshots.empty()) return cut_floor_;
  const auto own = own_floors_.find(cut.id);
  return own == own_floors_.end() ? sets_floor_ : std::max(sets_floor_, own->second);
}

void Leader::close_cuts() {
  const map::Map& map = consensus_.state().map();
  if (map.cuts.empty()) return cuts_.clear();
  const io::Instant now = host_.clock.now();
  std::erase_if(cuts_, [&](const auto& known) { return map.cuts.count(known.first) == 0; });
  for (const auto& [id, cut] : map.cuts) {
    const auto phase = phase_of_cut(map, cut);
    CutWatch& watch = cuts_[id];
    if (watch.phase != phase) watch = {phase, now, io::Instant{INT64_MIN / 2}};
    if (now - watch.proposed < propose_again_after) continue;
    const auto taken = verdict(cut, watch);
    if (!taken) continue;
    if (*taken)
      SP_PROBE(leader_closes_cut);
    else
      SP_PROBE(leader_gives_cut_up);
    watch.proposed = now;
    events_.propose(map::CloseCut{id, *taken});
  }
}

// Whether to close it as taken, to give it up, or neither yet.
std::optional<bool> Leader::verdict(const map::Cut& cut, const CutWatch& watch) {
  const io::Duration open = host_.clock.now() - watch.seen;
  switch (watch.phase) {
    case map::MovePhase::held:
      return open < longest_hold(consensus_.state().map(), cut) ? std::nullopt
                                                                : std::optional(false);
    case map::MovePhase::switched: {
      const bool over = confirmed_ >= cut_floor_ || SP_PLANTED_BUG(leader_forgets_old_sets);
      return over && is_settled(cut) ? std::optional(true) : std::nullopt;
    }
    default:
      if (is_settled(cut)) return true;
      return open < limits::cut_open_max ? std::nullopt : std::optional(false);
  }
}

Leader::GroupWatch Leader::watch_group(GroupId group) const {
  const map::Map& map = consensus_.state().map();
  const uint32_t min_copies = map.groups.at(group).min_copies;
  std::set<DiskId> disks;
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at) {
    if (!at->second.activated || !map::may_decide(at->second, min_copies)) return {};
    disks.insert(at->second.acting.front());
  }
  std::map<ServiceId, uint64_t> servers;
  for (const DiskId disk : disks) {
    if (!map.disk_serves(disk)) return {};
    const map::Service& server = *map.server_of(disk);
    servers.emplace(server.id, server.start_id);
  }
  return {true, {servers.begin(), servers.end()}};
}

// As in raise_confirmed(), the search begins where it has stopped last.
bool Leader::is_settled(GroupId group, uint64_t floor) {
  const auto [at, is_new] = groups_.try_emplace(group);
  GroupWatch& watch = at->second;
  if (is_new) watch = watch_group(group);
  if (SP_BUGGIFY(index_checked_by_scan, host_)) {
    const GroupWatch found = watch_group(group);
    SP_ASSERT(found.may_decide == watch.may_decide && found.primaries == watch.primaries);
  }
  for (size_t left = watch.primaries.size(); left > 0; --left) {
    const auto& [server, start_id] = watch.primaries[watch.awaited];
    const Service* const known = watched(server);
    if (known == nullptr || known->start_id != start_id || known->report.settled_index < floor)
      return false;
    watch.awaited = (watch.awaited + 1) % watch.primaries.size();
  }
  return watch.may_decide;
}

bool Leader::is_settled(const map::Cut& cut) {
  if (SP_PLANTED_BUG(leader_closes_cut_unsettled)) return true;
  const map::Map& map = consensus_.state().map();
  std::set<GroupId> groups;
  for (const VolumeId volume : cut.volumes) groups.insert(map.volumes.at(volume).group);
  const uint64_t floor = floor_of(cut);
  return std::ranges::all_of(groups, [&](GroupId group) { return is_settled(group, floor); });
}

}  // namespace sp::beacon
