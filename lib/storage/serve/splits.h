// Splits at a disk: a copy of a set is split (base/set_span.h) before it takes part in any epoch
// that came after the split. Each disk does that by itself, also one that was offline for several
// splits. Nothing is sent between the copies.
//
// Why no write is lost: both halves continue the history of the set that was split, with the
// records of the other half left out. Each half begins with a new epoch, whose primary makes the
// copies agree as after any other change. A copy that has split acknowledges nothing of an earlier
// epoch, and a disk that has heard of a split begins no epoch from before it. So an old primary
// decides nothing that one half would miss. tests/model/map/split_test.cc explores this.
//
// Thread rule: one reactor. `done` may come inside the call.
#pragma once
#include <functional>

#include "storage/serve/context.h"

namespace sp::serve {

// From now on the disk begins no epoch in which the set, or one that splits before it, has a
// smaller span.
void note_span(LocalDisk& disk, SetId set, SetSpan span);

// Splits the copy that has the objects of the set, if there is one, until it has this span.
void split_to(io::Host& host, LocalDisk& disk, SetId set, SetSpan span,
              std::function<void(Status)> done);

// Replica::begin_epoch, after the splits that the request tells of.
void begin_epoch_at(io::Host& host, LocalDisk& disk, const wire::BeginEpoch& request,
                    Callback<void(wire::BeginEpochReply)> done);

}  // namespace sp::serve
