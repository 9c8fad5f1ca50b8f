// The member list of the system (map/system.h).
#include "cluster/map/departure_rules.h"
#include "cluster/map/system_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/system_ties.h"

namespace sp::state {
namespace {

// The keys of the rows that name `other` in this field.
template <class Row>
auto keys_tied_to(const Draft& draft, ClusterId Row::*field, ClusterId other) {
  std::vector<typename map::Rows<Row>::Key> keys;
  for (const auto& [key, row] : map::Rows<Row>::in(draft.map()))
    if (row.*field == other) keys.push_back(key);
  return keys;
}

// Its hosts are fenced. What a move from or to that member has left here stays as snapshots.
Status part_from(Draft& draft, ClusterId other) {
  for (const map::MoveId id : keys_tied_to(draft, &map::Departure::to, other))
    SP_CHECK(abandon_departure(draft, id));
  for (const map::MoveId id : keys_tied_to(draft, &map::Arrival::from, other))
    if (draft.find<map::Arrival>(id) != nullptr)
      SP_CHECK(apply_one(draft, map::EndArrival{id, other, true}));
  SP_CHECK(apply_one(draft, map::DropForwards{keys_tied_to(draft, &map::Forward::to, other)}));
  for (const VolumeId id : keys_tied_to(draft, &map::ExportMark::exporter, other))
    if (!map::is_in_transit(draft.map(), id)) draft.erase<map::ExportMark>(id);
  for (const VolumeId key : keys_tied_to(draft, &map::RemoteExport::at, other))
    draft.edit<map::RemoteExport>(key).granted = 0;
  for (const NodeId guest : keys_tied_to(draft, &map::ClientHost::home, other))
    SP_CHECK(apply_one(draft, map::RemoveHost{guest, true}));
  for (const auto& key : keys_tied_to(draft, &map::DirectoryEntry::owner, other))
    draft.erase<map::DirectoryEntry>(key);
  draft.erase<map::DirectoryShare>(other);
  return apply_one(draft, map::SetVisits{.owner = other});
}

}  // namespace

Status apply_one(Draft& draft, const map::ChangeSystem& command) {
  const map::MemberList& list = draft.map().system_members;
  if (command.before != map::checksum_of(list))
    return Error(Code::stale, "the member list has changed meanwhile");
  std::vector<ClusterId> peers;
  for (const auto* const peer : map::peers_of(list, draft.map().cluster.id))
    peers.push_back(peer->id);
  for (const ClusterId id : command.removed)
    if (list.contains(id)) draft.erase<map::SystemMember>(id);
  for (const map::SystemMember& row : command.rows) draft.edit<map::SystemMember>(row.id) = row;
  if (!list.contains(draft.map().cluster.id))
    return Error(Code::invalid, "the member list lacks this cluster");
  SP_CHECK(map::check_list(list));
  for (const ClusterId peer : peers)
    if (!check_other_member(draft, peer).ok()) SP_CHECK(part_from(draft, peer));
  return {};
}

}  // namespace sp::state
