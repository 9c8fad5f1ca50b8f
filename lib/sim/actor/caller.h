// Caller: an administrator whom a scenario drives one step at a time. Each step lets the world run
// until it has ended. Thread rule: the world's.
#pragma once
#include <string>

#include "sim/cluster/advance.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class Caller {
 public:
  static constexpr auto patience = std::chrono::seconds(60);

  // `name` stands before each call in the log.
  Caller(Cluster& cluster, std::string name, Advance advance);

  // Code::refused: nothing has changed. Code::timed_out: the outcome is not known.
  Status post(const std::string& path, const std::string& json = "");
  Status wait(io::Duration time);

 private:
  Cluster& cluster_;
  std::string name_;
  Advance advance_;
};

// For calls that may be refused, as during a move.
Status unless_refused(Status status);

}  // namespace sp::sim
