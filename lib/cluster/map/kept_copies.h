// Which copies from before a map::Loss keep their data. Pure.
//
// A rebuild of the state makes losses of no layer (rebuild/left_out.h). They give up no disk, so
// their `disk` names a second copy that equals `kept`. That copy does not count as complete, but it
// can repair damaged blocks of `kept`. Older servers drop it, which is safe for the same reason.
#pragma once
#include "cluster/map/loss.h"

namespace sp::map {

inline bool can_keep_second_copy(const Loss& loss) { return loss.last == 0; }

inline bool keeps_copy(const Loss& loss, DiskId disk) {
  return disk == loss.kept || (loss.kept != 0 && can_keep_second_copy(loss) && disk == loss.disk);
}

}  // namespace sp::map
