// Serves Methods by gRPC on a unix socket. No other part of sp-csi sees gRPC.
// Thread rule: call serve_and_exit() before any other thread exists.
#pragma once
#include "platform/base/log.h"
#include "tools/csi/methods.h"

namespace sp::csi {

// Returns only if it cannot listen. A signal ends the process without waiting for calls, because
// they may hang on a device, and Kubernetes repeats them.
// `background` runs on a thread of its own once the socket listens.
Error serve_and_exit(const std::string& socket, const Methods& methods, Log& log,
                     const std::function<void()>& background = {});

// Returns when no other process listens at the socket.
void await_free_socket(const std::string& socket);

// From any thread: ends the process with exit code 1, so that systemd starts it again.
void fail_service();

}  // namespace sp::csi
