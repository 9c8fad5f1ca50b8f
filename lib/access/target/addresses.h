// Addresses: the IP addresses that float to this node. Thread rule: the reactor's.
#pragma once
#include <chrono>
#include <string>

#include "platform/base/result.h"

namespace sp::target {

class Addresses {
 public:
  static constexpr auto hold_interval = std::chrono::milliseconds(500);
  virtual ~Addresses() = default;  // drops what it holds

  // When this returns, the node has the address and one can listen there. The holder says it again
  // each hold_interval: an address that is not held for some seconds goes by itself, also when the
  // process is dead or stands still. `announce`: neighbours are told where it is. That is asked for
  // again and again, since an earlier holder that wakes up may answer them once more.
  virtual Status hold(const std::string& ip, uint8_t prefix, bool announce) = 0;
  virtual void drop(const std::string& ip) = 0;
};

}  // namespace sp::target
