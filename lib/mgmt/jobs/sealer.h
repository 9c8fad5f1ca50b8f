// Sealer: proposes the steps of mgmt/sealing.h, one at a time. It runs in every management service,
// because the active one may be on a new node that cannot open the secrets yet. A step that another
// service has overtaken is stale. Thread rule: one reactor.
#pragma once
#include <memory>
#include <string>

#include "platform/base/lifetime.h"
#include "platform/io/reactor.h"

namespace sp::api {

struct Core;

class Sealer {
 public:
  explicit Sealer(std::shared_ptr<Core> core);
  void map_changed();

 private:
  std::string situation() const;  // changes whenever there may be a new step
  void look();

  std::shared_ptr<Core> core_;
  io::Timer timer_;
  std::string seen_;  // the situation in which the timer was set
  bool is_busy_ = false;
  Lifetime life_;
};

}  // namespace sp::api
