// NearEnd: a Socket that knows which address of this machine its peer has connected to. A server
// that listens on all of them needs that to tell a peer where it is.
#pragma once
#include "platform/io/net.h"

namespace sp::io {

class NearEnd {
 public:
  virtual std::string near_ip() const = 0;

 protected:
  ~NearEnd() = default;
};

// Empty: the socket does not know.
inline std::string near_ip_of(const Socket& socket) {
  const auto* const end = dynamic_cast<const NearEnd*>(&socket);
  return end == nullptr ? std::string() : end->near_ip();
}

}  // namespace sp::io
