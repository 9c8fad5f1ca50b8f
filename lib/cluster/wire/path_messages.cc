#include "cluster/wire/path_messages.h"

#include "cluster/wire/codec.h"

namespace sp::wire {

SP_BODY(PathJoin) {
  c(m.connection), c(m.path), c.ranged(m.network, 0, limits::networks_max - 1);
  c.list(m.open, paths_max);
}

SP_BODY(PathMove) { c(m.moves), c(m.next); }

SP_BODY(PathProgress) {
  c(m.asked_ns), c(m.moves), c(m.sent), c(m.taken), c(m.bytes_in);
  c(m.segments), c(m.resent), c(m.damages), c(m.damaged_path);
  c.list(m.padding, probe_padding_bytes);
}

}  // namespace sp::wire
