// sp-vcctl take, hold, release, revert, clone, forget: what people do with one point.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "backup/volumecare/elsewhere.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/times.h"
#include "platform/base/limits.h"
#include "tools/vcctl/restore.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

constexpr int64_t before_revert_kept_s = 7 * 86400;

// Pointers are into `view`, whose maps keep their nodes when it is moved.
struct Chosen {
  keeper::View view;
  std::string entity, shown;
  const care::Entity* alive = nullptr;  // null: it has no volume
  const care::Point* point = nullptr;
};

Result<Chosen> choose(Cluster& cluster, const Values& v, bool with_point = true) {
  Chosen chosen;
  SP_TRY(chosen.view, cluster.look());
  const care::Estate& estate = chosen.view.estate;
  SP_TRY(chosen.entity, care::find_entity(estate, v.entity));
  chosen.shown = care::shown_entity(estate, chosen.entity);
  if (const auto at = estate.entities.find(chosen.entity); at != estate.entities.end())
    chosen.alive = &at->second;
  if (with_point) {
    SP_TRY(chosen.point, care::find_point(estate, chosen.entity, v.point, v.entity));
  }
  return chosen;
}

struct Created {
  std::string name, old_id, new_id;
};

struct Told {
  std::string what;  // "taken"
  int64_t time_s = 0;
  std::string slot;
  std::vector<std::string> names;  // of what was made or changed
  std::string before;              // the slot of the point that undoes it
  std::vector<Created> created{};  // by a revert
};

void tell(Cluster& cluster, const Values& v, const Chosen& chosen, const Told& told) {
  if (!wants_json(cluster)) {
    fmt::print("{}point {} of {} {}{}{}\n", v.dry_run ? "would do: " : "",
               care::time_text(told.time_s), chosen.shown, told.what,
               told.names.empty() ? "" : ": ", fmt::join(told.names, " "));
    for (const Created& one : told.created)
      fmt::print("volume ~{} is now ~{}{}\n", one.old_id, one.new_id,
                 one.name.empty() ? "" : " (" + one.name + ")");
    if (!told.before.empty())
      fmt::print("for 7 days this undoes it: sp-vcctl revert {} {} --yes\n", chosen.shown,
                 told.before);
    return;
  }
  api::Json json;
  json.begin_object().put_boolean("dryRun", v.dry_run).put("entity", chosen.entity);
  json.put("point", care::time_text(told.time_s)).put("slot", told.slot);
  if (!told.before.empty()) json.put("before", told.before);
  if (!told.created.empty()) {
    json.key("created").begin_array();
    for (const Created& one : told.created)
      json.begin_object()
          .put("name", one.name)
          .put("oldId", one.old_id)
          .put("newId", one.new_id)
          .end_object();
    json.end_array();
  }
  json.key("names").begin_array();
  for (const std::string& name : told.names) json.text(name);
  fmt::print("{}\n", json.end_array().end_object().take());
}

Result<std::string> hold_tag(const std::string& reason) {
  std::string value = care::reason_tag(reason.empty() ? "held" : reason);
  if (value.size() <= limits::name_bytes_max) return value;
  return Error(Code::invalid, "the reason is too long: a tag holds about 200 letters");
}

Status check_whole(const Chosen& chosen) {
  if (chosen.point->whole()) return {};
  return Error(
      Code::refused,
      fmt::format("point {} has {} of its {} snapshots: choose a whole one, or see sp-snap(8)",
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

// The volume that the snapshot was taken of, whichever entity or member has it today. An error: it
// is not known whether the volume exists.
Result<std::optional<care::Row>> living_volume_of(Cluster& cluster, const care::Estate& estate,
                                                  const care::Row& snapshot) {
  for (const auto& [key, entity] : estate.entities)
    for (const care::Row& volume : entity.volumes)
      if (keeper::is_volume_of(volume, snapshot)) return std::optional(volume);
  Result<std::optional<care::Row>> outcome = std::optional<care::Row>();
  for (const std::string& name : keeper::names_of_volume(snapshot)) {
    const auto found = keeper::find_in_system(cluster, name, snapshot).take();
    if (!found.ok())
      outcome = found.error();
    else if (const auto& there = *found)
      return std::optional(there->row);
  }
  return outcome;
}

// All volumes of an entity go back to a point, or none. Each has a tag meanwhile, so that no point
// is taken of a machine that is half way, and a command that was killed is known to be unfinished.
class Reverting {
 public:
  Reverting(Cluster& cluster, const Chosen& chosen, const care::PointPart& part)
      : cluster_(cluster), chosen_(chosen) {
    if (chosen.alive != nullptr) volumes_ = chosen.alive->volumes;
    // Of a point of another entity only the volumes count that have come from there.
    const bool is_own = chosen.alive == nullptr ||
                        chosen.alive->identity.label == care::identity_of(*chosen.point).label;
    for (const care::Row* const snapshot : part.snapshots)
      if (is_own || volume_of(*snapshot) != nullptr) snapshots_.push_back(snapshot);
  }

  const std::vector<Created>& created() const { return made_; }

  Status check() const {
    SP_CHECK(check_whole(chosen_));
    if (chosen_.alive != nullptr &&
        !care::is_point_of(chosen_.view.estate, *chosen_.alive, *chosen_.point))
      return Error(Code::refused,
                   fmt::format("point {} has none of the volumes of {}, so it is of another "
                               "machine with that name: 'sp-vcctl clone' makes volumes of it",
                               care::time_text(chosen_.point->time_s), chosen_.shown));
    std::set<std::string_view> keys;
    for (const care::Row& volume : volumes_) {
      const bool has_twin = !keys.insert(care::key_of(volume)).second;
      if (has_twin || volume.tags.contains(care::tag::moving))
        return Error(Code::refused, chosen_.shown + ": " + chosen_.alive->problem);
      if (chosen_.view.estate.attached.contains(volume.global_id))
        return Error(
            Code::refused,
            fmt::format("{0} is attached: stop its machine, then 'sp-attach {0} --detach', "
                        "or 'sp-target unexport {0}' where it is exported",
                        care::shown_volume(volume)));
      if (chosen_.point->of_volume(care::mark_of_volume(volume)) == nullptr)
        warn(care::shown_volume(volume) + " is not in that point: it stays as it is");
    }
    for (const care::Row& snapshot : chosen_.point->snapshots)
      if (std::ranges::count(snapshots_, &snapshot) == 0)
        warn(
            fmt::format("snapshot {} of that point is left out, because its volume is not part of "
                        "{}: 'sp-vcctl clone' makes a volume of it",
                        snapshot.name, chosen_.shown));
    for (const care::Row* const snapshot : snapshots_) {
      if (volume_of(*snapshot) != nullptr) continue;
      // A second volume with its identity would have its recovery points taken for the first one's.
      // A member that does not answer is no reason to refuse a restore.
      const auto found = living_volume_of(cluster_, chosen_.view.estate, *snapshot);
      if (const auto left = found.ok() ? *found : std::nullopt)
        return Error(Code::exists,
                     fmt::format("volume {} of that point has left {}: give it the tags of that "
                                 "machine again, or use 'sp-vcctl clone'",
                                 care::shown_volume(*left), chosen_.shown));
      SP_CHECK(check_name_free(chosen_.view.estate, care::volume_name_of(*snapshot),
                               "it is not the one that the point has; rename it"));
    }
    return {};
  }

  // Returns the slot of the point that has what was before; empty: none was taken.
  Result<std::string> execute() {
    const bool begun = std::ranges::any_of(
        volumes_, [](const care::Row& row) { return row.tags.contains(care::tag::reverting); });
    care::Take before;
    if (begun) {
      SP_CHECK(save_unfinished());
    } else if (!volumes_.empty()) {
      SP_TRY(before, cluster_.take_now(chosen_.view, *chosen_.alive, {}, before_revert_kept_s));
    }
    const Status status = forward();
    if (status.ok()) {
      SP_CHECK(mark(""));
      return before.slot;
    }
    if (!begun && status.error().code() != Code::timed_out && back(before).ok())
      return Error(status.error()).with("nothing was reverted");
    return Error(status.error()).with("the revert is not finished: give the same command again");
  }

 private:
  const care::Row* volume_of(const care::Row& snapshot) const {
    const auto at = std::ranges::find_if(volumes_, [&](const care::Row& volume) {
      return care::is_same(care::mark_of_volume(volume), care::mark_of_snapshot(snapshot));
    });
    return at == volumes_.end() ? nullptr : &*at;
  }

  // The machine may have run since the interruption. It may also be half way, so these snapshots
  // are no recovery point.
  Status save_unfinished() {
    const int64_t now_s = chosen_.view.now.host_s;
    care::Take take = care::take_of(chosen_.view.estate, *chosen_.alive,
                                    "unfinished-" + care::second_label(now_s), now_s);
    for (care::Take::Item& item : take.items) item.tags = {{care::tag::saves, item.volume_id}};
    SP_CHECK(cluster_.change(keeper::take_point(take, {}, before_revert_kept_s)));
    for (const care::Take::Item& item : take.items)
      warn(fmt::format("for 7 days {} has the content after the unfinished revert", item.name));
    return {};
  }

  Status mark(const std::string& value) {
    for (const Created& one : made_)
      SP_CHECK(cluster_.change(keeper::tag_volume(one.new_id, {{care::tag::reverting, value}})));
    for (const care::Row& volume : volumes_)
      SP_CHECK(
          cluster_.change(keeper::tag_volume(volume.global_id, {{care::tag::reverting, value}})));
    return {};
  }

  Status forward() {
    SP_CHECK(mark(chosen_.point->slot));
    Restorer restorer(cluster_, chosen_.view.estate, Restorer::Purpose::restore);
    for (const care::Row* const one : snapshots_) {
      const care::Row& snapshot = *one;
      if (const care::Row* const volume = volume_of(snapshot)) {
        SP_CHECK(
            cluster_.change(api::VolumeRevert{"~" + volume->global_id, "~" + snapshot.global_id}));
        reverted_.push_back(volume->global_id);
        continue;
      }
      care::Tags tags = care::volume_tags_of(snapshot);
      tags[care::tag::reverting] = chosen_.point->slot;
      // Its policy may have come from the template, and has to be that of the others.
      if (!volumes_.empty()) tags[care::tag::policy] = volumes_[0].tag(care::tag::policy);
      // A plan may have moved the machine to another cloud since.
      if (chosen_.alive != nullptr && !chosen_.alive->identity.cloud.empty() &&
          tags.contains(care::tag::cloud))
        tags[care::tag::cloud] = chosen_.alive->identity.cloud;
      const std::string name = care::volume_name_of(snapshot);
      SP_TRY(const std::string id, restorer.create(snapshot, name, tags, chosen_.alive));
      made_.push_back({name, care::volume_id_of(snapshot), id});
    }
    return {};
  }

  Status back(const care::Take& before) {
    for (const care::Take::Item& item : before.items) {
      if (std::ranges::find(reverted_, item.volume_id) == reverted_.end()) continue;
      SP_TRY(const api::Value row, cluster_.get("Snapshot/" + api::path_part(item.name)));
      const std::string id = row.elements().at(0)["globalId"].text_or_empty();
      SP_CHECK(cluster_.change(api::VolumeRevert{"~" + item.volume_id, "~" + id}));
    }
    for (; !made_.empty(); made_.pop_back())
      SP_CHECK(
          cluster_.change(api::VolumeDelete{.volume = "~" + made_.back().new_id, .now = true}));
    return mark("");
  }

  Cluster& cluster_;
  const Chosen& chosen_;
  std::vector<care::Row> volumes_;
  std::vector<const care::Row*> snapshots_;
  std::vector<std::string> reverted_;  // global ids
  std::vector<Created> made_;
};

// Under the lock, since a run that has looked already would not see the tag.
Status set_hold(Cluster& cluster, const Values& v, const std::string& value) {
  const auto work = [&]() -> Status {
    SP_TRY(const Chosen chosen, choose(cluster, v));
    for (const care::Row& snapshot : chosen.point->snapshots) {
      if (v.dry_run) break;
      // The hold comes first: retention may delete a point that has neither hold nor date.
      SP_CHECK(
          cluster.change(keeper::tag_snapshot(snapshot.global_id, {{care::tag::hold, value}})));
      if (!value.empty())  // also ends a binding to its volume
        SP_CHECK(cluster.change(
            api::SnapshotUpdate{.snapshot = "~" + snapshot.global_id, .expiry = {.after_s = 0}}));
    }
    tell(cluster, v, chosen,
         {value.empty() ? "released" : "held", chosen.point->time_s, chosen.point->slot});
    return {};
  };
  return v.dry_run ? work() : cluster.locked(work);
}

Status check_forgettable(const Chosen& chosen, const care::Point& point) {
  const auto refuse = [&](const std::string& why) {
    return Error(Code::refused, fmt::format("point {} {}; nothing was deleted",
                                            care::time_text(point.time_s), why));
  };
  const care::Estate& estate = chosen.view.estate;
  if (point.has_tag(care::tag::hold)) return refuse("is held: 'sp-vcctl release' ends that");
  for (const care::Row& snapshot : point.snapshots)
    if (estate.attached.contains(snapshot.global_id))
      return refuse(fmt::format("is attached: detach {}", snapshot.name));
  return {};
}

// The volumes of a machine may live on under other tags.
Status check_all_deleted(Cluster& cluster, const Chosen& chosen,
                         const std::vector<const care::Point*>& points) {
  std::set<std::string_view> checked;
  for (const care::Point* const point : points) {
    for (const care::Row& snapshot : point->snapshots) {
      if (!checked.insert(snapshot.tag(care::tag::volume)).second) continue;
      SP_TRY(const auto volume, living_volume_of(cluster, chosen.view.estate, snapshot));
      if (volume)
        return Error(
            Code::refused,
            fmt::format("{} has points of volume {}, which still exists: name points one by one",
                        chosen.shown, care::shown_volume(*volume)));
    }
  }
  return {};
}

Status forget_points(Cluster& cluster, const Values& v) {
  SP_TRY(const Chosen chosen, choose(cluster, v, false));
  SP_TRY(const auto points,
         care::find_points(chosen.view.estate, chosen.entity, v.point, v.entity));
  const bool all = v.point == "all" || v.point.ends_with(":all");
  if (all && chosen.alive != nullptr &&
      care::is_point_of(chosen.view.estate, *chosen.alive, *points[0]))
    return Error(Code::refused, chosen.shown +
                                    " has volumes here: name points one by one, or change its "
                                    "policy; the ~ID of a volume names an earlier machine");
  if (all) SP_CHECK(check_all_deleted(cluster, chosen, points));
  for (const care::Point* const point : points) SP_CHECK(check_forgettable(chosen, *point));
  Told told{all ? "and all its others went to the trash" : "went to the trash", points[0]->time_s,
            points[0]->slot};
  // The oldest first: after an interruption the same words name the same machine.
  for (size_t i = points.size(); i-- > 0;) {
    if (care::has_several_machines(*points[i]))
      warn(fmt::format("point {} is also of another machine with that number", points[i]->slot));
    if (!v.dry_run) SP_CHECK(cluster.change(keeper::purge_snapshots(points[i]->snapshots)));
    for (const care::Row& snapshot : points[i]->snapshots) told.names.push_back(snapshot.name);
  }
  tell(cluster, v, chosen, told);
  return {};
}

}  // namespace

bool wants_json(Cluster& cluster) { return cluster.remote().output.format == cli::Format::json; }
void warn(const std::string& text) { fmt::print(stderr, "sp-vcctl: {}\n", text); }

Status take(Cluster& cluster, const Values& v) {
  care::Tags more;
  if (!v.reason.empty()) {
    SP_TRY(more[care::tag::hold], hold_tag(v.reason));
  }
  SP_TRY(const Chosen chosen, choose(cluster, v, false));
  if (chosen.alive == nullptr) return Error(Code::not_found, chosen.shown + " has no volume here");
  if (!chosen.alive->problem.empty())
    return Error(Code::transient, chosen.shown + ": " + chosen.alive->problem);
  const int64_t now_s = chosen.view.now.host_s;
  SP_TRY(const care::Take taken, v.dry_run ? care::take_of(chosen.view.estate, *chosen.alive,
                                                           care::second_label(now_s), now_s)
                                           : cluster.take_now(chosen.view, *chosen.alive, more));
  Told told{"taken", now_s, taken.slot};
  for (const care::Take::Item& item : taken.items) told.names.push_back(item.name);
  tell(cluster, v, chosen, told);
  return {};
}

Status hold(Cluster& cluster, const Values& v) {
  SP_TRY(const std::string value, hold_tag(v.reason));
  return set_hold(cluster, v, value);
}

Status release(Cluster& cluster, const Values& v) { return set_hold(cluster, v, ""); }

Status revert(Cluster& cluster, const Values& v) {
  const auto work = [&]() -> Status {
    SP_TRY(Chosen chosen, choose(cluster, v));
    SP_TRY(const care::PointPart part,
           care::find_part(chosen.view.estate, chosen.entity, *chosen.point, v.entity));
    if (std::exchange(chosen.alive, part.machine) != part.machine)
      chosen.shown = chosen.entity =
          part.machine != nullptr
              ? part.machine->name
              : care::full_name(care::identity_of(chosen.entity, *part.snapshots[0]));
    Reverting reverting(cluster, chosen, part);
    SP_CHECK(reverting.check());
    if (chosen.point->may_lack_data())
      warn("this point may lack blocks, because its template has lost data; see sp-disk(8)");
    Told told{"is back", chosen.point->time_s, chosen.point->slot};
    if (!v.dry_run) {
      SP_TRY(told.before, reverting.execute());
    }
    told.created = reverting.created();
    tell(cluster, v, chosen, told);
    return {};
  };
  return v.dry_run ? work() : cluster.locked(work);
}

Status forget(Cluster& cluster, const Values& v) {
  const auto work = [&] { return forget_points(cluster, v); };
  return v.dry_run ? work() : cluster.locked(work);
}

Status clone(Cluster& cluster, const Values& v) {
  SP_TRY(const Chosen chosen, choose(cluster, v));
  SP_CHECK(check_whole(chosen));
  const care::Point& point = *chosen.point;
  Told told{"cloned", point.time_s, point.slot};
  SP_TRY(const care::PointPart part,
         care::find_part(chosen.view.estate, chosen.entity, point, v.entity));
  for (const care::Row* const one : part.snapshots) {
    const care::Row& snapshot = *one;
    const std::string name = care::volume_name_of(snapshot);
    told.names.push_back((name.empty() ? std::string(snapshot.tag(care::tag::volume)) : name) +
                         v.suffix);
    SP_CHECK(cli::checked_name(api::NameKind::volume, told.names.back()));
    SP_CHECK(check_name_free(chosen.view.estate, told.names.back(), "give another --suffix"));
  }
  const care::Tags tags = {{care::tag::policy, care::no_policy}, {"vc-clone-of", point.slot}};
  Restorer restorer(cluster, chosen.view.estate, Restorer::Purpose::restore);
  for (size_t i = 0; i < told.names.size() && !v.dry_run; ++i) {
    const auto made = restorer.create(*part.snapshots[i], told.names[i], tags);
    if (made.ok()) continue;
    while (i-- > 0)
      if (const Status gone = cluster.remote().remove_leftover(told.names[i]); !gone.ok())
        warn(gone.error().message());
    return made.error();
  }
  tell(cluster, v, chosen, told);
  return {};
}

}  // namespace sp::vcctl
