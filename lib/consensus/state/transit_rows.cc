// The hidden volumes and snapshots of moves between members, and their attachments.
#include "cluster/map/departure_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/layers.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/targets.h"
#include "consensus/state/trash.h"

namespace sp::state {

Result<uint32_t> attach_mover(Draft& draft, VolumeId volume, ClientId client, map::Rights rights) {
  detach_mover(draft, volume);
  draft.erase<map::Attachment>({volume, client});
  SP_TRY(const uint16_t position, free_position(draft, client));
  const uint32_t generation = ++draft.edit_cluster().generation_last;
  draft.edit<map::Attachment>({volume, client}) = {volume,
                                                   client,
                                                   rights,
                                                   map::AttachmentState::ready,
                                                   generation,
                                                   position,
                                                   std::string(map::mover_device)};
  return generation;
}

void detach_mover(Draft& draft, VolumeId volume) {
  for (const map::Attachment& row : attachments_of(draft, volume)) {
    if (row.device == map::mover_device) draft.erase<map::Attachment>({volume, row.client});
  }
}

void drop_hidden_volume(Draft& draft, VolumeId volume) {
  if (draft.find<map::Volume>(volume) == nullptr) return;
  for (const map::Attachment& row : attachments_of(draft, volume))
    draft.erase<map::Attachment>({volume, row.client});
  drop_volume_rows(draft, volume);
}

void salvage(Draft& draft, VolumeId volume, const std::string& state) {
  if (draft.find<map::Volume>(volume) == nullptr) return;
  detach_mover(draft, volume);
  draft.erase<map::ExportMark>(volume);
  auto& row = draft.edit<map::Volume>(volume);
  row.transit = 0;
  row.tags["salvaged"] = state;
  map::Lineage& lineage = lineage_of(draft, volume);
  if (!std::exchange(lineage.frozen, true)) lineage.source = volume;
  lineage.delete_at_s = 0;
}

Status check_not_in_transit(const Draft& draft, VolumeId volume) {
  if (!map::is_in_transit(draft.map(), volume)) return {};
  return Error(Code::transient, volume_text(draft, *draft.find<map::Volume>(volume)) +
                                    " is changing to another member just now; try again soon");
}

}  // namespace sp::state
