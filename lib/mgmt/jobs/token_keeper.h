// TokenKeeper: gives the Gate the tokens of the map and the time of the cluster. It also has the
// last use of each token agreed, seldom, so that it outlives this service. It does nothing in an
// Api without a Gate. Thread rule: the reactor's.
#pragma once
#include <memory>
#include <vector>

#include "mgmt/core.h"

namespace sp::api {

class TokenKeeper {
 public:
  explicit TokenKeeper(std::shared_ptr<Core> core);
  void follow(const std::vector<map::Change>& changes);  // none: the map came whole

 private:
  void look();
  void tell_facts();
  void propose_uses();

  std::shared_ptr<Core> core_;
  std::shared_ptr<Gate> gate_;
  io::Timer timer_;
  io::Instant next_proposal_;
};

}  // namespace sp::api
