#include "backup/stores/prune.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/stores/damage_record.h"
#include "backup/stores/prune_plan.h"
#include "backup/volumecare/look.h"
#include "platform/base/planted.h"

namespace sp::stores {

namespace {

constexpr int64_t orphans_kept_s = int64_t{7} * 86400;

struct Pruner {
  Task<Status> run();
  Status check_listing() const;
  Result<PrunePlan> plan() const;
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
  std::multiset<std::string> in_use{};        // identities, once for each point that needs one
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

Result<PrunePlan> Pruner::plan() const {
  SP_TRY(const auto chosen, catalogue.find(options.entity, options.point));
  if (!options.point.empty()) return plan_deletion(catalogue, chosen);
  if (!SP_PLANTED_BUG(stores_believes_empty_listing)) SP_CHECK(check_listing());
  PruneInput input{catalogue, view.estate, view.now, store.min_delete_delay_s};
  for (const auto& [serial, local] : locals)
    if (local.point.has_tag(care::tag::base + store.name) || local.point.has_tag(care::tag::hold))
      input.pinned_keys.insert(local.key);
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
    if (!folder.name.ends_with('/') || !api::is_identity(identity) || in_use.contains(identity) ||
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
  for (const StoredSnapshot& snapshot : point->file.snapshots) {
    in_use.erase(in_use.find(snapshot.identity));
    if (!in_use.contains(snapshot.identity)) SP_AWAIT_CHECK(delete_data(snapshot.identity));
  }
  co_return {};
}

// Such a point is known only by the name of its file. Its data goes later, as that of no point.
Task<Status> Pruner::delete_unreadable() {
  for (const Catalogue::Unreadable& one : catalogue.unreadable()) {
    if (one.name.entity != name_label(options.entity) || one.name.slot != options.point) continue;
    if (!options.dry_run) SP_AWAIT_CHECK(index().remove_point(one.name.id));
    report.outcomes.push_back({one.name.entity, one.name.slot, "unreadable"});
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

Task<Status> Pruner::run() {
  SP_AWAIT_CHECK(check_marker(objects));
  SP_AWAIT_CHECK(catalogue.read({.cluster = home.id()}));
  catalogue.indexes().try_emplace(home.id(), objects, home.id());
  SP_AWAIT(view, keeper::look(home.client(), home.host().clock, std::nullopt));
  SP_AWAIT_CHECK(delete_unreadable());
  SP_CO_TRY(const PrunePlan planned, report.outcomes.empty() ? plan() : PrunePlan());
  for (const StoredPoint& point : catalogue.points())
    for (const StoredSnapshot& snapshot : point.file.snapshots) in_use.insert(snapshot.identity);
  SP_AWAIT_CHECK(find_orphans());
  const size_t unusual = planned.unusual + orphans.size();
  if (!options.past_brake && !options.dry_run &&
      unusual > std::max(care::brake_points, catalogue.points().size() / care::brake_divisor))
    co_return Error(Code::refused,
                    fmt::format("{} points would be deleted for unusual reasons, so none is: check "
                                "'sp-backup prune {} --dry-run', then give --yes",
                                unusual, store.name));
  std::map<std::string, Status> outcomes;  // after a failure, the rest of that machine stays
  for (const StoredPoint* const point : planned.deletions) {
    Status& outcome = outcomes[point->name.entity];
    if (outcome.ok() && !options.dry_run) {
      SP_AWAIT_VALUE(outcome, delete_point(point));
    }
    report.outcomes.push_back({point->entity(), point->slot(),
                               point->is_full() ? "full" : "increment", point->stored_bytes,
                               outcome});
  }
  for (const auto& [identity, bytes] : orphans) {
    report.outcomes.push_back({"", identity, "unfinished", bytes});
    if (options.dry_run) continue;
    SP_AWAIT_VALUE(report.outcomes.back().status, delete_data(identity));
  }
  if (options.dry_run) co_return {};
  if (!report.outcomes.empty()) SP_AWAIT_CHECK(record_damage(home, store.name, index(), {}));
  SP_AWAIT_RETURN(delete_stale_names());
}

}  // namespace

Task<sites::Report> prune_store(sites::Home& home, ObjectStore& objects, care::StoreConfig store,
                                PruneOptions options) {
  Pruner pruner{home, objects, store, options};
  SP_AWAIT_VALUE(pruner.report.trouble, pruner.run());
  co_return std::move(pruner.report);
}

}  // namespace sp::stores
