// Disk sets that split (map/split.h).
#include "consensus/state/apply.h"

namespace sp::state {

Status apply_one(Draft& /*draft*/, const map::SplitSets& /*command*/) {
  return Error(Code::refused, "splitting is switched off");
}

}  // namespace sp::state
