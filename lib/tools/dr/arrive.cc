// A plan comes up here: sp-dr failover, and the second half of a switch.
//
// Nothing is decided until the new term is written; before that the points are pinned. From then on
// the pins say which volumes are to be made, and the tags of volumes which of them are.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backup/volumecare/freezing.h"
#include "backup/volumecare/restore.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/times.h"
#include "tools/dr/backups.h"
#include "tools/dr/machines.h"
#include "tools/dr/verbs.h"

namespace sp::dr {

namespace {

constexpr std::chrono::milliseconds old_site_patience = std::chrono::seconds(5);
constexpr int tell_tries_max = 4;

Status check_way(const care::Estate& estate, const Ledger& ledger, const Members& members) {
  const auto found = obstacles(estate, ledger, members);
  return found.empty() ? Status() : refusal(found, "nothing was done");
}

Members pinned_points(Site& site, const care::Estate& estate) {
  return points_tagged(estate, site.ledger(), site.pin_tag(),
                       std::to_string(site.ledger().term.number));
}

// Pins the points, and writes the term that makes them this site's.
Status decide(Site& site, const care::Estate& estate, const Members& members, sites::Work work,
              const sites::Term& term) {
  std::vector<const care::Point*> points;
  for (const Member& member : members) points.push_back(member.point);
  SP_CHECK(site.pin(estate, points, std::to_string(term.number), false));
  work.here = site.ledger().work.here;
  work.term = term.number;
  work.phase = Phase::making;
  work.points = static_cast<int64_t>(points.size());
  return site.write_step(work, term);
}

// The keys of the volumes that this term has made, however this site groups them into machines.
std::set<std::string_view> made_already(const care::Estate& estate, const Ledger& ledger) {
  std::set<std::string_view> made;
  for (const auto& [name, entity] : estate.entities)
    for (const care::Row& volume : entity.volumes)
      if (is_of_term(volume, ledger)) made.insert(care::key_of(volume));
  return made;
}

Status make_volumes(Site& site, keeper::Restorer& restorer, const Member& member,
                    const std::set<std::string_view>& made) {
  const Ledger& ledger = site.ledger();
  const Was was = sites::was_of_point(*member.point, ledger);
  for (const care::Row& snapshot : member.point->disks()) {
    if (made.contains(snapshot.tag(care::tag::volume))) continue;
    care::Tags tags = care::volume_tags_of(snapshot);
    tags[care::tag::plan] = tags[care::tag::moving] = ledger.plan.name;
    tags[care::tag::term] = std::to_string(ledger.term.number);
    tags.erase(sites::last_was_tag);
    if (was != Was::unknown) tags[sites::was_tag] = was_text(was);
    if (tags.contains(care::tag::cloud))
      tags.try_emplace(care::tag::home_cloud, snapshot.tag(care::tag::cloud));
    SP_CHECK(restorer.create(snapshot, name_here(ledger, snapshot), tags).take());
  }
  return {};
}

Status make_all(Site& site, const Values& v) {
  SP_TRY(const keeper::View view, site.cluster().look());
  const Members members = pinned_points(site, view.estate);
  if (std::cmp_less(members.size(), site.ledger().work.points) && !v.partial)
    return Error(Code::refused,
                 fmt::format("only {} of the {} chosen points are still here: --partial goes on "
                             "without the other machines",
                             members.size(), site.ledger().work.points));
  const std::set<std::string_view> made = made_already(view.estate, site.ledger());
  keeper::Restorer restorer(site.cluster().session(), view.estate, keeper::Restorer::Purpose::plan);
  for (const Member& member : members) {
    if (member.point->whole())
      SP_CHECK(make_volumes(site, restorer, member, made));
    else if (!v.partial)
      return Error(Code::refused,
                   fmt::format("a snapshot of the point of {} was deleted meanwhile: "
                               "--partial goes on without that machine",
                               member.entity));
  }
  sites::Work work = site.ledger().work;
  work.phase = Phase::starting;
  return site.write_step(work);
}

// What this term has brought, by the tags of its volumes: the other site's way to group them into
// machines need not be ours.
Members arrived(Site& site, const care::Estate& estate) {
  const Ledger& ledger = site.ledger();
  if (ledger.work.how == "abort") return live_members(estate, ledger);
  std::map<std::string_view, size_t> groups;  // by the keys of volumes
  for (const Member& member : pinned_points(site, estate))
    for (const care::Row& snapshot : member.point->disks())
      groups[snapshot.tag(care::tag::volume)] = member.group;
  Members members;
  for (const auto& [name, entity] : estate.entities) {
    const auto brought = std::ranges::find_if(
        entity.volumes, [&](const care::Row& volume) { return is_of_term(volume, ledger); });
    if (brought != entity.volumes.end())
      members.push_back({name, groups[care::key_of(*brought)], &entity});
  }
  std::ranges::stable_sort(members, {}, &Member::group);
  return members;
}

// Until the next run of sp-vcctl they would have no point of this term.
void protect(Site& site, const keeper::View& view, const Members& members) {
  for (const Member& member : members) {
    const care::Policy* const policy = view.estate.config.find(member.alive->policy);
    if (policy == nullptr || policy->every_s == 0) {
      warn(fmt::format("{} gets no points here: see 'sp-vcctl status'", member.entity));
    } else if (const auto taken = site.cluster().take_now(view, *member.alive); !taken.ok()) {
      warn(fmt::format("the first point of {}: {}", member.entity, taken.error().message()));
    }
  }
}

Status start_arrived(Site& site, const Values& v) {
  SP_TRY(const keeper::View view, site.cluster().look());
  const Members members = arrived(site, view.estate);
  SP_CHECK(site.mark(members, false));
  SP_CHECK(pass_gate(site, v));
  const Status started = start_machines(site, machines_of(site, view.estate.config, members),
                                        {.also_off = v.all, .past_failures = v.partial});
  if (started.ok()) return {};
  return Error(
      started.error().code(),
      fmt::format("{}\nthe volumes are here: correct that, then give the same command again",
                  started.error().message()));
}

Status report(Site& site, const Values& v) {
  SP_TRY(const keeper::View view, site.cluster().look());
  const sites::Work& work = site.ledger().work;
  const bool moved = work.how == "failover" || work.how == "switch";
  std::string sentence =
      fmt::format("plan {} runs at {}, in term {}", site.name(), work.here, work.term);
  if (moved)
    sentence +=
        fmt::format("; the {} took {}", work.how, care::age_text(work.ended_s - work.begun_s));
  print_points(site, v, moved ? pinned_points(site, view.estate) : Members(),
               work.how == "failover" ? work.begun_s : 0, sentence);
  return {};
}

Result<std::string> fence(Site& site, const Values& v) {
  const Ledger& ledger = site.ledger();
  if (ledger.owns()) return std::string("it has handed the plan over");
  if (!v.fenced.empty()) return v.fenced.substr(0, 500);
  if (ledger.plan.fence.empty())
    return Error(
        Code::refused,
        fmt::format("the plan has no 'fence': see to it that its machines at {} are off and "
                    "stay so, then give --fenced with your name",
                    ledger.peer()));
  Status off = v.dry_run ? site.check_hook(ledger.plan.fence)
                         : site.run_hook(ledger.plan.fence, {site.name(), ledger.peer()});
  if (off.ok()) return "hook " + ledger.plan.fence;
  return Error(Code::refused,
               fmt::format("{}: {} may still run, so nothing was done; when you know "
                           "that it is off, give --fenced with your name",
                           off.error().message(), ledger.peer()));
}

// A site that answers, but is busy or has many gates to close, gets further calls.
Status call_briefly(Site& site) {
  std::chrono::milliseconds& timeout = site.cluster().remote().timeout;
  const auto usual = std::exchange(timeout, std::min(timeout, old_site_patience));
  Status called = site.call_peer();
  for (int tries = 1; tries < tell_tries_max && !called.ok(); ++tries) {
    if (called.error().code() != Code::timed_out && called.error().code() != Code::transient) break;
    site.pause(std::chrono::milliseconds(500));
    called = site.call_peer();
  }
  timeout = usual;
  return called;
}

// A fence stops machines, but other hosts may use the volumes, and --fenced may be a mistake.
Status tell_old_site(Site& site) {
  const Ledger& ledger = site.ledger();
  Status told = call_briefly(site);
  if (!ledger.owns())
    return Error(Code::refused,
                 fmt::format("plan {0} is {1}'s since term {2}: go on with 'sp-dr rejoin {0}'",
                             site.name(), ledger.term.site, ledger.term.number));
  if (told.ok() && (ledger.heard.sum.empty() || ledger.heard.is_unconfirmed))
    told = Error(Code::not_found, "the cluster that answers lacks the plan");
  if (told.ok())
    warn(fmt::format("{} was told of the failover: its volumes of the plan refuse reads and writes",
                     ledger.peer()));
  else
    warn(
        fmt::format("{} was not told of the failover: {}. If it still runs, its volumes take "
                    "writes until the sites have contact; this command, given again, calls it",
                    ledger.peer(), told.error().message()));
  return {};
}

Status fail_over(Site& site, const Values& v) {
  const int64_t begun_s = site.now_s();
  SP_CHECK(site.check_hook(site.ledger().plan.vm));
  SP_TRY(keeper::View view, site.cluster().look());
  SP_TRY(Choice choice, choose_as_asked(view.estate, site.ledger(), v));
  SP_CHECK(check_way(view.estate, site.ledger(), choice.members));
  SP_TRY(const std::string fenced, fence(site, v));
  if (fenced.starts_with("hook ") && !v.dry_run) {  // points may have come while it ran
    SP_TRY(view, site.cluster().look());
    SP_TRY(choice, choose_as_asked(view.estate, site.ledger(), v));
    SP_CHECK(check_way(view.estate, site.ledger(), choice.members));
  }
  for (const std::string& entity : choice.gone)
    warn(fmt::format("{} stays down, as {} does not run it any more: --gone brings it up", entity,
                     site.ledger().peer()));
  for (const std::string& what : choice.missing) warn(what + " stays down: it has no point here");
  const Ledger& ledger = site.ledger();
  const sites::Term term =
      ledger.owns() ? ledger.term : sites::Term{ledger.term.number + 1, ledger.work.here};
  if (v.dry_run) {
    print_points(
        site, v, choice.members, begun_s,
        fmt::format("plan {} runs at {}, in term {}", site.name(), term.site, term.number));
    return {};
  }
  SP_CHECK(decide(site, view.estate, choice.members,
                  {.how = "failover", .fenced = fenced, .begun_s = begun_s}, term));
  SP_CHECK(tell_old_site(site));
  return come_up(site, v);
}

Status check_rejoined(const Site& site) {
  if (site.ledger().work.phase == Phase::standby) return {};
  if (site.ledger().is_at(Phase::stopping))
    return Error(Code::refused,
                 fmt::format("a switch is not finished: 'sp-dr switch {} --to {}' goes "
                             "on, with --abort it goes back",
                             site.name(), site.ledger().peer()));
  return Error(Code::refused,
               fmt::format("this site has not let go of term {}: first 'sp-dr rejoin {}'",
                           site.ledger().work.term, site.name()));
}

bool is_coming_up(const Ledger& ledger) {
  return ledger.owns() && (ledger.is_at(Phase::making) || ledger.is_at(Phase::starting) ||
                           ledger.is_at(Phase::running));
}

}  // namespace

Status check_time(const std::string& text) {
  constexpr std::string_view form = "0000-00-00T00:00:00Z";
  const auto fits = [](char wanted, char given) {
    return wanted == '0' ? given >= '0' && given <= '9' : given == wanted;
  };
  if (text.empty() || std::ranges::equal(form, text, fits)) return {};
  return Error(Code::invalid, fmt::format("--point: {} is not a time like 2026-12-22T00:15:00Z",
                                          care::in_quotes(text)));
}

Result<Choice> choose_as_asked(const care::Estate& estate, const Ledger& ledger, const Values& v) {
  Choice choice = choose(estate, ledger, v.point, v.gone);
  if (choice.members.empty())
    return Error(
        Code::not_found,
        fmt::format("no machine of plan {} has a complete point here{}: see 'sp-vcctl status'{}",
                    ledger.plan.name, v.point.empty() ? "" : " that is so old",
                    choice.gone.empty() ? "" : ", or give --gone"));
  for (const Member& member : choice.members)
    if (member.point->may_lack_data())
      warn(fmt::format("the point of {} may lack blocks, because its template has lost data",
                       member.entity));
  for (const Member& member : choice.members)
    if (const std::string why = care::unfrozen_reason_of(*member.point); !why.empty())
      warn(member.entity + ": " + care::unfrozen_warning(why));
  if (const auto unclear = ambiguities(ledger, choice.members); !unclear.empty() && !v.partial)
    return refusal(unclear, "nothing was done: --partial starts all of them");
  for (const std::string& entity : choice.split) {
    if (!v.partial)
      return refusal({split_text(entity)}, "nothing was done: --partial starts it with these");
    warn(split_text(entity));
  }
  if (choice.missing.empty() || v.partial) return choice;
  for (std::string& what : choice.missing) what += " has no complete point here";
  return refusal(choice.missing, "nothing was done: --partial goes on with the others");
}

Status come_up(Site& site, const Values& v) {
  if (v.dry_run && !site.ledger().is_at(Phase::running)) {
    print_state(site, v, fmt::format("go on {} plan {}", state_text(site.ledger()), site.name()));
    return {};
  }
  if (site.ledger().is_at(Phase::making)) SP_CHECK(make_all(site, v));
  if (site.ledger().is_at(Phase::starting)) {
    SP_CHECK(start_arrived(site, v));
    sites::Work work = site.ledger().work;
    work.phase = Phase::running;
    work.ended_s = site.now_s();
    SP_CHECK(site.write_step(work));
    SP_TRY(const keeper::View later, site.cluster().look());
    const Members members = arrived(site, later.estate);
    protect(site, later, members);
    SP_TRY(const auto ended, ending_backups(site, later.estate.config, members, true));
    for (const std::string& text : ended) warn(text);
    for (const Member& member : members)
      SP_CHECK(site.tag_volumes(*member.alive, sites::was_tag, ""));
  } else if (v.all && !v.dry_run) {
    SP_CHECK(start_arrived(site, v));
  }
  return report(site, v);
}

Status take_over(Site& site, const Values& v) {
  if (is_coming_up(site.ledger())) return come_up(site, v);
  SP_CHECK(check_rejoined(site));
  SP_CHECK(site.check_hook(site.ledger().plan.vm));
  const int64_t begun_s = site.now_s();
  SP_TRY(const keeper::View view, site.cluster().look());
  const sites::Term term = site.ledger().term;
  Members members = points_tagged(view.estate, site.ledger(), care::tag::last, term.mark);
  std::erase_if(members, [](const Member& member) { return !member.point->whole(); });
  if (std::cmp_not_equal(members.size(), term.points))
    return Error(Code::refused,
                 fmt::format("{} of the {} last points of {} are here: 'sp-dr failover "
                             "{}' starts from the newest that there are",
                             members.size(), term.points, site.ledger().peer(), site.name()));
  for (const Member& member : members)
    if (member.point->may_lack_data())
      return Error(
          Code::refused,
          fmt::format(
              "the last point of {0} may lack blocks, because its template has lost data; nothing "
              "was started here. At {1}, 'sp-dr failover {2} --fenced YOUR-NAME' starts from the "
              "originals. Here, 'sp-dr failover {2}' starts from this point anyway",
              member.entity, site.ledger().peer(), site.name()));
  SP_CHECK(check_way(view.estate, site.ledger(), members));
  if (v.dry_run) {
    print_points(site, v, members, 0, fmt::format("plan {} runs at {}", site.name(), term.site));
    return {};
  }
  SP_CHECK(decide(site, view.estate, members, {.how = "switch", .begun_s = begun_s}, term));
  return come_up(site, v);
}

Status failover(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(Site site, Site::open(cluster, v.plan, v.dial));
  return site.locked(v.dry_run, [&]() -> Status {
    const Ledger& ledger = site.ledger();
    if (ledger.owns() && ledger.is_at(Phase::running) && ledger.work.how != "failover")
      return Error(Code::refused, fmt::format("plan {} runs here: a fail-over is given at {}",
                                              site.name(), ledger.peer()));
    if (!is_coming_up(ledger)) {
      SP_CHECK(check_rejoined(site));
      return fail_over(site, v);
    }
    // A site that has rejoined has no such volumes.
    const bool has_rejoined = ledger.heard.work_term == ledger.term.number;
    if (ledger.work.how == "failover" && !has_rejoined && !v.dry_run) SP_CHECK(tell_old_site(site));
    return come_up(site, v);
  });
}

}  // namespace sp::dr
