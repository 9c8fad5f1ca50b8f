// TurnMeter: counts the turns of each simulated process, and the CPU time of this thread that they
// take. A turn is one event, with the work of the simulated disk or network for it. Thread rule:
// that of the world, which outlives the meter.
#pragma once
#include <vector>

#include "platform/io/sim/world.h"

namespace sp::sim {

class TurnMeter final : private io::SimTurns {
 public:
  struct Use {
    uint64_t turns = 0;
    io::Duration cpu{}, longest{};
  };

  // `charges`: a process stands still for as long as it has computed, as on a core of its own. Then
  // a run cannot be repeated.
  TurnMeter(io::SimWorld& world, bool charges);
  ~TurnMeter() override;
  TurnMeter(const TurnMeter&) = delete;
  TurnMeter& operator=(const TurnMeter&) = delete;

  Use of(const io::SimHost& host) const;  // since the last reset
  void reset();

 private:
  struct Account {
    Use use;
    io::Duration owed{};  // not charged yet
  };
  void begins() override;
  void ended(io::SimHost& host) override;

  io::SimWorld& world_;
  bool charges_;
  io::Duration reading_;  // what one look at the clock takes
  io::Duration began_{};
  std::vector<Account> accounts_;  // by SimHost::index
};

}  // namespace sp::sim
