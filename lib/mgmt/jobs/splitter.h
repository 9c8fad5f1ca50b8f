// Splitter: proposes the steps of mgmt/split_plan.h, one at a time, while this service is the
// active one. It keeps nothing that the map does not say, so another service continues at any
// point. Thread rule: one reactor.
#pragma once
#include <memory>
#include <vector>

#include "cluster/member/member.h"
#include "mgmt/usage.h"
#include "platform/base/lifetime.h"
#include "platform/io/reactor.h"

namespace sp::api {

struct Core;

class Splitter {
 public:
  explicit Splitter(std::shared_ptr<Core> core);
  void map_changed();

 private:
  void look(const std::vector<member::ServiceReport>* reports);
  void count(GroupId group);
  void decide(GroupId id);
  void propose(const map::SplitSets& command, bool has_turn);
  void look_after(io::Duration pause);

  std::shared_ptr<Core> core_;
  io::Timer timer_;
  bool is_busy_ = false;  // a command, a count or a request for reports is open
  Usage usage_;           // these two: from count() to decide()
  std::vector<member::ServiceReport> reports_;
  Lifetime life_;
};

}  // namespace sp::api
