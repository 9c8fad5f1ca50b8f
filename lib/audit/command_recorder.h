// CommandRecorder: writes the commands that a beacon applies to the audit log. Every voter does so,
// which keeps each change on record when a node is lost. Thread rule: one reactor.
#pragma once
#include <memory>

#include "audit/monitor.h"
#include "cluster/map/witness.h"

namespace sp::audit {

class CommandRecorder final : public map::Witness {
 public:
  // `always`: also while the node does not vote.
  CommandRecorder(io::Host& host, std::shared_ptr<Store> store, NodeId self, bool always);

  void started(uint64_t last_index) override { replayed_through_ = last_index; }
  void applying(const map::Map& map, const map::Command& command) override;
  void applied(const map::Map& map, const map::Command& command, NodeId origin,
               const Status& status, const std::vector<map::Change>& changes) override;
  void skipped_to(const map::Map& map) override;
  void refused(const map::Map& map, const map::Command& command, ServiceId service) override;
  std::optional<map::Command> tick(const map::Map& map) override { return monitor_.tick(map); }

 private:
  bool is_recording(const map::Map& map) const;

  io::Host& host_;
  std::shared_ptr<Store> store_;
  NodeId self_;
  bool always_;
  Monitor monitor_;
  uint64_t replayed_through_ = 0;
  std::optional<Record> begun_;  // has the names that volumes had before the command
};

}  // namespace sp::audit
