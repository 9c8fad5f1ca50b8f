// Which values of each enumeration a row may have: the Decoder refuses others.
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

inline bool is_valid(ServiceKind kind) {
  return kind >= ServiceKind::beacon && kind <= ServiceKind::mgmt;
}
inline bool is_valid(Rights rights) {
  return rights == Rights::read_only || rights == Rights::read_write;
}
inline bool is_valid(AttachmentState state) {
  return state >= AttachmentState::requested && state <= AttachmentState::offered;
}
inline bool is_valid(MovePhase phase) {
  return phase >= MovePhase::copying && phase <= MovePhase::switched;
}
inline bool is_valid(Drain drain) { return drain >= Drain::off && drain <= Drain::paused; }
inline bool is_valid(Trial trial) { return trial >= Trial::none && trial <= Trial::retired; }
inline bool is_valid(Protocol protocol) {
  return protocol >= Protocol::nvmf && protocol <= Protocol::nfs;
}

}  // namespace sp::map
