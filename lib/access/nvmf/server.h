// The NVMe/TCP target (NVMe Base 2.2, NVM Command Set 1.1, TCP Transport 1.1), as a target::Front.
// Each Group of the View is a subsystem, each Exported a namespace with an ANA group of its own:
// optimized where its device is, inaccessible elsewhere. Every portal also has the discovery
// controller. Thread rule: the reactor's. `host` and `view` outlive the server.
#pragma once
#include <memory>

#include "access/target/front.h"

namespace sp::nvmf {

std::unique_ptr<target::Front> make_server(io::Host& host, const target::View& view);

}  // namespace sp::nvmf
