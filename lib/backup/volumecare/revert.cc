#include "backup/volumecare/revert.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/client.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/defining.h"
#include "backup/volumecare/elsewhere.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/restore.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/times.h"
#include "platform/base/units.h"

namespace sp::keeper {

namespace {

constexpr int64_t before_revert_kept_s = 7 * 86400;

// The disks of the volumes may be down or full, while those of the point are fine.
Error with_ways_without_undo(const Error& why) {
  if (why.code() != Code::transient && why.code() != Code::timed_out &&
      why.code() != Code::no_space)
    return why;
  return Error(why.code(),
               fmt::format("the present content cannot be saved: {}\n'sp-vcctl clone' creates new "
                           "volumes from the point. 'sp-vcctl revert --no-undo' gives up the "
                           "present content permanently",
                           why.message()))
      .because(why.reason());
}

// After a move or a restore, only the points have the definition until the next run. A failure must
// not keep the machine from being reverted.
Task<> define_undo_point(Session& session, Chosen& chosen) {
  care::Estate& estate = chosen.view.estate;
  if (chosen.alive == nullptr || !wants_definition(estate, *chosen.alive)) co_return;
  SP_AWAIT_VALUE(const Status inherited,
                 inherit_definition(session, estate, estate.entities.at(chosen.alive->name)));
  if (!inherited.ok())
    session.warn("the point that undoes the revert gets no definition: " +
                 inherited.error().message());
}

// All volumes of an entity go back to a point, or none. Each has a tag meanwhile, so that no point
// is taken of a machine that is half way, and a command that was killed is known to be unfinished.
class Reverting {
 public:
  Reverting(Session& session, const Chosen& chosen, const care::PointPart& part, bool keeps_undo)
      : session_(session),
        chosen_(chosen),
        is_one_volume_(part.is_one_volume),
        keeps_undo_(keeps_undo) {
    if (chosen.alive != nullptr) volumes_ = chosen.alive->volumes;
    if (is_one_volume_)
      std::erase_if(volumes_, [&](const care::Row& volume) {
        return !care::is_same(care::mark_of_volume(volume),
                              care::mark_of_snapshot(*part.snapshots[0]));
      });
    // Of a point of another entity only the volumes count that have come from there.
    const bool is_own = chosen.alive == nullptr ||
                        chosen.alive->identity.label == care::identity_of(*chosen.point).label;
    for (const care::Row* const snapshot : part.snapshots)
      if (is_own || volume_of(*snapshot) != nullptr) snapshots_.push_back(snapshot);
  }

  const std::vector<CreatedVolume>& created() const { return made_; }

  Reverted plan() const {
    Reverted plan;
    for (const care::Row* const snapshot : snapshots_) {
      const std::string name = care::volume_name_of(*snapshot);
      if (const care::Row* const volume = volume_of(*snapshot))
        plan.volumes.push_back(care::shown_volume(*volume));
      else
        plan.missing.push_back(name.empty() ? "~" + care::volume_id_of(*snapshot) : name);
    }
    return plan;
  }

  Task<Status> check() {
    SP_CO_CHECK(check_whole(chosen_));
    if (chosen_.alive != nullptr && !is_one_volume_ &&
        !care::is_point_of(chosen_.view.estate, *chosen_.alive, *chosen_.point))
      co_return Error(Code::refused,
                      fmt::format("point {} has none of the volumes of {}, so it is of another "
                                  "machine with that name: 'sp-vcctl clone' makes volumes of it",
                                  care::time_text(chosen_.point->time_s), chosen_.shown));
    std::set<std::string_view> keys;
    for (const care::Row& volume : volumes_) {
      const bool has_twin = !keys.insert(care::key_of(volume)).second;
      if (has_twin || volume.tags.contains(care::tag::moving))
        co_return Error(Code::refused, chosen_.shown + ": " + chosen_.alive->problem);
      if (chosen_.view.estate.attached.contains(volume.global_id))
        co_return Error(
            Code::refused,
            fmt::format("{0} is attached: stop its machine, then 'sp-attach {0} --detach', "
                        "or 'sp-target unexport {0}' if it is exported, or 'sp-share delete' "
                        "if it is shared",
                        care::shown_volume(volume)));
    }
    name_what_stays();
    name_changes_of_size();
    name_lower_tiers();
    for (const care::Row* const snapshot : snapshots_) {
      if (volume_of(*snapshot) != nullptr) continue;
      // A second volume with its identity would have its recovery points taken for the first one's.
      // A member that does not answer is no reason to refuse a restore.
      SP_AWAIT_VALUE(const auto found,
                     living_volume_of(session_.client, &chosen_.view.estate, *snapshot));
      if (const auto left = found.ok() ? *found : std::nullopt)
        co_return Error(Code::exists,
                        fmt::format("volume {} of that point has left {}: give it the tags of that "
                                    "machine again, or use 'sp-vcctl clone'",
                                    care::shown_volume(*left), chosen_.shown));
      SP_CO_CHECK(check_name_free(chosen_.view.estate, care::volume_name_of(*snapshot),
                                  "it is not the one that the point has; rename it"));
    }
    co_return {};
  }

  // Returns the slot of the point that has what was before; empty: none was taken.
  Task<Result<std::string>> execute() {
    const bool begun = std::ranges::any_of(
        volumes_, [](const care::Row& row) { return row.tags.contains(care::tag::reverting); });
    SP_AWAIT_VALUE(const Result<care::Take> saved, save_present(begun));
    if (!saved.ok()) co_return with_ways_without_undo(saved.error());
    const care::Take before = *saved;
    SP_AWAIT_VALUE(const Status status, forward());
    if (status.ok()) {
      SP_AWAIT_CHECK(mark(""));
      co_return before.slot;
    }
    if (!begun && (keeps_undo_ || reverted_.empty()) && status.error().code() != Code::timed_out) {
      SP_AWAIT_VALUE(const Status undone, back(before));
      if (undone.ok()) co_return Error(status.error()).with("nothing was reverted");
    }
    co_return Error(status.error()).with("the revert is not finished: give the same command again");
  }

 private:
  void name_what_stays() {
    for (const care::Row& volume : volumes_)
      if (chosen_.point->of_volume(care::mark_of_volume(volume)) == nullptr)
        session_.warn(care::shown_volume(volume) + " is not in that point: it stays as it is");
    for (const care::Row& snapshot : chosen_.point->disks()) {
      if (std::ranges::count(snapshots_, &snapshot) != 0) continue;
      session_.warn(fmt::format(
          "snapshot {} of that point is left out, because {}", snapshot.name,
          is_one_volume_
              ? fmt::format("one volume was named: {} names them all", chosen_.point->entity)
              : fmt::format("its volume is not part of {}: 'sp-vcctl clone' makes a volume of it",
                            chosen_.shown)));
    }
    const care::Identity identity = chosen_.alive != nullptr
                                        ? chosen_.alive->identity
                                        : care::identity_of(chosen_.point->entity, *snapshots_[0]);
    for (const care::Entity* const other : care::other_parts_of(chosen_.view.estate, identity))
      for (const care::Row& volume : other->volumes)
        session_.warn(fmt::format("{} differs in its tenant, and belongs to {}: it stays as it is",
                                  care::shown_volume(volume), other->name));
  }

  void name_changes_of_size() {
    for (const care::Row* const snapshot : snapshots_) {
      const care::Row* const volume = volume_of(*snapshot);
      if (volume == nullptr || volume->size_bytes == snapshot->size_bytes) continue;
      session_.warn(fmt::format("the revert changes the size of {} from {} to {}",
                                care::shown_volume(*volume), format_size(volume->size_bytes),
                                format_size(snapshot->size_bytes)));
    }
  }

  void name_lower_tiers() {
    for (const care::Row* const snapshot : snapshots_) {
      if (!snapshot->tags.contains(care::tag::copy)) continue;
      const care::Row* const volume = volume_of(*snapshot);
      if (volume != nullptr && volume->template_name == snapshot->template_name) continue;
      session_.warn(fmt::format(
          "{} has the copies and the speed of template '{}' until it has moved back: "
          "'sp-volume moving' shows the progress",
          volume != nullptr ? care::shown_volume(*volume) : care::volume_name_of(*snapshot),
          snapshot->template_name));
    }
  }

  const care::Row* volume_of(const care::Row& snapshot) const {
    const auto at = std::ranges::find_if(volumes_, [&](const care::Row& volume) {
      return care::is_same(care::mark_of_volume(volume), care::mark_of_snapshot(snapshot));
    });
    return at == volumes_.end() ? nullptr : &*at;
  }

  // Yields the point that undoes the revert, if there is one.
  Task<Result<care::Take>> save_present(bool begun) {
    if (!keeps_undo_ || volumes_.empty()) co_return care::Take();
    if (!begun)
      SP_AWAIT_RETURN(session_.take_now(&chosen_.view, chosen_.alive, {}, before_revert_kept_s));
    SP_AWAIT_CHECK(save_unfinished());
    co_return care::Take();
  }

  // The machine may have run since the interruption. It may also be half way, so these snapshots
  // are no recovery point.
  Task<Status> save_unfinished() {
    const int64_t now_s = chosen_.view.now.host_s;
    care::Take take = care::take_of(chosen_.view.estate, *chosen_.alive,
                                    "unfinished-" + care::second_label(now_s), now_s);
    take.items.resize(chosen_.alive->volumes.size());  // without the definition
    for (care::Take::Item& item : take.items) item.tags = {{care::tag::saves, item.volume_id}};
    SP_AWAIT_CHECK(session_.change(take_point(take, {}, before_revert_kept_s)));
    for (const care::Take::Item& item : take.items)
      session_.warn(
          fmt::format("for 7 days {} has the content after the unfinished revert", item.name));
    co_return {};
  }

  Task<Status> mark(std::string value) {
    for (const CreatedVolume& one : made_)
      SP_AWAIT_CHECK(session_.change(tag_volume(one.new_id, {{care::tag::reverting, value}})));
    for (const care::Row& volume : volumes_)
      SP_AWAIT_CHECK(
          session_.change(tag_volume(volume.global_id, {{care::tag::reverting, value}})));
    co_return {};
  }

  Task<Status> forward() {
    std::string goal = chosen_.point->slot;
    if (is_one_volume_) goal += care::reverts_alone;
    SP_AWAIT_CHECK(mark(goal));
    Restorer restorer(session_, chosen_.view.estate, Restorer::Purpose::restore);
    for (const care::Row* const one : snapshots_) {
      const care::Row& snapshot = *one;
      if (const care::Row* const volume = volume_of(snapshot)) {
        SP_AWAIT_CHECK(session_.change(
            api::VolumeRevert{"~" + volume->global_id, "~" + snapshot.global_id, !keeps_undo_}));
        reverted_.push_back(volume->global_id);
        continue;
      }
      care::Tags tags = care::volume_tags_of(snapshot);
      tags[care::tag::reverting] = goal;
      // Its policy may have come from the template, and has to be that of the others.
      if (chosen_.alive != nullptr)
        tags[care::tag::policy] = chosen_.alive->volumes[0].tag(care::tag::policy);
      // A plan may have moved the machine to another cloud since.
      if (chosen_.alive != nullptr && !chosen_.alive->identity.cloud.empty() &&
          tags.contains(care::tag::cloud))
        tags[care::tag::cloud] = chosen_.alive->identity.cloud;
      const std::string name = care::volume_name_of(snapshot);
      SP_AWAIT(const std::string id, restorer.create(snapshot, name, tags, chosen_.alive));
      made_.push_back({name, care::volume_id_of(snapshot), id});
    }
    co_return {};
  }

  Task<Status> back(care::Take before) {
    for (const care::Take::Item& item : before.items) {
      if (std::ranges::find(reverted_, item.volume_id) == reverted_.end()) continue;
      SP_AWAIT(const api::Value row,
               session_.client.send({.path = "Snapshot/" + api::path_part(item.name)}));
      const std::string id = row.elements().at(0)["globalId"].text_or_empty();
      SP_AWAIT_CHECK(session_.change(api::VolumeRevert{"~" + item.volume_id, "~" + id}));
    }
    for (; !made_.empty(); made_.pop_back())
      SP_AWAIT_CHECK(
          session_.change(api::VolumeDelete{.volume = "~" + made_.back().new_id, .now = true}));
    SP_AWAIT_RETURN(mark(""));
  }

  Session& session_;
  const Chosen& chosen_;
  const bool is_one_volume_, keeps_undo_;
  std::vector<care::Row> volumes_;
  std::vector<const care::Row*> snapshots_;
  std::vector<std::string> reverted_;  // global ids
  std::vector<CreatedVolume> made_;
};

}  // namespace

Result<Chosen> choose(View view, const std::string& entity,
                      const std::optional<std::string>& point) {
  Chosen chosen;
  chosen.view = std::move(view);
  chosen.called = entity;
  const care::Estate& estate = chosen.view.estate;
  SP_TRY(chosen.entity, care::find_entity(estate, entity));
  chosen.shown = care::shown_entity(estate, chosen.entity);
  if (const auto at = estate.entities.find(chosen.entity); at != estate.entities.end())
    chosen.alive = &at->second;
  if (point) {
    SP_TRY(chosen.point, care::find_point(estate, chosen.entity, *point, entity));
  }
  return chosen;
}

Status check_whole(const Chosen& chosen) {
  if (chosen.point->whole()) return {};
  return Error(
      Code::refused,
      fmt::format("point {} has {} of its {} snapshots: choose a complete one, or see sp-snap(8)",
                  care::time_text(chosen.point->time_s), chosen.point->snapshots.size(),
                  chosen.point->of));
}

Status check_name_free(const care::Estate& estate, const std::string& name, const char* advice) {
  for (const auto& [key, entity] : estate.entities)
    for (const care::Row& volume : entity.volumes)
      if (!name.empty() && volume.name == name)
        return Error(Code::exists, fmt::format("volume '{}' exists already: {}", name, advice));
  return {};
}

Task<Result<std::optional<care::Row>>> living_volume_of(api::AsyncClient& client,
                                                        const care::Estate* estate,
                                                        care::Row snapshot) {
  for (const auto& [key, entity] : estate->entities)
    for (const care::Row& volume : entity.volumes)
      if (is_volume_of(volume, snapshot)) co_return std::optional(volume);
  Result<std::optional<care::Row>> outcome = std::optional<care::Row>();
  for (const std::string& name : names_of_volume(snapshot)) {
    SP_AWAIT_VALUE(const auto found, find_in_system(client, name, snapshot));
    if (!found.ok())
      outcome = found.error();
    else if (const auto& there = *found)
      co_return std::optional(there->row);
  }
  co_return outcome;
}

Task<Result<Reverted>> revert(Session session, Chosen& chosen, bool is_dry_run, bool keeps_undo) {
  SP_CO_TRY(const care::PointPart part,
            care::find_part(chosen.view.estate, chosen.entity, *chosen.point, chosen.called));
  if (std::exchange(chosen.alive, part.machine) != part.machine)
    chosen.shown = chosen.entity =
        part.machine != nullptr
            ? part.machine->name
            : care::full_name(care::identity_of(chosen.entity, *part.snapshots[0]));
  if (part.is_one_volume && care::is_machine(chosen.entity)) chosen.shown = chosen.called;
  Reverting reverting(session, chosen, part, keeps_undo);
  SP_AWAIT_CHECK(reverting.check());
  if (chosen.point->may_lack_data())
    session.warn(
        "this point may lack blocks, because its template has lost data; see sp-recovery(7)");
  if (const std::string why = care::unfrozen_reason_of(*chosen.point); !why.empty())
    session.warn(care::unfrozen_warning(why));
  Reverted done = reverting.plan();
  if (is_dry_run) co_return done;
  if (keeps_undo) SP_AWAIT_DONE(define_undo_point(session, chosen));
  SP_AWAIT(done.before, reverting.execute());
  done.created = reverting.created();
  co_return done;
}

}  // namespace sp::keeper
