#include "backup/sites/tier_run.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/tenants.h"
#include "backup/sites/reading.h"
#include "backup/sites/tier_copy.h"
#include "backup/volumecare/lock.h"
#include "backup/volumecare/look.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/tier_plan.h"
#include "cluster/map/lock.h"
#include "cluster/map/loss_rules.h"

namespace sp::sites {

namespace {

VolumeId id_of_row(const care::Row& row) { return static_cast<VolumeId>(row.serial); }

Error point_has_changed() { return {Code::stale, "the point has changed meanwhile"}; }

api::LimitsWish wish_for(const map::Limits& limits, const map::Limits& before) {
  const uint64_t divisor = limits.iops_in_thousandths ? 1000 : 1;
  api::LimitsWish wish{.iops = api::Fields::Limit{limits.iops / divisor,
                                                  static_cast<uint32_t>(limits.iops % divisor)},
                       .bandwidth = api::Fields::Limit{limits.bytes_per_second},
                       .guaranteed_iops = limits.guaranteed_iops,
                       .type = limits.per_gib ? "perGiB" : "total"};
  // A service of the previous release refuses members that it does not know.
  for (size_t i = 0; i < wish.fine.size(); ++i)
    if (limits.fine.values[i] != before.fine.values[i] || limits.fine.values[i] != 0)
      wish.fine[i] = api::Fields::Limit{limits.fine.values[i]};
  return wish;
}

class TierRun {
 public:
  TierRun(Home& home, keeper::Process& process, io::Duration patience)
      : home_(home),
        process_(process),
        patience_(patience),
        lock_(home.client(), process, tier_lock_bucket) {}

  Task<TierReport> run();

 private:
  using Chain = care::TierPlan::Chain;

  Task<Status> work();
  Task<Status> tidy();
  Task<Status> follow(const Chain* chain);
  Task<Status> copy_point(const Chain* chain, const care::Point* point);
  Task<Status> release(const Chain* chain, const care::Point* point);
  Task<Status> switch_over(const Chain* chain, const care::Point* point);
  Task<Status> make_like(VolumeId copy, care::Row original, map::Limits limits);
  Task<Status> drop_ending(VolumeId copy);
  Task<> note_outcome(const Chain* chain, Status outcome);
  void choose_base(const Chain& chain, const care::Row& snapshot, TierCopy& copy) const;
  const map::Volume* copy_of(const care::Row& original, const std::string& tier) const;
  TierReport::Action& action_of(const Chain& chain, const care::Point& point);
  // A deletion is refused if the policies have changed since the plan was made.
  api::SpPurge purge_of(const std::vector<care::Row>& snapshots) const {
    api::SpPurge purge = keeper::purge_snapshots(snapshots);
    purge.now = true;
    purge.buckets = std::map<std::string, uint64_t>{
        {care::config_bucket, view_.versions.at(care::config_bucket)}};
    return purge;
  }
  bool has_new_policies() const {
    const auto bucket = home_.map().buckets.find(care::config_bucket);
    return bucket != home_.map().buckets.end() &&
           bucket->second.version > view_.versions.at(care::config_bucket);
  }

  Home& home_;
  keeper::Process& process_;
  const io::Duration patience_;
  keeper::Lock lock_;
  keeper::View view_;
  care::TierPlan plan_;
  std::map<std::string, VolumeId> copies_;  // by tag::copy
  std::map<uint64_t, size_t> actions_;      // places in the report, by the serial of the point
  TierReport report_;
};

// Null: it has none that is intact.
const map::Volume* TierRun::copy_of(const care::Row& original, const std::string& tier) const {
  const auto at = copies_.find(care::copy_tag_of(original));
  const map::Volume* const copy = at == copies_.end() ? nullptr : home_.row(at->second);
  const bool is_intact = copy != nullptr && copy->template_name == tier &&
                         !map::may_have_lost_data(home_.map(), *copy);
  return is_intact ? copy : nullptr;
}

// The nearest older snapshot that has a copy, or else the nearest newer one.
void TierRun::choose_base(const Chain& chain, const care::Row& snapshot, TierCopy& copy) const {
  const map::Volume* const own = home_.row(id_of_row(snapshot));
  for (const care::Point& point : *chain.series) {
    const care::Row* const other = point.of_volume(snapshot.tag(care::tag::volume));
    if (own == nullptr || other == nullptr) continue;
    const map::Volume* const base = home_.row(id_of_row(*other));
    const map::Volume* const base_copy = copy_of(*other, chain.tier);
    if (base == nullptr || base_copy == nullptr || !can_compare(*own, *base)) continue;
    copy.base = base->id;
    copy.base_copy = base_copy->id;
    if (base->id < own->id) return;
  }
}

TierReport::Action& TierRun::action_of(const Chain& chain, const care::Point& point) {
  const auto [at, is_new] = actions_.try_emplace(point.serial, report_.actions.size());
  if (is_new)
    report_.actions.push_back(
        {care::shown_entity(view_.estate, point.entity), point.slot, chain.tier});
  return report_.actions[at->second];
}

Task<Status> TierRun::copy_point(const Chain* chain, const care::Point* point) {
  for (const care::Row& snapshot : point->snapshots) {
    if (!care::needs_copy(snapshot, chain->tier) || copy_of(snapshot, chain->tier) != nullptr)
      continue;
    SP_AWAIT_CHECK(lock_.renew());
    TierCopy copy{.original = id_of_row(snapshot), .tier = chain->tier, .patience = patience_};
    copy.keep_lock = [this] { return lock_.renew(); };
    choose_base(*chain, snapshot, copy);
    SP_AWAIT_VALUE(const auto copied, copy_to_tier(home_, copy));
    if (!copied.ok() && home_.row(copy.original) == nullptr) co_return point_has_changed();
    SP_CO_CHECK(copied);
    copies_[care::copy_tag_of(snapshot)] = copied->snapshot;
    action_of(*chain, *point).content_bytes += copied->content_bytes;
  }
  co_return {};
}

// The tags come before the tenant, so that the copy never counts for a quota. A change of the
// tenant removes a tag, so they come again afterwards.
Task<Status> TierRun::make_like(VolumeId copy, care::Row original, map::Limits limits) {
  const care::Tags wanted = care::tags_of_copy(original, copy);
  for (int round = 0; round < 2; ++round) {
    const map::Volume* const row = home_.row(copy);
    if (row == nullptr) co_return point_has_changed();
    api::SnapshotUpdate update{.snapshot = home_.path_of(copy)};
    for (const auto& [key, value] : row->tags)
      if (!wanted.contains(key) && key != map::lock_tag) update.tags[key] = "";
    for (const auto& [key, value] : wanted)
      if (api::tag_of(*row, key) != value) update.tags[key] = value;
    if (row->limits != limits) update.limits = wish_for(limits, row->limits);
    const bool has_tenant = row->tenant == original.tenant.name;
    if (!update.tags.empty() || !update.limits.empty()) SP_AWAIT_CHECK(home_.change(update));
    if (has_tenant) break;
    const api::SpVolumeSetTenant assign{update.snapshot, original.tenant.name};
    SP_AWAIT_CHECK(home_.change(assign));
  }
  co_return {};
}

// The plan may be hours old, so the map decides.
Task<Status> TierRun::switch_over(const Chain* chain, const care::Point* point) {
  std::vector<care::Row> originals;
  std::vector<map::Limits> limits;
  for (const care::Row& planned : point->snapshots) {
    const map::Volume* const row = home_.row(id_of_row(planned));
    if (row == nullptr) co_return point_has_changed();
    care::Row original = row_of(home_.map(), *row);
    if (care::must_stay(original) || map::has_lost_since(home_.map(), row->group, row->created_ms))
      co_return point_has_changed();
    if (!care::needs_copy(original, chain->tier)) continue;
    originals.push_back(std::move(original));
    limits.push_back(row->limits);
  }
  std::vector<VolumeId> copies;
  for (size_t i = 0; i < originals.size(); ++i) {
    const map::Volume* const copy = copy_of(originals[i], chain->tier);
    if (copy == nullptr) co_return point_has_changed();
    copies.push_back(copy->id);
    SP_AWAIT_CHECK(make_like(copies.back(), originals[i], limits[i]));
  }
  const auto is_ready = [&](const care::Row& original) {
    const map::Volume* const copy = copy_of(original, chain->tier);
    const map::Volume* const row = home_.row(id_of_row(original));
    return copy != nullptr && row != nullptr && copy->tenant == row->tenant;
  };
  if (!std::ranges::all_of(originals, is_ready)) co_return point_has_changed();
  SP_AWAIT_CHECK(home_.change(purge_of(originals)));
  action_of(*chain, *point).has_moved = true;
  for (const VolumeId copy : copies) SP_AWAIT_DONE(io::best_effort(drop_ending(copy)));
  co_return {};
}

// A hold or a revert that has looked already would name snapshots that are gone.
Task<Status> TierRun::release(const Chain* chain, const care::Point* point) {
  keeper::Lock care_lock(home_.client(), process_);
  Task<Status> taken = care_lock.take(patience_);
  while (!taken.is_done()) {
    SP_AWAIT_DONE(io::wait_at_most(home_.host().reactor, taken, keeper::lock_renewal));
    SP_AWAIT_CHECK(lock_.renew());
  }
  if (const Status status = taken.take(); !status.ok())
    co_return status.error().code() == Code::transient ? Status(point_has_changed()) : status;
  SP_AWAIT_VALUE(const Status switched, switch_over(chain, point));
  SP_AWAIT_DONE(care_lock.give_back());
  co_return switched;
}

Task<Status> TierRun::drop_ending(VolumeId copy) {
  const map::Volume* const row = home_.row(copy);
  if (row == nullptr || !row->name.ends_with(care::copy_ending)) return Status();
  return home_.change(api::SnapshotUpdate{
      .snapshot = home_.path_of(copy),
      .rename = row->name.substr(0, row->name.size() - care::copy_ending.size())});
}

Task<Status> TierRun::follow(const Chain* chain) {
  const std::vector<care::TierPlan::Step>& steps = chain->steps;
  for (size_t i = 0; i <= steps.size() && !has_new_policies(); ++i) {
    if (i < steps.size()) SP_AWAIT_CHECK(copy_point(chain, steps[i].point));
    if (i > 0 && steps[i - 1].leaves) SP_AWAIT_CHECK(release(chain, steps[i - 1].point));
  }
  co_return {};
}

// The oldest point that still waits gets the tag.
Task<> TierRun::note_outcome(const Chain* chain, Status outcome) {
  if (!outcome.ok() && outcome.error().code() == Code::stale) co_return;  // the next plan sees it
  std::string fault;
  if (!outcome.ok()) {
    fault = care::short_reason_tag(outcome.error().message());
    report_.problems.push_back({care::shown_entity(view_.estate, chain->series->front().entity),
                                fmt::format("its older points do not move to template '{}': {}",
                                            chain->tier, outcome.error().message())});
  }
  VolumeId waiting = 0;
  for (const care::TierPlan::Step& step : chain->steps)
    for (const care::Row& snapshot : step.point->snapshots)
      if (waiting == 0 && home_.row(id_of_row(snapshot)) != nullptr) waiting = id_of_row(snapshot);
  for (const care::Point& point : *chain->series) {
    for (const care::Row& snapshot : point.snapshots) {
      const VolumeId id = id_of_row(snapshot);
      const Pairs tags{{care::tag::tier_fault, id == waiting ? fault : ""}};
      if (id == waiting || snapshot.tags.contains(care::tag::tier_fault))
        SP_AWAIT_DONE(io::best_effort(home_.tag_snapshot(id, tags)));
    }
  }
}

// What fails here is in the next plan again.
Task<Status> TierRun::tidy() {
  for (const care::Row* const landing : plan_.stray_landings) {
    SP_AWAIT_CHECK(lock_.renew());
    SP_AWAIT_DONE(io::best_effort(home_.remove_volume(id_of_row(*landing))));
  }
  for (const care::Row* const copy : plan_.stray_copies) {
    SP_AWAIT_CHECK(lock_.renew());
    const std::vector<care::Row> rows{*copy};
    SP_AWAIT_DONE(io::best_effort(home_.change(purge_of(rows))));
  }
  for (const care::Row* const copy : plan_.misnamed) {
    SP_AWAIT_CHECK(lock_.renew());
    SP_AWAIT_DONE(io::best_effort(drop_ending(id_of_row(*copy))));
  }
  const Pairs no_fault{{care::tag::tier_fault, ""}};
  for (const care::Row* const snapshot : plan_.stale_faults) {
    SP_AWAIT_CHECK(lock_.renew());
    SP_AWAIT_DONE(io::best_effort(home_.tag_snapshot(id_of_row(*snapshot), no_fault)));
  }
  co_return {};
}

Task<Status> TierRun::work() {
  SP_AWAIT_CHECK(lock_.take(patience_));
  SP_AWAIT(view_, keeper::look(home_.client(), process_, std::nullopt));
  plan_ = care::plan_tiers(view_.estate, view_.now);
  SP_AWAIT_CHECK(tidy());
  for (const auto& [original, copy] : view_.estate.copies)
    if (std::ranges::count(plan_.stray_copies, &copy) == 0) copies_[original] = id_of_row(copy);
  for (const Chain& chain : plan_.chains) {
    if (has_new_policies()) break;
    SP_AWAIT_VALUE(const Status outcome, follow(&chain));
    SP_AWAIT_CHECK(lock_.renew());
    SP_AWAIT_DONE(note_outcome(&chain, outcome));
  }
  co_return {};
}

Task<TierReport> TierRun::run() {
  SP_AWAIT_VALUE(const Status outcome, work());
  if (!outcome.ok()) report_.ended_by = outcome.error();
  SP_AWAIT_DONE(lock_.give_back());
  co_return std::move(report_);
}

}  // namespace

Task<TierReport> move_to_tiers(Home& home, keeper::Process& process, io::Duration patience) {
  TierRun run(home, process, patience);
  SP_AWAIT_RETURN(run.run());
}

}  // namespace sp::sites
