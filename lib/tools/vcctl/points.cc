// sp-vcctl take, hold, release, revert, clone, forget: what people do with one point.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "backup/volumecare/definition.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/restore.h"
#include "backup/volumecare/revert.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/site_config.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/times.h"
#include "platform/base/limits.h"
#include "platform/base/reason.h"
#include "tools/vcctl/definition_hooks.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

using keeper::Chosen;
using keeper::Restorer;

Result<Chosen> choose(Cluster& cluster, const Values& v, bool with_point = true) {
  SP_TRY(keeper::View view, cluster.look_at(v.entity));
  return keeper::choose(std::move(view), v.entity,
                        with_point ? std::optional(v.point) : std::nullopt);
}

struct Told {
  std::string what;  // "taken"
  int64_t time_s = 0;
  std::string slot;
  std::vector<std::string> names;                // of what was made or changed
  std::string before;                            // the slot of the point that undoes it
  std::vector<keeper::CreatedVolume> created{};  // by a revert
  bool changes = true;
};

void tell(Cluster& cluster, const Values& v, const Chosen& chosen, const Told& told) {
  if (!wants_json(cluster)) {
    if (v.dry_run && !told.changes) return fmt::print("nothing would change\n");
    fmt::print("{}point {} of {} {}{}{}\n", v.dry_run ? "would do: " : "",
               care::time_text(told.time_s), chosen.shown, told.what,
               told.names.empty() ? "" : ": ", fmt::join(told.names, " "));
    for (const keeper::CreatedVolume& one : told.created)
      fmt::print("volume ~{} is now ~{}{}\n", one.old_id, one.new_id,
                 one.name.empty() ? "" : " (" + one.name + ")");
    if (!told.before.empty())
      fmt::print("for 7 days this undoes it: sp-vcctl revert {} {} --yes\n", chosen.shown,
                 told.before);
    return;
  }
  api::Json json;
  json.begin_object()
      .put_boolean("changed", told.changes)
      .put_boolean("dryRun", v.dry_run)
      .put("entity", chosen.entity);
  json.put("point", care::time_text(told.time_s)).put("slot", told.slot);
  if (!told.before.empty()) json.put("before", told.before);
  if (!told.created.empty()) {
    json.key("created").begin_array();
    for (const keeper::CreatedVolume& one : told.created)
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

// Under the lock, since a run that has looked already would not see the tag.
// Does `work` under the lock. Only the role admin may take that, and others get `otherwise`.
Status locked_or(Cluster& cluster, const Values& v, const std::function<Status()>& work,
                 const std::function<Status()>& otherwise) {
  if (v.dry_run) return work();
  bool has_begun = false;
  const Status status = cluster.locked([&] {
    has_begun = true;
    return work();
  });
  return !has_begun && status.error().reason() == Reason::forbidden ? otherwise() : status;
}

Status needs_admin(std::string_view deed) {
  return Error(Code::not_authorised,
               fmt::format("only a token of the role admin may {} a recovery point", deed));
}

Status set_hold(Cluster& cluster, const Values& v, const std::string& value) {
  const auto work = [&]() -> Status {
    SP_TRY(const Chosen chosen, choose(cluster, v));
    Told told{value.empty() ? "released" : "held", chosen.point->time_s, chosen.point->slot};
    told.changes = false;
    const auto change = [&](const cli::AnyCall& call) -> Status {
      SP_CHECK(cluster.keep_lock());
      SP_TRY(const api::Value answer, cluster.send(call).take());
      told.changes |= cli::has_changed(answer);
      return {};
    };
    for (const care::Row& snapshot : chosen.point->snapshots) {
      // The hold comes first: retention may delete a point that has neither hold nor date.
      SP_CHECK(change(keeper::tag_snapshot(snapshot.global_id, {{care::tag::hold, value}})));
      if (!value.empty())  // also ends a binding to its volume
        SP_CHECK(change(
            api::SnapshotUpdate{.snapshot = "~" + snapshot.global_id, .expiry = {.after_s = 0}}));
    }
    tell(cluster, v, chosen, told);
    return {};
  };
  // A hold is safe without the lock, because the cluster refuses to delete a part of a held point.
  return locked_or(cluster, v, work,
                   [&] { return value.empty() ? needs_admin("release") : work(); });
}

// Under the lock, or a run would take the machine for one that was left frozen.
Result<care::Take> take_frozen(Cluster& cluster, const Chosen& chosen, const care::Policy& policy,
                               const care::Tags& more, Status& trouble) {
  care::Take taken;
  const keeper::TakePoint take = [&](const care::Entity* entity,
                                     care::Tags tags) -> Task<Result<keeper::MaybeTaken>> {
    tags.insert(more.begin(), more.end());
    const auto point = cluster.take_now(chosen.view, *entity, tags);
    if (!point.ok()) return point.error();
    taken = *point;
    return Result<keeper::MaybeTaken>(keeper::MaybeTaken(taken));
  };
  GuardedHooks hooks(cluster.remote());
  keeper::Session session = cluster.session();
  session.warn = [&](const std::string& text) {
    if (!trouble.ok()) warn(trouble.error().message());
    trouble = Error(Code::transient, chosen.shown + ": " + text);
  };
  const std::vector<keeper::HookJob> jobs{
      {chosen.alive, policy.freeze, policy.freeze_timeout_s, true}};
  SP_CHECK(cluster.locked(
      [&] { return keeper::take_with_hooks(session, cluster, hooks, jobs, take, 1).take(); }));
  return taken;
}

// Under the lock, or a run would delete a new volume before it has its definition.
Status renew_definition(Cluster& cluster, Chosen& chosen, care::Tags& more, Status& trouble) {
  GuardedHooks hooks(cluster.remote());
  return cluster.locked([&]() -> Status {
    auto renewed = keeper::renew_definitions(cluster.session(), cluster, definition_hooks(hooks),
                                             chosen.view.estate, {chosen.alive});
    SP_TRY(const keeper::Undefined undefined, renewed.take());
    more.merge(keeper::undefined_tags(undefined, *chosen.alive));
    if (!undefined.empty())
      trouble = Error(Code::transient,
                      chosen.shown + ": " + care::undefined_text(undefined.begin()->second));
    return {};
  });
}

void mention_definition(const Values& v, const Chosen& chosen, const std::string& options) {
  if (v.dry_run || chosen.point->definition() == nullptr) return;
  warn(fmt::format("this prints the definition with these disks: sp-vcctl definition {} {}{}",
                   v.entity, chosen.point->slot, options));
}

Status check_forgettable(const Chosen& chosen, const care::Point& point) {
  const auto refuse = [&](const std::string& why) {
    return Error(Code::refused, fmt::format("point {} {}; nothing was deleted",
                                            care::time_text(point.time_s), why));
  };
  const care::Estate& estate = chosen.view.estate;
  if (care::names_a_volume(chosen.called) && care::is_instance(estate, point.entity) &&
      point.disks().size() > 1)
    return refuse(fmt::format("has other volumes too: name {} to delete all of it", point.entity));
  if (point.locked_s() > 0)
    return refuse(fmt::format("is locked for {} more", care::age_text(point.locked_s())));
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
    for (const care::Row& snapshot : point->disks()) {
      if (!checked.insert(snapshot.tag(care::tag::volume)).second) continue;
      SP_TRY(const auto volume,
             keeper::living_volume_of(cluster, &chosen.view.estate, snapshot).take());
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
  SP_CHECK(care::check_fit_to_delete(v.point));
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
    SP_CHECK(cluster.change(keeper::purge_snapshots(points[i]->snapshots)));
    for (const care::Row& snapshot : points[i]->snapshots) told.names.push_back(snapshot.name);
  }
  std::set<std::string> sites;
  for (const care::Point* const point : points)
    for (std::string& site : care::sites_in_tags(point->snapshots[0], api::site_tag::sent))
      sites.insert(std::move(site));
  if (all && !sites.empty())
    warn(fmt::format("its copies at {} stay; 'sp-backup delete' removes those in a store",
                     fmt::join(sites, ", ")));
  tell(cluster, v, chosen, told);
  return {};
}

}  // namespace

bool wants_json(Cluster& cluster) { return cluster.remote().output.format == cli::Format::json; }
void warn(const std::string& text) { fmt::print(stderr, "sp-vcctl: {}\n", text); }

std::string clone_name_of(const care::Row& snapshot, const std::string& suffix) {
  const std::string name = care::volume_name_of(snapshot);
  return (name.empty() ? std::string(snapshot.tag(care::tag::volume)) : name) + suffix;
}

Status take(Cluster& cluster, const Values& v) {
  care::Tags more;
  if (!v.reason.empty()) {
    SP_TRY(more[care::tag::hold], hold_tag(v.reason));
  }
  SP_TRY(Chosen chosen, choose(cluster, v, false));
  if (chosen.alive == nullptr) return Error(Code::not_found, chosen.shown + " has no volume here");
  if (!chosen.alive->problem.empty())
    return Error(Code::transient, chosen.shown + ": " + chosen.alive->problem);
  const int64_t now_s = chosen.view.now.host_s;
  const care::Policy* const policy = chosen.view.estate.policy_of(*chosen.alive);
  care::Take taken;
  Status hook_trouble;
  if (!v.dry_run && keeper::wants_definition(chosen.view.estate, *chosen.alive))
    SP_CHECK(renew_definition(cluster, chosen, more, hook_trouble));
  if (v.dry_run) {
    taken = care::take_of(chosen.view.estate, *chosen.alive, care::second_label(now_s), now_s);
  } else if (policy != nullptr && !policy->freeze.empty()) {
    SP_TRY(taken, take_frozen(cluster, chosen, *policy, more, hook_trouble));
  } else {
    SP_TRY(taken, cluster.take_now(chosen.view, *chosen.alive, more));
  }
  Told told{"taken", now_s, taken.slot};
  for (const care::Take::Item& item : taken.items) told.names.push_back(item.name);
  tell(cluster, v, chosen, told);
  return hook_trouble;
}

Status hold(Cluster& cluster, const Values& v) {
  SP_TRY(const std::string value, hold_tag(v.reason));
  return set_hold(cluster, v, value);
}

Status release(Cluster& cluster, const Values& v) { return set_hold(cluster, v, ""); }

Status revert(Cluster& cluster, const Values& v) {
  const auto work = [&]() -> Status {
    SP_TRY(Chosen chosen, choose(cluster, v));
    keeper::Session session = cluster.session();
    session.warn = warn;
    SP_TRY(const keeper::Reverted done,
           keeper::revert(session, chosen, v.dry_run, !v.no_undo).take());
    std::vector<std::string> names = done.volumes;
    names.insert(names.end(), done.missing.begin(), done.missing.end());
    tell(cluster, v, chosen,
         {"is back", chosen.point->time_s, chosen.point->slot, names, done.before, done.created});
    if (!done.created.empty()) mention_definition(v, chosen, "");
    return {};
  };
  return locked_or(cluster, v, work, [] { return needs_admin("revert a machine to"); });
}

Status forget(Cluster& cluster, const Values& v) {
  const auto work = [&] { return forget_points(cluster, v); };
  return locked_or(cluster, v, work, [] { return needs_admin("delete"); });
}

Status clone(Cluster& cluster, const Values& v) {
  SP_TRY(const Chosen chosen, choose(cluster, v));
  SP_CHECK(keeper::check_whole(chosen));
  const care::Point& point = *chosen.point;
  Told told{"cloned", point.time_s, point.slot};
  SP_TRY(const care::PointPart part,
         care::find_part(chosen.view.estate, chosen.entity, point, v.entity));
  for (const care::Row* const one : part.snapshots) {
    told.names.push_back(clone_name_of(*one, v.suffix));
    SP_CHECK(cli::checked_name(api::NameKind::volume, told.names.back()));
    SP_TRY(const keeper::View namesakes, cluster.look_at(told.names.back()));
    SP_CHECK(keeper::check_name_free(namesakes.estate, told.names.back(), "give another --suffix"));
  }
  if (const std::string why = care::unfrozen_reason_of(point); !why.empty())
    warn(care::unfrozen_warning(why));
  const care::Tags tags = {{care::tag::policy, care::no_policy},
                           {keeper::clone_of_tag, point.slot}};
  Restorer restorer(cluster.session(), chosen.view.estate, Restorer::Purpose::restore);
  for (size_t i = 0; i < told.names.size() && !v.dry_run; ++i) {
    const care::Row& snapshot = *part.snapshots[i];
    const auto made = v.tenant.empty() && !v.no_tenant
                          ? restorer.create(snapshot, told.names[i], tags).take()
                          : restorer.create_for(snapshot, told.names[i], tags, v.tenant).take();
    if (made.ok()) continue;
    while (i-- > 0)
      if (const Status gone = cluster.remote().remove_leftover(told.names[i]); !gone.ok())
        warn(gone.error().message());
    return made.error();
  }
  tell(cluster, v, chosen, told);
  mention_definition(v, chosen, " --clone --suffix=" + v.suffix);
  return {};
}

}  // namespace sp::vcctl
