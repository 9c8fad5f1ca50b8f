// Exports and shares whose volumes have moved to another member (map/remote_export.h).
#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/targets.h"
#include "platform/base/planted.h"

namespace sp::state {
namespace {

using namespace sp::map;

const Attachment* attachment_of_service(const Draft& draft, const ExportMark& mark) {
  return draft.map().attachment(mark.volume, number_of(draft.map(), {mark.exporter, mark.service}));
}

// Without a number or a position for the service, the volume stays marked and has no attachment.
void grant_export(Draft& draft, const GrantExports::Item& item) {
  const ExportMark& mark = item.mark;
  const Attachment* const former =
      attachment_of_service(draft, *draft.find<ExportMark>(mark.volume));
  if (former != nullptr && (item.is_ended || !SP_PLANTED_BUG(export_granted_without_fence)))
    draft.erase<Attachment>({mark.volume, ClientId{former->client}});
  if (item.is_ended) return draft.erase<ExportMark>(mark.volume);
  draft.edit<ExportMark>(mark.volume) = mark;
  if (mark.service == 0) return;
  const auto client = admit_client(draft, {mark.exporter, mark.service});
  if (!client.ok()) return;
  draft.erase<Attachment>({mark.volume, *client});
  const auto position = free_position(draft, *client);
  if (!position.ok()) return;
  const bool may_write = item.may_write && !is_snapshot(draft.map(), mark.volume);
  draft.edit<Attachment>({mark.volume, *client}) = {
      mark.volume,
      *client,
      may_write ? Rights::read_write : Rights::read_only,
      AttachmentState::ready,
      ++draft.edit_cluster().generation_last,
      *position};
}

// The volume is in this cluster, so no management service is needed.
void grant_own_export(Draft& draft, RemoteExport& remote) {
  const Export* const row = draft.find<Export>(remote.key);
  const GrantExports::Item item{{remote.serial, draft.map().cluster.id, remote.key,
                                 remote.generation, owner_of(draft.map(), remote.key)},
                                row == nullptr || !row->read_only,
                                remote.is_ended};
  if (is_news(draft.map(), item)) grant_export(draft, item);
  if (remote.is_ended) return draft.erase<RemoteExport>(item.mark.key);
  const Attachment* const attachment = attachment_of_service(draft, item.mark);
  remote.granted = attachment != nullptr ? attachment->generation_of_device() : 0;
}

}  // namespace

void choose_service_again(Draft& draft, VolumeId key) {
  RemoteExport& remote = draft.edit<RemoteExport>(key);
  remote.generation = ++draft.edit_cluster().generation_last;
  remote.granted = 0;
  if (remote.serial != 0) grant_own_export(draft, remote);
}

void keep_export_behind(Draft& draft, VolumeId volume, ClusterId to) {
  const std::optional<ExportMark> mark = export_mark_of(draft.map(), volume);
  if (!mark) return;
  draft.edit<ExportMark>(volume) = *mark;
  if (mark->exporter != draft.map().cluster.id) return;
  const Volume& row = *draft.find<Volume>(volume);
  const GlobalId born = born_of(draft.map(), volume);
  const Attachment* const attachment = attachment_of_service(draft, *mark);
  draft.edit<RemoteExport>(mark->key) = {
      .key = mark->key,
      .born_in = born.cluster,
      .born_as = born.serial,
      .is_snapshot = is_snapshot(draft.map(), volume),
      .generation = mark->generation,
      .granted = attachment != nullptr ? attachment->generation_of_device() : 0,
      .at = to,
      .moves = row.moves + 1,
      .name = row.name,
      .size_bytes = row.size_bytes,
      .tenant = row.tenant};
}

void mark_arrived(Draft& draft, const ExportMark& mark) {
  draft.edit<ExportMark>(mark.volume) = mark;
  const bool is_back = mark.exporter == draft.map().cluster.id;
  if (is_back ? draft.find<RemoteExport>(mark.key) == nullptr
              : !check_other_member(draft, mark.exporter).ok())
    return grant_export(draft, {mark, false, true});
  if (!is_back) return;
  RemoteExport& remote = draft.edit<RemoteExport>(mark.key);
  remote.serial = mark.volume;
  remote.at = mark.exporter;
  remote.moves = draft.find<Volume>(mark.volume)->moves;
  const bool is_as_chosen =
      mark.generation == remote.generation && mark.service == owner_of(draft.map(), mark.key);
  is_as_chosen ? grant_own_export(draft, remote) : choose_service_again(draft, mark.key);
}

Status apply_one(Draft& draft, const GrantExports& command) {
  for (const GrantExports::Item& item : command.items) {
    if (item.mark.exporter != draft.map().cluster.id && is_news(draft.map(), item))
      grant_export(draft, item);
  }
  return {};
}

Status apply_one(Draft& draft, const NoteRemoteExports& command) {
  const auto away = [&draft](VolumeId key) {
    const RemoteExport* const row = draft.find<RemoteExport>(key);
    return row != nullptr && row->serial == 0 ? row : nullptr;
  };
  for (const RemoteExport& heard : command.rows) {
    const RemoteExport* const known = away(heard.key);
    if (known == nullptr || heard.moves < known->moves) continue;
    RemoteExport& row = draft.edit<RemoteExport>(heard.key);
    row.at = heard.at;
    row.moves = heard.moves;
    row.name = heard.name;
    row.size_bytes = heard.size_bytes;
    row.tenant = heard.tenant;
    if (heard.generation == row.generation) row.granted = heard.granted;
  }
  if (command.generation_seen > draft.map().cluster.generation_last)
    draft.edit_cluster().generation_last = command.generation_seen;
  for (const VolumeId key : command.behind) {
    const RemoteExport* const row = away(key);
    if (row != nullptr && row->generation <= command.generation_seen)
      choose_service_again(draft, key);
  }
  for (const VolumeId key : command.unmarked) {
    if (const RemoteExport* const row = away(key); row != nullptr && row->is_ended)
      draft.erase<RemoteExport>(key);
  }
  return {};
}

}  // namespace sp::state
