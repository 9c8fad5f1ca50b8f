// An actor: somebody who uses the API of the cluster beside the workload and the faults of a run.
#pragma once
#include <string>

namespace sp::sim {

class Actor {
 public:
  virtual ~Actor() = default;

  virtual void start() = 0;  // once the cluster is there
  // The faults are over: it finishes or takes back what it has begun.
  virtual void clear() = 0;
  virtual bool cleared() const { return waits_for().empty(); }
  virtual std::string waits_for() const = 0;  // while it is not cleared
  // What is wrong, or nothing. Called after each step of the run.
  virtual std::string check() { return {}; }
};

}  // namespace sp::sim
