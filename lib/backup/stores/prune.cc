#include "backup/stores/prune.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/stores/byte_count.h"
#include "backup/stores/damage_record.h"
#include "backup/stores/in_use.h"
#include "backup/stores/prune_plan.h"
#include "backup/volumecare/look.h"
#include "backup/volumecare/lookup.h"
#include "platform/base/planted.h"

namespace sp::stores {

namespace {

constexpr int64_t orphans_kept_s = int64_t{7} * 86400;
constexpr size_t unclaimed_lines_max = 20;

struct Pruner {
  Task<Status> run();
  Status check_listing() const;
  Task<Status> look();
  Result<PrunePlan> plan() const;
  Task<Status> read_users();
  bool is_in_use(const StoredPoint& point) const;
  Status check_unused(const StoredPoint& point) const;
  Task<Status> delete_points(PrunePlan planned);
  Task<Status> record_unclaimed();
  Task<Status> find_orphans();
  Task<Status> delete_unreadable();
  Task<Status> delete_point(const StoredPoint* point);
  Task<Status> delete_data(std::string identity);
  Task<Status> delete_stale_names();
  Index& index() { return catalogue.indexes().at(home.id()); }
  bool is_old(int64_t time_s) const {
    return time_s > 0 &&
           time_s + std::max(orphans_kept_s, store.min_delete_delay_s) <= view.now.due_s;
  }

  sites::Home& home;
  ObjectStore& objects;
  const care::StoreConfig& store;
  const PruneOptions& options;
  // Read before the listing, as a run may add a point.
  std::map<uint64_t, LocalPoint> locals = local_points(home.map(), store.name);
  Catalogue catalogue{objects};
  keeper::View view{};
  Names faults{};  // damage that this prune has found
  UseMarks marks{};
  std::set<std::string> used_identities{};
  std::multiset<std::string> stored{};        // identities, once for each point that needs one
  std::map<std::string, uint64_t> orphans{};  // their bytes, by identity
  sites::Report report{};
};

// The data of a point that a listing has left out would look like that of no point.
Status Pruner::check_listing() const {
  for (const auto& [serial, local] : locals) {
    if (!is_lost(local, home, store.name, catalogue)) continue;
    return Error(Code::refused,
                 fmt::format("the store does not list point {} of {}, so nothing is deleted: run "
                             "'sp-backup verify {}'",
                             local.point.slot, local.point.entity, store.name));
  }
  return {};
}

Task<Status> Pruner::read_users() {
  SP_AWAIT(marks, read_use_marks(index(), home.now_s()));
  used_identities = identities_in_use(home.map(), store.name);
  co_return {};
}

// `delete` passes over what the cluster keeps, but not over a restore that is running.
bool Pruner::is_in_use(const StoredPoint& point) const {
  const auto is_used = [this](const StoredSnapshot& snapshot) {
    return used_identities.contains(snapshot.identity);
  };
  return marks.ids.contains(point.name.id) ||
         (options.point.empty() && std::ranges::any_of(point.file.snapshots, is_used));
}

Status Pruner::check_unused(const StoredPoint& point) const {
  if (!is_in_use(point)) return {};
  return Error(Code::transient,
               fmt::format("point {} of {} is being restored: try again when that has ended, or an "
                           "hour after its command was killed",
                           point.slot(), point.entity()));
}

Task<Status> Pruner::look() {
  SP_AWAIT_CHECK(check_marker(objects));
  SP_AWAIT_CHECK(catalogue.read({.cluster = home.id(), .compares_data = options.point.empty()}));
  catalogue.indexes().try_emplace(home.id(), objects, home.id());
  SP_AWAIT(view, keeper::look(home.client(), home.host().clock, std::nullopt));
  SP_AWAIT_CHECK(read_users());
  if (!options.point.empty()) co_return {};
  if (!SP_PLANTED_BUG(stores_believes_empty_listing)) SP_CO_CHECK(check_listing());
  SP_AWAIT(faults, mark_missing_data(index(), catalogue, home.now_s(), options.dry_run));
  if (options.dry_run) co_return {};
  SP_AWAIT_CHECK(record_known_damage(home, store.name, catalogue, locals));
  SP_AWAIT_RETURN(count_points(home, store.name, index(), 0));
}

Result<PrunePlan> Pruner::plan() const {
  SP_CHECK(care::check_fit_to_delete(options.point));
  SP_TRY(const auto chosen, catalogue.find(options.entity, options.point));
  if (!options.point.empty()) {
    PrunePlan planned = plan_deletion(catalogue, chosen);
    for (const StoredPoint* const point : planned.deletions) SP_CHECK(check_unused(*point));
    return planned;
  }
  PruneInput input{catalogue, view.estate, view.now, store.min_delete_delay_s};
  for (const auto& [serial, local] : locals)
    if (local.point.has_tag(care::tag::base + store.name) || local.point.has_tag(care::tag::hold))
      input.pinned_keys.insert(local.key);
  for (const StoredPoint& point : catalogue.points())
    if (is_in_use(point)) input.pinned_keys.insert(point.name.key);
  PrunePlan planned = plan_prune(input);
  if (!options.entity.empty())
    std::erase_if(planned.deletions,
                  [&](const StoredPoint* point) { return std::ranges::count(chosen, point) == 0; });
  planned.unusual = std::min(planned.unusual, planned.deletions.size());
  return planned;
}

Task<Status> Pruner::find_orphans() {
  if (!options.entity.empty() || !catalogue.unreadable().empty()) co_return {};
  if (catalogue.points().empty() && !SP_PLANTED_BUG(stores_believes_empty_listing)) co_return {};
  // The data of a point whose files are lost can still be restored by hand.
  for (const StoredPoint& point : catalogue.points())
    for (const std::string& id : point.file.chain)
      if (!index().entries().contains(id)) co_return {};
  SP_AWAIT(const Names losses, recorded_losses(home, store.name));
  if (!losses.empty()) co_return {};
  std::set<std::string> local;  // a run may upload these at any time
  for (const auto& [serial, one] : locals)
    local.insert(one.identities.begin(), one.identities.end());
  SP_AWAIT(const Objects folders,
           objects.list(data_folder(home.id()), ObjectStore::Depth::one_level));
  for (const Object& folder : folders) {
    const std::string identity = folder.name.substr(0, folder.name.size() - 1);
    if (!folder.name.ends_with('/') || !api::is_identity(identity) || stored.contains(identity) ||
        local.contains(identity))
      continue;
    SP_AWAIT(const Objects parts,
             objects.list(data_folder(home.id(), identity), ObjectStore::Depth::all_files));
    if (!std::ranges::all_of(parts, [this](const Object& part) { return is_old(part.changed_s); }))
      continue;
    for (const Object& part : parts) orphans[identity] += part.size_bytes;
  }
  co_return {};
}

Task<Status> Pruner::delete_data(std::string identity) {
  const std::string folder = data_folder(home.id(), identity);
  SP_AWAIT(const Objects parts, objects.list(folder, ObjectStore::Depth::all_files));
  Names names;
  for (const Object& part : parts) names.push_back(part.name);
  if (!names.empty()) SP_AWAIT_CHECK(objects.remove(folder, std::move(names)));
  co_return {};
}

Task<Status> Pruner::delete_point(const StoredPoint* point) {
  // Without its pin, nobody takes the point for lost, and a run uploads it again if it is the last.
  for (const auto& [serial, local] : locals) {
    if (local.key != point->name.key || options.point.empty()) continue;
    SP_AWAIT_CHECK(tag_as_sent(home, local.point, store.name, ""));
    // That of a deleted machine goes again only to replace a damaged copy.
    const auto first = static_cast<VolumeId>(local.point.snapshots[0].serial);
    if (point->is_damaged())
      SP_AWAIT_CHECK(home.tag_snapshot(first, {{sites::Ending::told_tag(store.name), ""}}));
  }
  SP_AWAIT_CHECK(index().remove_point(point->name.id));
  const bool has_unreadable_copy = std::ranges::any_of(
      catalogue.unreadable(), [point](const auto& one) { return one.name.key == point->name.key; });
  for (const StoredSnapshot& snapshot : point->file.snapshots) {
    stored.erase(stored.find(snapshot.identity));
    if (!stored.contains(snapshot.identity) && !has_unreadable_copy)
      SP_AWAIT_CHECK(delete_data(snapshot.identity));
  }
  co_return {};
}

// Such a point is known only by the name of its file. Its data goes later, as that of no point.
Task<Status> Pruner::delete_unreadable() {
  for (const Catalogue::Unreadable& one : catalogue.unreadable()) {
    if (one.name.entity != name_label(options.entity) || one.name.slot != options.point) continue;
    report.outcomes.push_back({one.name.entity, one.name.slot, "unreadable"});
    if (options.dry_run) continue;
    SP_AWAIT_CHECK(count_points(home, store.name, index(), 1));
    SP_AWAIT_VALUE(report.outcomes.back().status, index().remove_point(one.name.id));
  }
  co_return {};
}

Task<Status> Pruner::delete_stale_names() {
  Names names;
  for (const auto& [id, note] : index().notes())
    if (!index().entries().contains(id)) names.push_back(note.to_text());
  for (const IndexEntry& entry : index().unfinished())
    if (is_old(entry.changed_s)) names.push_back(entry.name.to_text());
  if (names.empty() || catalogue.points().empty()) return Status();
  return objects.remove(points_folder(home.id()), std::move(names));
}

// A restore can begin at any moment. Its point is deleted before those that it builds on, so these
// stay with it.
Task<Status> Pruner::delete_points(PrunePlan planned) {
  if (!options.dry_run && !planned.deletions.empty())
    SP_AWAIT_CHECK(count_points(home, store.name, index(), planned.deletions.size()));
  std::map<std::string, Status> outcomes;  // after a failure, the rest of that machine stays
  std::set<std::string> spared;            // chains, by the ids of their full copies
  for (const StoredPoint* const point : planned.deletions) {
    Status& outcome = outcomes[point->name.entity];
    if (outcome.ok() && !options.dry_run) {
      SP_AWAIT_VALUE(outcome, read_users());
    }
    if (outcome.ok() && !options.point.empty()) outcome = check_unused(*point);
    if (outcome.ok() && is_in_use(*point)) spared.insert(point->full_id());
    if (spared.contains(point->full_id())) continue;
    if (outcome.ok() && !options.dry_run) {
      SP_AWAIT_VALUE(outcome, delete_point(point));
    }
    report.outcomes.push_back({point->entity(), point->slot(),
                               point->is_full() ? "full" : "increment", point->stored_bytes,
                               outcome});
  }
  co_return {};
}

Task<Status> Pruner::record_unclaimed() {
  care::StoreState state{.time_s = home.now_s()};
  for (const StoredPoint* const point : unclaimed_points({catalogue, view.estate, view.now}))
    if (index().entries().contains(point->name.id) && state.lines.size() < unclaimed_lines_max)
      state.lines.push_back(point->entity());
  const std::string key = care::store_state_key(store.name, "unclaimed");
  SP_AWAIT(sites::Pairs states, home.read_bucket(care::store_state_bucket));
  if (care::parse_store_state(states[key]).lines == state.lines) co_return {};
  const sites::Pairs record{{key, api::encode(state)}};
  SP_AWAIT_RETURN(home.write_bucket(care::store_state_bucket, record));
}

Task<Status> Pruner::run() {
  SP_AWAIT_CHECK(look());
  SP_AWAIT_CHECK(delete_unreadable());
  SP_CO_TRY(const PrunePlan planned, report.outcomes.empty() ? plan() : PrunePlan());
  for (const StoredPoint& point : catalogue.points())
    for (const StoredSnapshot& snapshot : point.file.snapshots) stored.insert(snapshot.identity);
  SP_AWAIT_CHECK(find_orphans());
  const size_t unusual = planned.unusual + orphans.size();
  if (!options.past_brake && !options.dry_run &&
      unusual > std::max(care::brake_points, catalogue.points().size() / care::brake_divisor))
    co_return Error(Code::refused,
                    fmt::format("{} points would be deleted for unusual reasons, so none is: check "
                                "'sp-backup prune {} --dry-run', then give --yes",
                                unusual, store.name));
  SP_AWAIT_CHECK(delete_points(planned));
  for (const auto& [identity, bytes] : orphans) {
    report.outcomes.push_back({"", identity, "unfinished", bytes});
    if (options.dry_run) continue;
    SP_AWAIT_VALUE(report.outcomes.back().status, delete_data(identity));
  }
  if (!options.dry_run) {
    if (!report.outcomes.empty()) SP_AWAIT_CHECK(record_damage(home, store.name, index(), {}));
    SP_AWAIT_CHECK(record_unclaimed());
    SP_AWAIT_CHECK(count_bytes(home, store.name, catalogue));
    SP_AWAIT_CHECK(delete_stale_names());
    SP_AWAIT_CHECK(remove_use_marks(index(), marks.expired));
  }
  if (faults.empty()) co_return {};
  co_return Error(Code::damaged, faults.front() + "; see DAMAGE in sp-backup(8)");
}

}  // namespace

Task<sites::Report> prune_store(sites::Home& home, ObjectStore& objects, care::StoreConfig store,
                                PruneOptions options) {
  Pruner pruner{home, objects, store, options};
  SP_AWAIT_VALUE(pruner.report.trouble, pruner.run());
  co_return std::move(pruner.report);
}

}  // namespace sp::stores
