// Who has a volume or snapshot attached, for calls that are refused while somebody has.
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// Of a process that had attached for itself (sp-attach --socket) and is gone: it keeps nobody from
// anything, and the next change removes it.
bool is_abandoned(const map::Map& map, const map::Attachment& row);

// The first attachment that is not abandoned; null: none.
const map::Attachment* user_of(const map::Map& map, VolumeId volume);
bool is_up(const map::Map& map, ClientId client);

// Fails if it is exported or shared, with or without an owner.
Status check_not_exported(Context& context, VolumeId volume);

// Succeeds when nobody has it attached. The error names the host and what to do. A killed process
// counts as a user until its beacon reports it, which takes up to a second, so this waits briefly
// for processes. A driver's request also waits for a client that is detaching the volume.
// `has_detached`: this request has asked the clients to let go, so it waits under all rules.
Task<Status> wait_until_detached(Context& context, VolumeId volume, bool has_detached = false);

}  // namespace sp::mgmt
