// A DiskQueue that makes blocking system calls on threads. Each disk has its own threads, so a disk
// that hangs holds up no other disk. A thread starts when a call finds all others busy.
//
// The destructor drops the calls that have not begun, and waits for the others. So no write or
// discard reaches the device after the writes of its next owner. Thread rule: the reactor's thread.
#pragma once
#include "platform/io/linux/kernel_reactor.h"

namespace sp::io {

// Makes the call on this thread. Returns the bytes that were read, written or discarded, 0 for a
// flush or a hole, or a negative errno.
int run_blocking(int fd, const DiskCall& call);

// `fd` stays open while the queue lives. Code::failed if the process has no free descriptor.
Result<std::unique_ptr<DiskQueue>> make_disk_threads(KernelReactor& reactor, int fd,
                                                     size_t threads_max);

}  // namespace sp::io
