// Witness: what a beacon tells the audit log about commands, and which commands that concerns.
// Thread rule: the reactor of the beacon. No function blocks.
#pragma once
#include <optional>
#include <vector>

#include "cluster/map/command.h"
#include "platform/base/result.h"

namespace sp::map {

// False for the cluster's own bookkeeping, such as epochs and progress.
bool is_audited(const Command& command);

// The bytes of the command with `service` as its Author, where it is audited and the feature level
// allows that. Only a management service may name a token. Nothing: the bytes stay as they are.
std::optional<std::vector<std::byte>> with_author(const Command& command, const Map& map,
                                                  ServiceId service, int64_t now_ms);

class Witness {
 public:
  virtual ~Witness() = default;
  // The entries up to this index were in the Raft log before the start.
  virtual void started(uint64_t last_index) = 0;
  // These two surround the application of each command. `origin` is the node that proposed it.
  virtual void applying(const Map& map, const Command& command) = 0;
  virtual void applied(const Map& map, const Command& command, NodeId origin, const Status& status,
                       const std::vector<Change>& changes) = 0;
  virtual void skipped_to(const Map& map) = 0;  // a snapshot has replaced the state
  virtual void refused(const Map& map, const Command& command, ServiceId service) = 0;
  // Called often. Returns what the beacon shall propose.
  virtual std::optional<Command> tick(const Map& map) = 0;
};

}  // namespace sp::map
