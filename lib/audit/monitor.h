// Monitor: tells the cluster when a service cannot write its audit log. It also puts the newest
// hashes into the service's log, where they can show later that a chain was cut or rewritten.
// Thread rule: one reactor. The Store outlives it.
#pragma once
#include <map>
#include <optional>

#include "audit/store.h"
#include "cluster/map/command.h"
#include "platform/io/host.h"

namespace sp::audit {

class Monitor {
 public:
  Monitor(io::Host& host, const Store& store, ServiceId self)
      : host_(host), store_(store), self_(self) {}
  // Called often. Returns what the service shall propose. It repeats what does not reach the map.
  std::optional<map::Command> tick(const map::Map& map);

 private:
  void log_news(const Health& health);

  io::Host& host_;
  const Store& store_;
  ServiceId self_;
  io::Instant next_look_{INT64_MIN}, next_heads_{INT64_MIN}, next_count_{INT64_MIN};
  std::string logged_why_;
  std::map<std::string, uint64_t> logged_sequences_;
};

}  // namespace sp::audit
