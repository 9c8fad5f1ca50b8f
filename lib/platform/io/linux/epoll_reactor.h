// The KernelReactor for systems without io_uring. It waits with epoll, and then makes a system call
// that does not block for each socket that is ready. Disks get threads (disk_threads.h).
// For real_host.cc only.
#pragma once
#include "platform/io/linux/kernel_reactor.h"

namespace sp::io {

// Code::failed if the process has no free descriptors.
Result<std::unique_ptr<KernelReactor>> make_epoll_reactor(Duration spin);

}  // namespace sp::io
