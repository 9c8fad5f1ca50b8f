#include "cluster/map/witness.h"

#include "cluster/map/lock.h"

namespace sp::map {

// A new command is audited unless it is listed here.
bool is_audited(const Command& command) {
  if (command.author() != nullptr && !command.author()->request.empty()) return true;
  if (const auto* const set = command.get_if<SetBucket>()) return set->name != lock_bucket;
  return !command.is<NoteTime, BeginEra, ServiceUp, ServiceDown, HostUp, HostDown, SetActivated,
                     SetPromote, SetEvict, RetargetSets, SplitSets, ColumnFilled, CloseCut,
                     SpliceLayers, BeginPass, NotePass, AttachmentReady, AttachmentKept,
                     SetReservation, ReturnHome, ReportDiskEncryption, NoteTokenUse, NoteAuditLoss,
                     NoteWiped, SetVisits, ReadForDeparture, BeginDeparturePass, EndDeparturePass,
                     DropForwards, BeginCopy, EndCopy, PrepareArrival, FindImages, ChangeDirectory,
                     NoteRemoteExports, NoteReach, NoteOutage>();
}

std::optional<std::vector<std::byte>> with_author(const Command& command, const Map& map,
                                                  ServiceId service, int64_t now_ms) {
  if (map.cluster.feature_level < level_of_authors || !is_audited(command)) return std::nullopt;
  Author author;
  if (command.author() != nullptr && service.kind == ServiceKind::mgmt) author = *command.author();
  author.service = service;
  author.time_ms = now_ms;
  Command authored = command;
  authored.set_author(std::move(author));
  std::vector<std::byte> bytes = encode(authored);
  if (bytes.size() > limits::raft_command_bytes_max) return std::nullopt;
  return bytes;
}

}  // namespace sp::map
