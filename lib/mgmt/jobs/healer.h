// Healer: proposes HealDisks when mgmt/healing.h says that it is due and fits, and undoes it for
// disks that are back. Every management service watches and judges, so that each can tell sp-status
// why healing waits. Only the active one proposes. It looks only while a disk is down or back.
// Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>

#include "mgmt/healing.h"
#include "mgmt/usage.h"
#include "platform/base/lifetime.h"
#include "platform/io/reactor.h"

namespace sp::api {

struct Core;

class Healer {
 public:
  explicit Healer(std::shared_ptr<Core> core);
  void map_changed();

 private:
  struct Attempt {  // at most one runs
    bool undo = false;
    Usage usage{};
    std::vector<member::ServiceReport> reports{};
  };
  struct Retry {
    io::Instant at{INT64_MIN / 2};
    io::Duration pause{};
  };
  void look();
  std::vector<HealingVerdict> due(bool undo) const;
  void count();
  void ask_reports();
  void decide();
  std::optional<map::HealDisks> fitting_command(const HealingVerdict& verdict);
  void propose(const map::HealDisks& command);
  void end_attempt(bool has_turn);

  std::shared_ptr<Core> core_;
  io::Timer timer_;
  std::optional<Attempt> attempt_;
  Retry heal_retry_, undo_retry_;
  io::Instant leased_;  // when it last looked at a map that was known to be current
  Lifetime lifetime_;
};

}  // namespace sp::api
