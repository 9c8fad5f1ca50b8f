// ImpatientDisk: a device that may hang, and that its owner can do without. If no operation ends
// for two seconds, or a write or a flush fails, all operations end with that error from then on.
//
// Closing a device waits for its operations. So it works on copies of the callers' memory, and one
// that has failed stays open by itself until its operations have ended. Thread rule: one reactor.
#pragma once
#include <memory>

#include "platform/io/disk.h"
#include "platform/io/reactor.h"

namespace sp::disk {

std::unique_ptr<io::Disk> make_impatient(io::Reactor& reactor, std::unique_ptr<io::Disk> device);

}  // namespace sp::disk
