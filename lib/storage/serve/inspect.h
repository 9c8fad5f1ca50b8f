// Asking what another copy of a set holds, and answering that (wire/inspect_messages.h). Recovery
// uses it to send only what a copy lacks, and a disk to restore lost pages of its slot table.
// Thread rule: one reactor.
#pragma once
#include <functional>

#include "cluster/wire/inspect_messages.h"
#include "storage/serve/context.h"

namespace sp::serve {

// Connects to the server of the disk if necessary.
bool can_inspect(Context& context, DiskId disk);

// `done` runs in a later turn. A reply that is not ok becomes an error.
using Inspected = std::function<void(Result<wire::InspectCopyReply>)>;
void inspect(Context& context, DiskId disk, SetId set, wire::Inspection what, ObjectId object,
             Inspected done);

void answer_inspection(store::Store& store, const wire::InspectCopy& request,
                       const Exchange::Answer<wire::InspectCopy>& answer);

store::BlockSet present_blocks(const store::Store& store, ObjectId object);
uint64_t presence_hash(const store::BlockSet& blocks);  // InspectedObject::presence

// Remembered discards are written again each time that the log goes round, so they must not fill
// it. Objects of which nothing else is left take memory.
bool has_many_tombstones(const store::Space& space);

}  // namespace sp::serve
