// The iSCSI target (RFC 7143) as a target::Front: one target a volume, with LUN 0; one connection
// a session; ErrorRecoveryLevel 0. A login at a service that does not own the volume is sent to the
// owner. Thread rule: the reactor's. `host` and `view` outlive it.
#pragma once
#include <memory>

#include "access/target/front.h"

namespace sp::iscsi {

std::unique_ptr<target::Front> make_server(io::Host& host, const target::View& view);

}  // namespace sp::iscsi
