// Healing: its settings, and disks whose copies are rebuilt without an administrator.
#include "consensus/state/apply.h"

namespace sp::state {

Status apply_one(Draft& draft, const map::SetHealing& command) {
  map::Cluster& row = draft.edit_cluster();
  row.healing_off = command.healing_off.value_or(row.healing_off);
  row.heal_after_s = command.heal_after_s.value_or(row.heal_after_s);
  row.move_bytes_per_second = command.move_bytes_per_second.value_or(row.move_bytes_per_second);
  row.splitting_off = command.splitting_off.value_or(row.splitting_off);
  return {};
}

Status apply_one(Draft& /*draft*/, const map::HealDisks& /*command*/) {
  return Error(Code::refused, "healing is switched off");
}

}  // namespace sp::state
