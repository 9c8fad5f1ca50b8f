// The timers of sp-backup in a year. All three clusters share one store, which often fails.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/stores/damage_record.h"
#include "model/year/year.h"

namespace sp::year {

MachineId machine_of_listed(const ListedPoint& point) {
  return machine_of(point.contents[0].at(0));
}

bool Year::draw_store_faults() {
  MemoryStore::Faults& faults = backups_->store.faults;
  switch (random_.below(16)) {
    case 0: faults.failing_percent = 100; break;
    case 1:
    case 2: faults.failing_percent = 5; break;
    case 3: faults.is_full = true; break;
    case 4: faults.refuses_deletions = true; break;
    case 5: faults.lists_no_points = true; break;
    case 6:
    case 7:
    case 8: backups_->steps_left = random_.below(60); break;
    default: return false;
  }
  return true;
}

void Year::upload_to_store(Place& place) {
  const bool is_faulty = draw_store_faults();
  const sites::Report report = backups_->run(*place.site);
  const auto home = place.site->home();
  if (std::exchange(backups_->store.faults, {}).lists_no_points)
    must(calendar_.wait(stores::accept_losses(*home, store_name)), "accept the loss");
  if (const auto losses = calendar_.wait(stores::recorded_losses(*home, store_name));
      !losses->empty())
    fail(fmt::format("the store has lost nothing, but the alarm at {} says: {}", place.site->name,
                     losses->front()));
  note(place, "store run", report.status());
  for (const sites::Outcome& one : report.outcomes)
    note(place, "stored " + one.how, one.status, one.entity + " " + one.label);
  if (is_faulty) return;
  must(report.status(), "sp-backup run");
  must(backups_->run(*place.site).status(), "sp-backup run");  // after a point that was resumed
  const std::vector<ListedPoint> listed = backups_->listed();
  auto living = machines_at(*place.site);
  for (const SeenPoint& point : points_at(*place.site)) {
    if (point.received || point.dated || living.erase(point.machine) == 0 || !point.has_policy)
      continue;
    const auto is_it = [&](const ListedPoint& one) {
      return one.slot == point.slot && machine_of_listed(one) == point.machine;
    };
    if (calendar_.now_s() - point.time_s < hour_s && std::ranges::none_of(listed, is_it))
      fail(fmt::format("point {} of {} is not in the store", point.slot, point.label));
  }
}

void Year::prune_the_store(Place& place) {
  const std::vector<ListedPoint> before = backups_->listed();
  const bool is_faulty = draw_store_faults();
  const sites::Report report = backups_->prune(*place.site, {.past_brake = true});
  const auto home = place.site->home();
  if (std::exchange(backups_->store.faults, {}).lists_no_points)
    must(calendar_.wait(stores::accept_losses(*home, store_name)), "accept the loss");
  note(place, "store prune", report.status());
  for (const sites::Outcome& one : report.outcomes)
    note(place, "pruned " + one.how, one.status, one.entity + " " + one.label);
  if (!is_faulty) must(report.status(), "sp-backup prune");
  std::set<std::string> left;
  for (const ListedPoint& point : backups_->listed()) left.insert(point.id);
  const std::string own = api::location_id(place.site->cluster.map().cluster.id);
  std::map<MachineId, uint32_t> newer;
  for (auto point = before.rbegin(); point != before.rend(); ++point) {
    const MachineId machine = machine_of_listed(*point);
    const bool may_expire =
        oracle_.may_expire({.machine = machine}, place.gold.remote_after_delete_s) &&
        !machines_at(*place.site).contains(machine);
    const bool is_promised =
        point->cluster != own || (newer[machine]++ < place.gold.last && !may_expire);
    if (is_promised && !left.contains(point->id))
      fail(fmt::format("{} has deleted the stored point {} of {}, which was promised",
                       place.site->name, point->slot, point->entity));
  }
}

void Year::use_store() {
  for (Place& place : places_) {
    if (!place.timers_run) continue;
    upload_to_store(place);
    prune_the_store(place);
  }
  must(backups_->check_restores(), "restore from the store");
}

}  // namespace sp::year
