#include "sim/check/liveness.h"

#include <algorithm>

#include "sim/check/recoverable.h"

namespace sp::sim {

namespace {
constexpr auto flows_within = std::chrono::seconds(1);
}

std::string Liveness::look(const std::map<DiskId, std::set<Atlas::Mark>>& spoiled) {
  const io::Instant now = cluster_.world.now();
  Situation situation = cluster_.situation();
  situation.spoiled = spoiled;
  if (!situation.same_as(judged_) || verdicts_.empty()) {
    verdicts_ = recoverable(situation);
    judged_ = std::move(situation);
  }
  for (const Verdict& verdict : verdicts_) {
    Volume& volume = volumes_[verdict.volume];
    const bool must = verdict.excuse.empty();
    if (!must || !volume.must || verdict.grounds != volume.grounds) volume.since = now;
    volume.must = must;
    volume.grounds = verdict.grounds;
    const io::Duration must_for = now - volume.since;
    const Wait wait = cluster_.wait_of(verdict.volume);
    volume.flows = must && must_for > flows_within && wait.age < flows_within;
    if (must && wait.is_too_long(must_for))
      return "nothing excuses a standstill of volume " + std::to_string(verdict.volume) + " (" +
             volume.grounds + "), but " + cluster_.wait_text(verdict.volume) + cluster_.waiting();
  }
  return "";
}

bool Liveness::at_ease() const {
  return std::all_of(volumes_.begin(), volumes_.end(),
                     [](const auto& entry) { return entry.second.flows; });
}

}  // namespace sp::sim
