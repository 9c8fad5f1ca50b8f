// Erasure coding of a group, and the disks of its bands (map/coding.h).
#include "state/apply.h"

namespace sp::state {

Status apply_one(Draft&, const map::SetCoding&) {
  return Error(Code::refused, "this version codes nothing");
}

Status apply_one(Draft&, const map::ColumnFilled&) {
  return Error(Code::not_found, "there is no such band");
}

}  // namespace sp::state
