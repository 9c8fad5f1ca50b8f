// The member list of the system (map/system.h).
#include "cluster/map/system_rules.h"
#include "consensus/state/apply.h"

namespace sp::state {

Status apply_one(Draft& draft, const map::ChangeSystem& command) {
  const map::MemberList& list = draft.map().system_members;
  if (command.before != map::checksum_of(list))
    return Error(Code::stale, "the member list has changed meanwhile");
  for (const ClusterId id : command.removed)
    if (list.contains(id)) draft.erase<map::SystemMember>(id);
  for (const map::SystemMember& row : command.rows) draft.edit<map::SystemMember>(row.id) = row;
  if (!list.contains(draft.map().cluster.id))
    return Error(Code::invalid, "the member list lacks this cluster");
  return map::check_list(list);
}

}  // namespace sp::state
