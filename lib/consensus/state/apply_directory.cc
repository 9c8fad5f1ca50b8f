// The directory of the system (map/directory.h).
#include "cluster/map/directory_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/system_ties.h"
#include "platform/base/planted.h"

namespace sp::state {

Status apply_one(Draft& draft, const map::ChangeDirectory& command) {
  if (command.owner != draft.map().cluster.id) SP_CHECK(check_other_member(draft, command.owner));
  auto& share = draft.edit<map::DirectoryShare>(command.owner);
  const bool is_restored = command.index == map::index_after_restore;
  if ((command.revision != share.revision || (command.index < share.index && !is_restored)) &&
      !SP_PLANTED_BUG(directory_takes_late_change))
    return Error(Code::stale, "the directory has changed meanwhile");
  share = {command.owner, command.epoch, share.revision + 1, command.index, share.checksum};
  if (is_restored) {
    for (const auto& [key, entry] : draft.map().directory)
      if (entry.owner == command.owner) draft.edit<map::DirectoryEntry>(key).index = command.index;
  }
  for (const map::DirectoryKey key : command.removed) {
    if (draft.find<map::DirectoryEntry>({key, command.owner}) == nullptr) continue;
    draft.erase<map::DirectoryEntry>({key, command.owner});
    share.checksum -= map::checksum_of_key(key);
  }
  for (const map::DirectoryKey key : command.added) {
    if (draft.find<map::DirectoryEntry>({key, command.owner}) == nullptr)
      share.checksum += map::checksum_of_key(key);
    draft.edit<map::DirectoryEntry>({key, command.owner}) = {key, command.owner, command.index};
  }
  return {};
}

Status apply_one(Draft& draft, const map::ChangeShadows& command) {
  for (const std::string& name : command.removed) {
    if (draft.find<map::Shadow>(name) == nullptr)
      return Error(Code::not_found, "'" + name.substr(0, limits::name_bytes_max) +
                                        "' is not listed; see 'sp-system names'");
    draft.erase<map::Shadow>(name);
  }
  for (const map::Shadow& row : command.added) {
    if (draft.map().shadows.size() < limits::volumes_max) draft.edit<map::Shadow>(row.name) = row;
  }
  return {};
}

}  // namespace sp::state
