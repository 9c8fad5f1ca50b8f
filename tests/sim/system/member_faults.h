// The faults of sp-sim, in each member of a SystemRig. Each member draws its own weights. Its nodes
// neither join nor leave.
#pragma once
#include <set>

#include "platform/base/checksum.h"
#include "sim/fault/cluster_faults.h"
#include "system_rig.h"

namespace sp::sim {

class MemberFaults {
 public:
  MemberFaults(SystemRig& rig, uint64_t seed) : rig_(rig) {
    for (size_t i = 0; i < rig.size(); ++i) {
      const uint64_t own = mix64(seed) + i;
      std::vector<Fault> plan = plan_faults(own, Knobs(own, {}), part * parts_max);
      std::erase_if(plan, [](const Fault& fault) {
        return fault.kind == FaultKind::join || fault.kind == FaultKind::leave;
      });
      members_.emplace_back(rig.member(i), std::move(plan));
    }
    rig.each_turn["faults"] = [this] { look(); };
  }
  ~MemberFaults() {
    rig_.each_turn.erase("faults");
    for (size_t i = 0; i < rig_.size(); ++i) {
      rig_.member(i).may_start = nullptr;
      rig_.member(i).may_open_anew = nullptr;
    }
  }
  MemberFaults(const MemberFaults&) = delete;
  MemberFaults& operator=(const MemberFaults&) = delete;

  // The next few seconds of the plans of these members.
  void start(const std::set<size_t>& members) {
    REQUIRE_LT(parts_, parts_max);
    for (const size_t i : members) {
      rig_.member(i).replaces_disks = false;  // heal() has turned it on
      members_[i].start(part * parts_, part * (parts_ + 1));
    }
    ++parts_;
  }

  // Returns when each member has all its copies again. start() may follow.
  void heal() {
    for (ClusterFaults& faults : members_) faults.heal();
    for (size_t i = 0; i < members_.size(); ++i) {
      const auto unsettled = [&] { return members_[i].unsettled() + rig_.member(i).unsettled(); };
      rig_.within(SystemRig::patience, [&] { return unsettled().empty(); });
      REQUIRE_MESSAGE(unsettled().empty(), SystemRig::name(i), ": ", unsettled());
    }
  }

 private:
  static constexpr auto part = std::chrono::seconds(3);
  static constexpr int parts_max = 8;
  static constexpr auto check_every = std::chrono::milliseconds(20);
  static constexpr int checks_per_tending = 10;

  void look() {
    if (rig_.world().now() < next_check_) return;
    next_check_ = rig_.world().now() + check_every;
    const bool tends = ++checks_ % checks_per_tending == 0;
    for (size_t i = 0; i < members_.size(); ++i) {
      const std::string wrong = rig_.member(i).check_now() + members_[i].check();
      if (!wrong.empty()) FAIL(SystemRig::name(i), ": ", wrong);
      if (!tends) continue;
      members_[i].tend();
      rig_.member(i).tend();
    }
  }

  SystemRig& rig_;
  std::deque<ClusterFaults> members_;
  int parts_ = 0, checks_ = 0;
  io::Instant next_check_;
};

}  // namespace sp::sim
