// Purger: proposes the deletions that this service makes without a request. The simulator has them
// agreed late, as when no beacon leads for a while. Thread rule: one reactor.
#pragma once
#include <functional>
#include <list>
#include <memory>

#include "cluster/map/command.h"
#include "platform/io/reactor.h"

namespace sp::api {

struct Core;

class Purger {
 public:
  explicit Purger(std::shared_ptr<Core> core) : core_(std::move(core)) {}
  // `over`: it is agreed or refused, or its outcome is unknown.
  void propose(map::Command command, std::function<void()> over);

 private:
  std::shared_ptr<Core> core_;
  std::list<io::Timer> late_;
};

}  // namespace sp::api
