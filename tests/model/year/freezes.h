// Freezes: the freeze hooks of a year. Each outcome is drawn, and each point's mark is compared
// with what has happened to its machine. Thread rule: one simulated world.
#pragma once
#include "backup/volumecare/freezing.h"
#include "model/year/oracle.h"
#include "platform/io/random.h"

namespace sp::year {

class Freezes final : public keeper::Hooks {
 public:
  Freezes(io::SeededRandom& random, std::map<std::string, uint64_t>& tally)
      : random_(random), tally_(tally) {}

  // Around a run of the policies. `meanwhile` runs during some thaws, as another timer may.
  void begin_run(ModelSite& site, std::function<void()> meanwhile);
  void end_run();
  Result<std::unique_ptr<keeper::Freeze>> begin(const keeper::HookJob& job) override;

  // What is wrong with the marks of the points at a site, wherever they were taken.
  std::string check(const ModelSite& site) const;

 private:
  class Drawn;
  io::SeededRandom& random_;
  std::map<std::string, uint64_t>& tally_;
  ModelSite* site_ = nullptr;
  std::function<void()> meanwhile_;
  VolumeId last_before_run_ = 0;
  std::set<MachineId> broken_in_run_;
  std::set<std::pair<MachineId, int64_t>> unfrozen_;  // points, by their machine and time
};

}  // namespace sp::year
