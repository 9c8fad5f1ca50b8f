// How much a file brings into the cluster at least, for the early check (backup/stream/fit.h).
// Of anything but a regular file that is 0. Thread rule: the reactor's.
#pragma once
#include <string>

#include "platform/base/task.h"
#include "platform/io/reactor.h"

namespace sp::replicate {

// Counts the blocks that are not zeros, if the file occupies more than `free_bytes`.
Task<uint64_t> least_bytes_of_image(io::Reactor& reactor, std::string path, uint64_t free_bytes);
uint64_t least_bytes_of_input();  // of the stream on standard input

}  // namespace sp::replicate
