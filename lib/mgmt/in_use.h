// Who has a volume or snapshot attached, for calls that are refused while somebody has.
#pragma once
#include <functional>

#include "mgmt/calls.h"

namespace sp::api {

// Of a process that had attached for itself (sp-attach --socket) and is gone: it keeps nobody from
// anything, and the next change removes it.
bool is_abandoned(const map::Map& map, const map::Attachment& row);

// The first attachment that is not abandoned; null: none.
const map::Attachment* user_of(const map::Map& map, VolumeId volume);
bool is_up(const map::Map& map, ClientId client);

// True: it is exported or shared, with or without an owner, and the request has failed.
bool refuse_exported(Context& context, VolumeId volume);

// Runs `then` when nobody has it attached, else fails the request, which names the host and what to
// do. A process that was killed counts as one until its beacon has said that it is gone, which
// takes up to a second: so others' are waited for a little. So is a client that is detaching it,
// unless the request is a careful one.
void when_detached(const ContextPtr& context, VolumeId volume, std::function<void()> then);

}  // namespace sp::api
