// A plan leaves this site: sp-dr rejoin after a fail-over, and the first half of a switch.
//
// A site at which a plan does not run has none of its volumes, so nothing there can start its
// machines by mistake. It keeps the points that both sites have: differences go on from them.
#include <fmt/format.h>

#include <algorithm>

#include "backup/stream/catalogue.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/times.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"
#include "tools/dr/backups.h"
#include "tools/dr/hook_trial.h"
#include "tools/dr/machines.h"
#include "tools/dr/other_members.h"
#include "tools/dr/other_plans.h"
#include "tools/dr/verbs.h"
#include "tools/replicate/verbs.h"

namespace sp::dr {

namespace {

constexpr int64_t lost_kept_s = 30 * 86400;
constexpr int last_points_tries_max = 3;

// The value of tag::saves. A volume may come back from the trash, and be saved a second time.
std::string saved_mark(const care::Row& volume, const sites::Work& work) {
  return fmt::format("{}.{}", volume.global_id, work.begun_s);
}

// The first name that is free, or that this rejoin has used for the volume already.
std::string lost_name(const care::Estate& estate, const care::Row& volume,
                      const sites::Work& work) {
  const bool named = !volume.name.empty() && volume.name[0] != '#' && volume.name[0] != '~';
  for (int number = 1;; ++number) {
    const std::string ending = number == 1 ? fmt::format("@lost-{}", work.term)
                                           : fmt::format("@lost-{}.{}", work.term, number);
    std::string name = replicate::name_beside(named ? volume.name : volume.global_id, ending);
    const auto taken = estate.other_names.find(name);
    if (taken == estate.other_names.end() || taken->second == saved_mark(volume, work)) return name;
  }
}

// Nothing is merged: what this site has written since the common point stays for a while.
Status keep_what_is_lost(Site& site, const care::Estate& estate, const Member& member) {
  const sites::Work& work = site.ledger().work;
  care::Take take;
  for (const care::Row& volume : member.alive->volumes)
    if (std::string name = lost_name(estate, volume, work); !estate.other_names.contains(name))
      take.items.push_back(
          {volume.global_id, std::move(name), {{care::tag::saves, saved_mark(volume, work)}}});
  if (take.items.empty()) return {};
  return site.cluster().change(keeper::take_point(take, {}, lost_kept_s));
}

Status pin_bases(Site& site, const care::Estate& estate, const Members& members) {
  const std::string base = care::tag::base + site.ledger().peer();
  std::vector<const care::Point*> points;
  for (const Member& member : members)
    for (const care::Point* const point : care::history_of(estate, *member.alive))
      if (point->has_tag(base) && (!point->earlier || point->entity != member.entity))
        points.push_back(point);
  return site.pin(estate, points, fmt::format("left-{}", site.ledger().work.term), true);
}

// Their newest points here need not go to the other site. The tag also tells retention that the
// volumes live on there, so it comes before they are deleted.
Status retire_points(Site& site, const Members& members) {
  SP_TRY(const keeper::View view, site.cluster().look());
  for (const Member& member : members) {
    const care::Series* const series = view.estate.series(member.entity);
    if (series != nullptr && !series->front().has_tag(care::tag::retired))
      SP_CHECK(site.cluster().change(keeper::tag_snapshot(series->front().snapshots[0].global_id,
                                                          {{care::tag::retired, site.name()}})));
  }
  return {};
}

// The volumes go by the trash.
Status let_go(Site& site, const care::Estate& estate, const Members& members) {
  SP_CHECK(pin_bases(site, estate, members));
  SP_CHECK(site.mark(members, true));
  SP_CHECK(retire_points(site, members));
  for (const Member& member : members) {
    if (site.ledger().work.how == "rejoin") SP_CHECK(keep_what_is_lost(site, estate, member));
    for (const care::Row& volume : member.alive->volumes)
      SP_CHECK(site.cluster().change(api::VolumeDelete{.volume = "~" + volume.global_id}));
  }
  sites::Work work = site.ledger().work;
  work.term = site.ledger().term.number;
  work.phase = Phase::standby;
  work.ended_s = site.now_s();
  SP_CHECK(site.write_step(work));
  return remove_gates(site.cluster(), site.name());  // of the volumes that stay
}

// Of the plan, or marked by it: the volume that the plan names may be deleted already.
Members leaving_members(Site& site, const care::Estate& estate) {
  Members members = live_members(estate, site.ledger());
  for (const auto& [name, entity] : estate.entities)
    if (entity.volumes.back().tag(care::tag::moving) == site.name() &&
        !group_of(site.ledger().plan, name, entity.volumes))
      members.push_back({name, 0, &entity});
  return members;
}

bool is_marked(const Site& site, const Member& member) {
  return std::ranges::any_of(member.alive->volumes, [&](const care::Row& volume) {
    return volume.tag(care::tag::moving) == site.name();
  });
}

Status end_switch(Site& site) {
  SP_TRY(const keeper::View view, site.cluster().look());
  Members members = leaving_members(site, view.estate);
  std::erase_if(members, [&](const Member& member) { return !is_marked(site, member); });
  return let_go(site, view.estate, members);
}

Status rejoin_now(Site& site, const Values& v) {
  const Ledger& ledger = site.ledger();
  if (!ledger.owns() && !ledger.heard.members)
    return Error(Code::transient, fmt::format("{} has not brought the plan up yet: finish the "
                                              "fail-over there first",
                                              ledger.peer()));
  SP_CHECK(site.check_hook(ledger.plan.vm));
  SP_TRY(const keeper::View view, site.cluster().look());
  const Members all = leaving_members(site, view.estate);
  const std::set<std::string> taken_over = running_at_peer(ledger, all);
  Members members;
  std::string lost;
  api::Json names;
  names.begin_array();
  for (const Member& member : all) {
    if (!taken_over.contains(member.entity)) {
      warn(fmt::format("{} keeps its volumes: {} does not run it", member.entity, ledger.peer()));
      continue;
    }
    members.push_back(member);
    for (const care::Row& volume : member.alive->volumes) {
      const std::string name = lost_name(view.estate, volume, ledger.work);
      lost += " " + name;
      names.text(name);
    }
  }
  if (!v.dry_run) {
    if (ledger.work.phase != Phase::leaving)
      SP_CHECK(site.write_step(
          {ledger.work.here, ledger.work.term, Phase::leaving, "rejoin", "", site.now_s()}));
    SP_CHECK(stop_machines(site, machines_of(site, view.estate.config, all), "real", true));
    SP_CHECK(let_go(site, view.estate, members));
  }
  print_state(site, v,
              fmt::format("{} stands by for plan {}{}{}", ledger.work.here, site.name(),
                          lost.empty() ? "" : "; what it had stays for 30 days in", lost),
              "\"lost\":" + names.end_array().take());
  return {};
}

// A volume that the plan names, and has brought here, has been renamed.
Status check_none_stays(const care::Estate& estate, const Ledger& ledger, const Values& v) {
  const std::set<std::string> unmet = unmet_selectors(estate, ledger);
  for (const std::string& selector : unmet) warn(selector + " of the plan selects nothing here");
  if (unmet.empty() || v.partial) return {};
  const auto was_brought = [&ledger](const care::Row& volume) {
    return is_of_term(volume, ledger);
  };
  for (const auto& [name, entity] : estate.entities)
    if (std::ranges::any_of(entity.volumes, was_brought) &&
        !group_of(ledger.plan, name, entity.volumes))
      return Error(Code::refused,
                   fmt::format("{} would stay behind: the plan has brought it here, and does not "
                               "select it. Correct the plan at both sites, or give --partial",
                               care::shown_entity(estate, name)));
  return {};
}

// The last points are differences from those copies, and the originals would be deleted.
Status check_no_bad_copies(Site& site, const Members& members) {
  const std::string& peer = site.ledger().peer();
  SP_TRY(const vcctl::Bucket states, site.cluster().read(station::state_bucket));
  const auto bad = api::parse_json(states.value(station::bad_copies_key(peer)));
  if (!bad.ok()) return {};
  for (const Member& member : members)
    if (const api::Value& why = (*bad)[care::entity_tag(member.entity)]; !why.is_null())
      return Error(Code::refused,
                   fmt::format("the copy of {0} at {1} is bad: {2}\ndelete its points there with "
                               "'sp-vcctl forget'; then run 'sp-replicate run' and 'sp-replicate "
                               "verify {1}' here",
                               member.entity, peer, why.text_or_empty()));
  return {};
}

// The switch ends with the deletion of the volumes.
Status check_none_is_busy(Site& site, const Members& members) {
  SP_TRY(const api::Value rows, site.cluster().get("VolumesList", {"globalId", "busy"}));
  std::map<std::string, std::string> busy;
  for (const api::Value& row : rows.elements())
    if (!row["busy"].is_null()) busy[row["globalId"].text_or_empty()] = row["busy"].text_or_empty();
  for (const Member& member : members)
    for (const care::Row& volume : member.alive->volumes)
      if (const auto why = busy.find(volume.global_id); why != busy.end())
        return refusal({care::shown_volume(volume) + " " + why->second}, "nothing was handed over");
  return {};
}

// What would end a switch half way is found while the machines still run.
Status check_departure(Site& site, const keeper::View& view, const Members& members) {
  const Ledger& ledger = site.ledger();
  const auto refuse = [](const std::string& why) { return Error(Code::refused, why); };
  if (ledger.heard.sum != ledger.plan.sum)
    return refuse(
        fmt::format("{} has not the same plan: 'sp-dr set {}' there", ledger.peer(), site.name()));
  if (ledger.heard.phase != Phase::standby)
    return refuse(
        fmt::format("{} does not stand by: 'sp-dr rejoin {}' there", ledger.peer(), site.name()));
  if (members.empty()) return Error(Code::not_found, "the plan has no machine here");
  if (const auto unclear = ambiguities(ledger, members); !unclear.empty())
    return refusal(unclear, "nothing was handed over");
  if (const auto shared = shared_members(site.bucket().pairs, ledger, members, true);
      !shared.empty())
    return refusal(shared,
                   "nothing was handed over: that plan has brought it here, so let this plan "
                   "select only its own machines, at both sites");
  for (const Member& member : members) {
    const care::Policy* const policy = view.estate.config.find(member.alive->policy);
    if (policy == nullptr || std::ranges::count(policy->remotes, ledger.peer()) == 0 ||
        (!member.alive->problem.empty() && !is_marked(site, member)))
      return refuse(fmt::format("the points of {} do not go to {}: see 'sp-dr check {}'",
                                member.entity, ledger.peer(), site.name()));
    for (const care::Row& volume : member.alive->volumes)
      if (ledger.plan.vm.empty() && view.estate.attached.contains(volume.global_id))
        return refuse(
            fmt::format("{} is attached, and the plan has no 'vm' to stop its machine: "
                        "stop it, and detach or unexport",
                        care::shown_volume(volume)));
  }
  SP_CHECK(check_none_is_busy(site, members));
  SP_CHECK(check_no_bad_copies(site, members));
  return site.check_hook(ledger.plan.vm);
}

// Returns what the other site has said that does not stop the switch.
Result<std::vector<std::string>> check_destination(Site& site, const Members& members,
                                                   const Values& v) {
  if (SP_PLANTED_BUG(switch_asks_nothing)) return std::vector<std::string>();
  auto heard = site.ask_obstacles(members);
  if (!heard.ok() && v.dry_run)
    return std::vector{"the other site was not asked: " + heard.error().message()};
  if (!heard.ok()) return heard.error();
  // Once the machines are stopped, only a trial that has failed is a reason to go back.
  if (!heard->untried_hook.empty() && !site.ledger().is_at(Phase::stopping))
    heard->concerns.push_back(heard->untried_hook);
  const bool may_be_forced = heard->obstacles.empty();
  std::ranges::copy(heard->concerns,
                    std::back_inserter(v.force ? heard->remarks : heard->obstacles));
  if (heard->obstacles.empty()) return heard->remarks;
  return refusal(heard->obstacles, may_be_forced ? "nothing was handed over: --force accepts this"
                                                 : "nothing was handed over");
}

// Takes a point of each, and sends it. True: the other site has all of these as its newest.
Result<bool> send_fresh(Site& site, const std::string& mark, uint64_t& bytes) {
  SP_TRY(const keeper::View view, site.cluster().look());
  sites::RunOptions options;
  std::set<std::pair<std::string, std::string>> awaited;  // entity, slot
  for (const Member& member : live_members(view.estate, site.ledger())) {
    if (!mark.empty() && !is_marked(site, member))
      return Error(Code::transient, member.entity + " has come into the plan meanwhile");
    const care::Tags last =
        sites::tags_of_last_point(mark, sites::was_of_volumes(member.alive->volumes));
    SP_TRY(const care::Take take, site.cluster().take_now(view, *member.alive, last));
    options.entities.push_back(member.entity);
    awaited.emplace(member.entity, take.slot);
  }
  if (options.entities.empty()) return Error(Code::not_found, "the plan has no machine here");
  SP_CHECK(site.call_peer([&](Peer& peer) -> Status {
    const sites::Report report = peer.send(options);
    for (const sites::Outcome& outcome : report.outcomes) bytes += outcome.bytes;
    SP_CHECK(report.status());
    SP_TRY(std::vector<care::Row> rows, peer.list({.which = "newest"}));
    for (const auto& [id, series] : care::points_of(std::move(rows)))
      if (series[0].whole() && series[0].snapshots[0].tag(care::tag::last) == mark)
        awaited.erase({id.entity, series[0].slot});
    return {};
  }));
  return awaited.empty();
}

Status check_still_ours(const Site& site) {
  if (site.ledger().owns()) return {};
  return Error(Code::refused, fmt::format("{} has taken the plan over meanwhile: 'sp-dr rejoin {}'",
                                          site.ledger().peer(), site.name()));
}

// Before the switch stops a machine. Afterwards each one is off.
Status note_power(Site& site) {
  SP_TRY(const keeper::View view, site.cluster().look());
  const Members members = live_members(view.estate, site.ledger());
  SP_TRY(const std::vector<Was> power,
         ask_power(site, machines_of(site, view.estate.config, members)));
  for (size_t index = 0; index < members.size(); ++index)
    SP_CHECK(site.tag_volumes(*members[index].alive, sites::was_tag, was_text(power[index])));
  return {};
}

// Stops the machines, sends their last points, and writes the term that gives them away.
Status hand_over(Site& site, const Values& v, uint64_t& bytes) {
  sites::Work work = site.ledger().work;
  if (work.phase != Phase::stopping) {
    SP_CHECK(send_fresh(site, "", bytes));  // most of it goes while the machines run
    SP_CHECK(check_still_ours(site));
    // A machine that has yet to start is not off on purpose, and still has its tag.
    if (work.phase == Phase::running) SP_CHECK(note_power(site));
    work = {work.here, work.term, Phase::stopping, "switch", "", site.now_s()};
    SP_CHECK(site.write_step(work));
  }
  SP_TRY(const keeper::View view, site.cluster().look());
  const Members members = live_members(view.estate, site.ledger());
  SP_CHECK(stop_machines(site, machines_of(site, view.estate.config, members), "real", false));
  SP_CHECK(site.mark(members, true));
  for (int tries = 0; tries < last_points_tries_max; ++tries) {
    // Each try has its own points: who knows what was written since an earlier one.
    const std::string mark = fmt::format("{}.{}.{}", work.term, site.cluster().wall_ms(), tries);
    SP_TRY(const bool there, send_fresh(site, mark, bytes));
    SP_CHECK(check_still_ours(site));
    if (!there) continue;
    SP_CHECK(check_destination(site, members, v));  // the transfer may have taken hours
    work.phase = Phase::leaving;
    return site.write_step(work, sites::Term{work.term + 1, site.ledger().peer(), mark,
                                             static_cast<int64_t>(members.size())});
  }
  return Error(Code::transient, "other points keep overtaking the last ones");
}

Status depart(Site& site, const Values& v) {
  const Ledger& ledger = site.ledger();
  const std::string there =
      fmt::format("sp-dr switch {} --to {} --yes", site.name(), ledger.peer());
  uint64_t bytes = 0;
  if (ledger.owns() || ledger.work.phase == Phase::standby) {
    if (!v.dry_run) SP_CHECK(site.call_peer());
  }
  if (ledger.owns()) {
    if (ledger.work.term != ledger.term.number || ledger.work.phase == Phase::making)
      return Error(Code::refused,
                   fmt::format("the plan has not come up here yet: 'sp-dr switch {} --to {}'",
                               site.name(), ledger.work.here));
    SP_TRY(const keeper::View view, site.cluster().look());
    const Members members = live_members(view.estate, ledger);
    SP_CHECK(check_departure(site, view, members));
    SP_CHECK(check_none_stays(view.estate, ledger, v));
    if (!v.partial) SP_CHECK(check_none_is_split(site.cluster(), view.estate, members));
    SP_TRY(const std::vector<std::string> remarks, check_destination(site, members, v));
    for (const std::string& text : remarks) warn(text);
    SP_TRY(const auto ending, ending_backups(site, view.estate.config, members, false));
    for (const std::string& text : ending) warn(text);
    if (Status over = v.dry_run ? Status() : hand_over(site, v, bytes); !over.ok())
      return !ledger.is_at(Phase::stopping)
                 ? over
                 : Error(over.error().code(),
                         over.error().message() +
                             "\nthe switch is not finished: give the same command "
                             "again, or with --abort to run here again");
  } else if (ledger.is_superseded() &&
             (ledger.work.phase != Phase::leaving || ledger.work.how != "switch")) {
    return check_still_ours(site);
  }
  if (ledger.work.phase == Phase::leaving && !v.dry_run) {
    const Status told = site.call_peer();
    SP_CHECK(end_switch(site));
    SP_CHECK(told);
  }
  const bool is_up =
      ledger.heard.phase == Phase::running && ledger.heard.work_term == ledger.term.number;
  print_state(site, v,
              is_up ? fmt::format("plan {} runs at {}", site.name(), ledger.peer())
                    : fmt::format("plan {} is handed over, {} sent; at {} this starts it: {}",
                                  site.name(), format_size(bytes), ledger.peer(), there),
              fmt::format("\"sent\":{}", bytes));
  return {};
}

Status abort_switch(Site& site, const Values& v) {
  const Ledger& ledger = site.ledger();
  // A state that was rebuilt here may lack the hand-over, which the other site has heard of.
  const bool was_aborted = ledger.is_at(Phase::starting) && ledger.work.how == "abort";
  if (ledger.owns() && (ledger.is_at(Phase::stopping) || was_aborted) && !v.dry_run)
    if (const Status asked = site.call_peer(); !asked.ok()) warn(asked.error().message());
  if (ledger.owns() && ledger.is_at(Phase::stopping) && !v.dry_run)
    SP_CHECK(site.write_step({ledger.work.here, ledger.work.term, Phase::starting, "abort"}));
  if (ledger.owns() && (ledger.is_at(Phase::stopping) || ledger.work.how == "abort"))
    return come_up(site, v);
  return Error(Code::refused,
               fmt::format("no switch can be taken back: the plan is {} here{}", state_text(ledger),
                           ledger.work.how == "switch" && !ledger.owns()
                               ? fmt::format(". If {} has not started it, 'sp-dr failover {} "
                                             "--fenced YOUR-NAME' starts it here",
                                             ledger.peer(), site.name())
                               : ""));
}

// The other site asks for the result before it stops anything.
Status prepare_arrival(Site& site, const Values& v) {
  const Status tried = try_hook(site, !v.dry_run);
  if (tried.ok()) return {};
  if (!v.force)
    return Error(tried.error().code(),
                 tried.error().message() +
                     "\nthe machines could not start here: repair that, or give --force");
  warn(tried.error().message());
  return {};
}

Status await_offer(Site& site, const Values& v) {
  // The other site tells when it hands over; asking is for when that was lost.
  if (!site.ledger().owns() && !v.dry_run)
    if (const Status asked = site.call_peer(); !asked.ok()) warn(asked.error().message());
  if (!site.ledger().owns() && site.ledger().work.phase == Phase::standby) {
    // The plan may have been handed over during the trial. Then nothing is gained by waiting.
    Status prepared = prepare_arrival(site, v);
    if (!prepared.ok() && !site.ledger().owns()) return prepared;
  }
  for (const io::Instant deadline = site.cluster().now() + v.wait; !site.ledger().owns();) {
    if (site.cluster().now() >= deadline)
      return Error(Code::transient,
                   fmt::format("plan {} runs at {}: give the same command there first", site.name(),
                               site.ledger().peer()));
    site.pause(std::chrono::milliseconds(100));
    SP_CHECK(site.read());
  }
  return {};
}

}  // namespace

Status rejoin(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(Site site, Site::open(cluster, v.plan, v.dial));
  return site.locked(v.dry_run, [&]() -> Status {
    const Ledger& ledger = site.ledger();
    const bool by_switch = ledger.work.phase == Phase::leaving && ledger.work.how == "switch";
    if (by_switch && !v.dry_run) SP_CHECK(end_switch(site));
    if (ledger.work.phase == Phase::standby || by_switch) {
      print_state(site, v, fmt::format("{} stands by for plan {}", ledger.work.here, site.name()));
      return {};
    }
    SP_CHECK(site.call_peer());
    if (ledger.owns() && ledger.work.term == ledger.term.number)
      return Error(Code::refused,
                   fmt::format("plan {} runs here, and {} has not taken it over: there "
                               "is nothing to rejoin",
                               site.name(), ledger.peer()));
    return rejoin_now(site, v);
  });
}

Status switch_site(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(Site site, Site::open(cluster, v.plan, v.dial));
  const auto& both = site.ledger().plan.sites;
  const std::string to = v.to.empty() ? both[0] : v.to;
  if (std::ranges::count(both, to) == 0)
    return Error(Code::invalid, fmt::format("--to: {} is neither {} nor {}", care::in_quotes(to),
                                            both[0], both[1]));
  const bool comes = to == site.ledger().work.here && !v.abort;
  if (comes) SP_CHECK(await_offer(site, v));
  return site.locked(v.dry_run, [&]() -> Status {
    if (v.abort) return abort_switch(site, v);
    if (!comes) return depart(site, v);
    if (!site.ledger().owns()) return check_still_ours(site);
    if (site.ledger().is_at(Phase::running) && v.to.empty())
      warn(fmt::format("the plan is at home; --to {} moves it away", site.ledger().peer()));
    return take_over(site, v);
  });
}

}  // namespace sp::dr
