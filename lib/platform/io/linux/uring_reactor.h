// The KernelReactor on one io_uring. One system call submits all operations of a turn, and waits
// for the next completion. It needs Linux 5.19. For real_host.cc only.
#pragma once
#include "platform/io/linux/kernel_reactor.h"

namespace sp::io {

// The error says why this process cannot use io_uring.
Result<std::unique_ptr<KernelReactor>> make_uring_reactor(Duration spin);

}  // namespace sp::io
