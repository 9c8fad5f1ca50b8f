// What metrics call a service. Pure.
#pragma once
#include <string>

#include "platform/base/ids.h"

namespace sp::meter {

struct ServiceName {
  std::string kind;  // "server"
  std::string name;  // "server-1"; of kinds that a node has once, the kind
};

// Without `is_target` a further client is called "attach", also with the number of a target.
ServiceName name_of(ServiceId service, bool is_target);

}  // namespace sp::meter
