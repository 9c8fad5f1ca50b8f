#include "model/year/freezes.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::year {

namespace {

struct FreezeOutcome {
  const char* name;
  keeper::Freeze::State state;  // at the end
};

const std::vector<FreezeOutcome>& freeze_outcomes() {
  const Status well, failed = Error(Code::failed, "has failed");
  static const std::vector<FreezeOutcome> all = {
      {"freeze holds", {well, well}},
      {"freeze fails", {failed, well}},
      {"freeze hangs", {Error(Code::timed_out, "was killed"), well}},
      {"freeze does not start", {Error(Code::not_found, "is missing"), failed}},
      {"freeze expires", {well, well, well, true}},
      {"freeze is ended by the guest", {well, well, failed}},
      {"thaw fails", {well, failed}}};
  return all;
}

}  // namespace

// The command learns only after its own thaw() how the freeze has ended.
class Freezes::Drawn final : public keeper::Freeze {
 public:
  Drawn(const State& end, bool waits_for_thaw, std::function<void()> meanwhile)
      : end_(end),
        now_(waits_for_thaw ? State{end.frozen} : end),
        meanwhile_(std::move(meanwhile)) {}
  const State& poll() override { return now_; }
  void thaw() override {
    if (meanwhile_) meanwhile_();
    now_ = end_;
  }

 private:
  const State end_;
  State now_;
  const std::function<void()> meanwhile_;
};

void Freezes::begin_run(ModelSite& site, std::function<void()> meanwhile) {
  site_ = &site;
  meanwhile_ = std::move(meanwhile);
  last_before_run_ = site.cluster.map().cluster.volume_last;
  broken_in_run_.clear();
}

Result<std::unique_ptr<keeper::Freeze>> Freezes::begin(const keeper::HookJob& job) {
  const size_t count = freeze_outcomes().size(), drawn = random_.below(4 * count);
  const FreezeOutcome& outcome = freeze_outcomes()[drawn < count ? drawn : 0];
  const bool holds = &outcome == freeze_outcomes().data();
  ++tally_[outcome.name];
  if (job.wants_point && !holds)
    broken_in_run_.insert(
        machine_in(site_->cluster, static_cast<VolumeId>(job.entity->volumes[0].serial)));
  const bool waits_for_thaw = job.wants_point && outcome.state.frozen->ok();
  return std::unique_ptr<keeper::Freeze>(
      std::make_unique<Drawn>(outcome.state, waits_for_thaw, holds ? nullptr : meanwhile_));
}

void Freezes::end_run() {
  for (const SeenPoint& point : points_at(*site_)) {
    if (!point.received && point.snapshots[0] > last_before_run_ &&
        broken_in_run_.contains(point.machine))
      unfrozen_.emplace(point.machine, point.time_s);
  }
}

std::string Freezes::check(const ModelSite& site) const {
  for (const SeenPoint& point : points_at(site)) {
    const bool is_marked = std::ranges::any_of(point.snapshots, [&site](VolumeId id) {
      const auto& tags = site.cluster.map().volumes.at(id).tags;
      return tags.contains(care::tag::unfrozen) || tags.contains(care::tag::sent_unfrozen);
    });
    if (is_marked != unfrozen_.contains({point.machine, point.time_s}))
      return fmt::format("the point {} of {} at {} {}", point.slot, point.label, site.name,
                         is_marked ? "is called unfrozen" : "was not frozen, and looks good");
  }
  return "";
}

}  // namespace sp::year
