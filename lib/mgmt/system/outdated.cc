#include "mgmt/system/outdated.h"

#include <fmt/format.h>

#include <set>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/system_rules.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

constexpr auto outdated_tick = std::chrono::milliseconds(500);
constexpr size_t moved_rows_per_page = 4096;

// By cluster and serial of birth: the time of creation, and the number of moves. A cluster that was
// restored from a backup gives out serials again, and the time tells such rows apart.
using MovedRows = std::map<std::pair<ClusterId, VolumeId>, std::pair<int64_t, uint32_t>>;

}  // namespace

void answer_moved(const PeerStep& step) {
  const auto& volumes = step.map().volumes;
  MovedRows rows;
  VolumeId last = 0;
  for (auto at = volumes.upper_bound(static_cast<VolumeId>(step.json["after"].integer_or_zero()));
       at != volumes.end() && last == 0; ++at) {
    const map::Volume& row = at->second;
    // A hidden copy has the id before it has arrived, and may never arrive.
    if (row.moves == 0 || step.map().arrivals.contains(row.transit)) continue;
    rows[{row.born_in, row.born_as}] = {row.created_ms, row.moves};
    if (rows.size() == moved_rows_per_page) last = row.id;
  }
  step.done(fmt::format(R"({{"rows":"{}","next":{}}})", packed(rows), last));
}

OutdatedRows::OutdatedRows(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor) {}

void OutdatedRows::map_changed() {
  if (core_->options.access.links && !timer_.armed()) tick();
}

void OutdatedRows::tick() {
  if (look()) timer_.arm(outdated_tick, [this] { tick(); });
}

bool OutdatedRows::look() {
  bool is_left = false;
  for (const auto* const peer : map::peers_of(map().system_members, map().cluster.id)) {
    const Walk& walk = walks_[peer->id];
    if (peer->state != map::MemberState::active || walk.clean_in == map().cluster.incarnation)
      continue;
    is_left = true;
    if (!walk.is_asked && core_->active()) ask(peer->id);
  }
  if (is_left || repeated_in_ == map().cluster.incarnation || walks_.size() < 2) return is_left;
  // A volume may have gone from a member that answered late to one that had answered before.
  repeated_in_ = map().cluster.incarnation;
  for (auto& [member, walk] : walks_) walk.clean_in = 0;
  return true;
}

void OutdatedRows::ask(ClusterId member) {
  Walk& walk = walks_[member];
  walk.is_asked = true;
  ask_peer(*core_, member, "moved", fmt::format(R"({{"after":{}}})", walk.after),
           lifetime_.guard([this, member](const Result<Value>& page) {
             walks_[member].is_asked = false;
             if (page.ok() && core_->active()) take_page(member, *page);
           }));
}

void OutdatedRows::take_page(ClusterId member, const Value& page) {
  const auto rows = unpacked<MovedRows>(page["rows"]);
  if (!rows) return;
  map::RetireOutdated retire{member};
  Walk& walk = walks_[member];
  // The end of the doubt hands these over, or leaves them here.
  std::set<VolumeId> in_doubt;
  for (const auto& [id, departure] : map().departures) {
    if (!departure.is_in_doubt || !departure.is_open()) continue;
    in_doubt.insert(departure.volumes.begin(), departure.volumes.end());
    for (const VolumeId along : map::snapshots_along(map(), departure)) in_doubt.insert(along);
  }
  for (const auto& [born, facts] : *rows) {
    const auto [created_ms, moves] = facts;
    if (born.first == map().cluster.id && born.second > map().cluster.volume_last) {
      retire.serial_last = std::max(retire.serial_last, born.second);
      walk.has_found = true;
    }
    const map::Volume* const row =
        find_any_row(map(), core_->names, "~" + global_id(born.first, born.second));
    if (row == nullptr || row->created_ms != created_ms || row->moves >= moves || row->transit != 0)
      continue;
    walk.has_found = true;
    if (!in_doubt.contains(row->id)) retire.items.push_back({row->id, moves});
  }
  if (!retire.items.empty() || retire.serial_last != 0) {
    core_->host.log.warning(
        "volumes of the rebuilt state have moved to another member since",
        {{"member", member_name(map(), member)}, {"count", retire.items.size()}});
    core_->member.command(retire, [](const Result<uint64_t>&) {});
  }
  walk.after = static_cast<VolumeId>(page["next"].integer_or_zero());
  if (walk.after != 0) return ask(member);
  if (!std::exchange(walk.has_found, false)) walk.clean_in = map().cluster.incarnation;
}

}  // namespace sp::api
