// Sockets for HTTP that do not block: outgoing connections, and the unix socket of a service.
// The path of a unix socket may be longer than sockaddr_un allows. Thread rule: any thread.
#pragma once
#include <vector>

#include "platform/io/net.h"
#include "platform/os/os_linux.h"

namespace sp::api {

// The IP addresses of a host name. An IP address or a path stands for itself.
std::vector<io::Address> resolve(const io::Address& address);
// Poll the socket for POLLOUT, then read SO_ERROR. `address` is a result of resolve().
Result<os::Fd> begin_connection(const io::Address& address);
// Only this user and root can connect. It replaces a socket on which no process listens.
Result<os::Fd> listen_locally(const std::string& path);

}  // namespace sp::api
