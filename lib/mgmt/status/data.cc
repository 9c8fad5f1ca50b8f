// SpStatus: disk sets, and what waits for them.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "cluster/map/outdated_disks.h"
#include "mgmt/planning/cures.h"
#include "mgmt/planning/data_effect.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/planning/views.h"
#include "mgmt/status/parts.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr uint64_t waiting_request_ms_worth_saying = 2000;
constexpr size_t volumes_named_max = 3;

// The fullest disk that the volume has content on, of these; 0: none of them.
DiskId full_disk_of(const map::Map& map, const map::Volume& volume, const FullDisks& full) {
  DiskId fullest = 0;
  if (full.empty()) return fullest;
  for (auto at = map.sets.lower_bound({volume.group, 0});
       at != map.sets.end() && at->first.group == volume.group; ++at)
    for (const DiskId disk : at->second.acting)
      if (full.contains(disk) && (fullest == 0 || full.at(disk) > full.at(fullest))) fullest = disk;
  return fullest;
}

// Sets with one trouble.
struct Troubled {
  std::vector<SetId> sets;
  std::set<DiskId> disks;  // that they wait for
};

std::string disks_text(const std::set<DiskId>& disks) {
  std::vector<std::string> names;
  for (const DiskId disk : disks) names.push_back(std::to_string(disk));
  return (names.size() == 1 ? "disk " : "one of the disks ") + some_of(names, 8);
}

// "; volumes web, raw have pieces there": whose users notice it.
std::string volumes_of_sets(const map::Map& map, const std::vector<SetId>& sets) {
  std::map<GroupId, std::vector<uint16_t>> indexes;
  for (const SetId set : sets) indexes[set.group].push_back(set.index);
  std::vector<std::string> names;
  for (const auto& [id, volume] : map.volumes) {
    const auto group = map.groups.find(volume.group);
    const auto there = indexes.find(volume.group);
    if (group == map.groups.end() || there == indexes.end() || map::is_snapshot(map, id) ||
        !is_shown(map, id))
      continue;
    const bool concerned = std::any_of(
        there->second.begin(), there->second.end(), [&, &volume = volume](uint16_t index) {
          return objects_on(map, volume, group->second.set_count, index) > 0;
        });
    if (concerned) names.push_back(shown_name(map, volume));
  }
  if (names.empty()) return "";
  return fmt::format("; volume{} {} ha{} pieces there", names.size() == 1 ? "" : "s",
                     some_of(names, volumes_named_max), names.size() == 1 ? "s" : "ve");
}

// That are to hold copies of these sets, and do not serve.
std::set<DiskId> missing_disks(const map::Map& map, const std::vector<SetId>& sets) {
  std::set<DiskId> missing;
  for (const SetId id : sets) {
    const map::DiskSet& set = map.sets.at(id);
    for (const auto* disks : {&set.base, &set.target})
      for (const DiskId disk : *disks)
        if (!map.disk_serves(disk)) missing.insert(disk);
  }
  return missing;
}

std::string count_text(size_t count) {
  return fmt::format("{} disk set{}", count, count == 1 ? "" : "s");
}

// Whether sets stand still. Each new epoch begins with an activation, which counts only if the
// primary says that it takes too long.
class Standstills {
 public:
  explicit Standstills(const Reports& reports) {
    for (const auto& service : reports)
      for (const wire::SetReport& set : service.report.sets) overdue_.insert(set.set);
  }
  bool has(const map::Map& map, const SetState& state) const {
    const SetId id = state.set->id;
    return !state.serves && (!state.soon || overdue_.contains(id) || map.losses.contains(id));
  }

 private:
  std::set<SetId> overdue_;
};

// What sets that do not serve wait for, as the map tells it.
class SetTroubles {
 public:
  explicit SetTroubles(const map::Map& map) : map_(map) {}
  void add(const SetState& state) {
    std::set<DiskId> missing;
    for (const DiskId disk : state.set->base)
      if (!map_.disk_serves(disk)) missing.insert(disk);
    bool soon = state.soon;
    if (const auto loss = map_.losses.find(state.set->id); loss != map_.losses.end()) {
      for (const DiskId disk : loss->second.sources) {
        if (!map_.disks.contains(disk) || map_.disk_serves(disk)) continue;
        missing.insert(disk);
        soon = false;
      }
    }
    Troubled& troubled = soon ? soon_ : missing.empty() ? lone_ : waiting_;
    troubled.sets.push_back(state.set->id);
    troubled.disks.merge(missing);
  }
  size_t count() const { return waiting_.sets.size() + lone_.sets.size() + soon_.sets.size(); }
  void find(Findings& findings) const {
    if (!waiting_.sets.empty())
      offer_loss(say(waiting_, "waits for " + disks_text(waiting_.disks), findings));
    if (!lone_.sets.empty()) say(lone_, "no copy is up", findings);
    if (!soon_.sets.empty()) say(soon_, "the primary makes the copies agree", findings);
    std::vector<std::string> damaged;
    for (const DiskId disk : map::disks_to_accept(map_)) damaged.push_back(std::to_string(disk));
    if (damaged.empty()) return;
    findings
        .critical(FindingCode::sets_down,
                  fmt::format("some data has no better copy than on disk{} {}, whose metadata is "
                              "damaged or whose journal is lost",
                              damaged.size() == 1 ? "" : "s", some_of(damaged, 8)))
        .advise(": ", cures::accept_outdated(),
                " serves the newest version of each block that is left")
        .of_disks(map::disks_to_accept(map_));
  }

 private:
  // Only of a disk that has failed, and only if the sets could go on elsewhere.
  bool may_be_given_up(const map::DiskSet& set, DiskId disk) const {
    const auto row = map_.disks.find(disk);
    const auto care = map_.disk_care.find(disk);
    const bool may_return =
        care != map_.disk_care.end() &&
        (care->second.trial == map::Trial::out || care->second.outdated_in != 0);
    if (row == map_.disks.end() || row->second.failure.empty() || may_return) return false;
    const auto serves = [this](DiskId other) { return map_.disk_serves(other); };
    return map::is_last_intact_copy(map_, set, disk) ||
           (set.base.size() == 1 && std::ranges::any_of(set.target, serves));
  }
  void offer_loss(Finding& finding) const {
    if (SP_PLANTED_BUG(status_offers_no_loss)) return;
    for (const SetId id : waiting_.sets) {
      const map::DiskSet& set = map_.sets.at(id);
      for (const DiskId disk : set.base) {
        if (!may_be_given_up(set, disk)) continue;
        finding.advise(fmt::format(". Only if disk {} is gone permanently, ", disk),
                       cures::accept_loss(disk), " gives up its data");
        return;
      }
    }
  }
  Finding& say(const Troubled& troubled, const std::string& why, Findings& findings) const {
    const size_t count = troubled.sets.size();
    return findings
        .critical(
            FindingCode::sets_down,
            fmt::format("{} do{} not serve: {}{}{}", count_text(count), count == 1 ? "es" : "",
                        count == 1 || &troubled != &waiting_ ? "" : "each ", why,
                        volumes_of_sets(map_, troubled.sets)))
        .of_disks(troubled.disks);
  }
  const map::Map& map_;
  Troubled waiting_, lone_, soon_;
};

// What primaries say that they wait for. The cause stands before the colon, details behind it:
// hundreds of sets may wait for one disk.
class Waits {
 public:
  // Servers that name lost ranges by themselves (disk_warnings.h) say it better.
  explicit Waits(const Reports& reports)
      : names_lost_(std::any_of(reports.begin(), reports.end(), [](const auto& service) {
          return !service.report.news.lost.empty();
        })) {}
  void add(const wire::SetReport& report) {
    const size_t colon = report.waits_for.find(": ");
    const std::string cause = report.waits_for.substr(0, colon);
    if (cause == "min_copies") return;  // the map says it for all sets: WRITES-WAIT
    if (is_lost(cause) && names_lost_) return;
    // "write 17" is another one at each set.
    const bool numbered = cause.starts_with("write ");
    Wait& wait = waits_[numbered ? "write" : cause];
    if (wait.sets++ == 0) wait.first = report;
    wait.requests += report.writes_waiting;
    wait.differ = wait.differ || report.waits_for != wait.first.waits_for;
  }
  void find(Findings& findings) const {
    for (const auto& [cause, wait] : waits_) {
      const std::string who =
          wait.sets == 1 ? fmt::format("disk set {}.{}", wait.first.set.group, wait.first.set.index)
                         : count_text(wait.sets);
      const std::string what = wait.first.waits_for + (wait.differ ? ", and the like" : "");
      findings.critical(
          is_lost(cause) ? FindingCode::data_lost : FindingCode::requests_wait,
          wait.requests == 0
              ? fmt::format("{} wait{} for {}", who, wait.sets == 1 ? "s" : "", what)
              : fmt::format("{} requests of {} wait for {}", wait.requests, who, what));
    }
  }

 private:
  struct Wait {
    uint64_t sets = 0, requests = 0;
    bool differ = false;
    wire::SetReport first;
  };
  static bool is_lost(const std::string& cause) { return cause.starts_with("a write to "); }
  bool names_lost_;
  std::map<std::string, Wait> waits_;
};

// Volumes whose users wait for an answer.
void find_waiting(const std::vector<std::pair<ServiceId, std::string>>& waiting,
                  uint64_t longest_ms, Findings& findings) {
  std::map<ServiceId, std::vector<std::string>> by_client;
  for (const auto& [client, text] : waiting) by_client[client].push_back(text);
  for (const auto& [client, texts] : by_client) {
    if (texts.size() <= volumes_named_max) {
      for (const auto& text : texts)
        findings
            .critical(FindingCode::requests_wait,
                      fmt::format("{}: volume {}", service_text(client), text))
            .of_node(client.node);
      continue;
    }
    findings
        .critical(
            FindingCode::requests_wait,
            fmt::format("{}: {} volumes wait for answers, since up to {}; one of them is {}",
                        service_text(client), texts.size(),
                        format_duration(std::chrono::milliseconds(longest_ms)), texts.front()))
        .of_node(client.node);
  }
}

// Of what is down that is said anyway.
void find_unreachable(const map::Map& map, const Reports& reports, Findings& findings) {
  std::map<ServiceId, std::vector<std::string>> by_peer;
  std::map<ServiceId, std::set<NodeId>> nodes_by_peer;
  for (const auto& service : reports) {
    // The last report of a server outlives it, also when its node is removed.
    const auto own = map.services.find(service.service);
    if (service.service.kind == ServiceKind::server &&
        (own == map.services.end() || !own->second.up))
      continue;
    for (const ServiceId peer : service.report.unreachable) {
      const auto row = map.services.find(peer);
      if (row == map.services.end() || !row->second.up) continue;
      by_peer[peer].push_back(service_text(service.service));
      nodes_by_peer[peer].insert(service.service.node);
    }
  }
  for (const auto& [peer, who] : by_peer)
    findings
        .warn(FindingCode::network,
              fmt::format("{} cannot reach {}", some_of(who, 3), service_text(peer)))
        .of_node(peer.node)
        .of_nodes(nodes_by_peer[peer]);
}

// Empty if none of these sets has a copy that is being resynced.
std::string resync_text(const map::Map& map, const Reports& reports,
                        const std::vector<SetId>& sets) {
  std::set<DiskId> disks;
  size_t count = 0;
  for (const SetId id : sets) {
    const std::vector<DiskId>& recovering = map.sets.at(id).recovering;
    disks.insert(recovering.begin(), recovering.end());
    count += recovering.empty() ? 0 : 1;
  }
  if (disks.empty()) return "";
  uint64_t objects = 0;
  std::set<DiskId> full;
  for (const auto& service : reports) {
    for (const wire::TaskReport& task : service.report.tasks)
      if (disks.contains(task.disk)) objects += task.objects_all - task.objects_completed;
    for (const wire::DiskReport& disk : service.report.disks)
      if (disks.contains(disk.disk) &&
          disk.blocks_used * 100 > disk.blocks_total * (limits::fill_percent_critical + 1))
        full.insert(disk.disk);
  }
  return fmt::format("; a resync of {} {}, with {} and at least {} objects of 4 MiB left",
                     disks_text(full.empty() ? disks : full),
                     full.empty() ? "is running" : "needs free space", count_text(count), objects);
}

// Only a server knows whether a permission is from an earlier failure, and so has ended.
void advise_on_reads(const map::Map& map, const std::vector<SetId>& below, Finding& finding) {
  std::set<DiskId> allowed, others;
  for (const SetId id : below) {
    const DiskId disk = map.sets.at(id).acting.front();
    const auto care = map.disk_care.find(disk);
    const bool is_allowed = care != map.disk_care.end() && care->second.reads_allowed_at != 0;
    (is_allowed ? allowed : others).insert(disk);
  }
  if (others.empty()) {
    finding.text += fmt::format(
        "reads were allowed on {} (repeat that if copies have failed since)", disks_text(allowed));
    return;
  }
  finding.advise("reads that could be stale, unless ",
                 cures::allow_reads(others.extract(others.begin()).value()));
  if (!others.empty()) finding.text += fmt::format(" (likewise for {})", disks_text(others));
  finding.text += " accepts that risk";
}

}  // namespace

void put_sets(Json& json, const map::Map& map, const Reports& reports, int64_t now_ms,
              Findings& findings) {
  uint64_t all = 0, degraded = 0, missed = 0, recovering = 0, migrating = 0;
  std::vector<SetId> below;
  SetTroubles troubles(map);
  const Standstills standstills(reports);
  const auto unused =
      stopped_and_unused(map, [&](const SetState& state) { return standstills.has(map, state); });
  for (const auto& [group, indexes] : unused)
    findings.warn(FindingCode::writes_wait,
                  fmt::format("template {}: a new volume would wait for {}; "
                              "no volume or snapshot has pieces there",
                              map.groups.at(group).template_name, count_text(indexes.size())));
  for (const auto& [id, group] : map.groups) {
    if (!group.warning.empty())
      findings.warn(FindingCode::placement,
                    fmt::format("template {}: {}", group.template_name, group.warning));
  }
  for (const auto& [id, set] : map.sets) {
    const auto group = map.groups.find(id.group);
    if (group == map.groups.end()) continue;
    const SetState state = state_of(map, set, group->second.copies);
    ++all;
    degraded += state.degraded;
    const bool lacks_disks = set.target.size() < group->second.copies;
    missed += state.degraded && (lacks_disks || !lacks_only_expected(map, set, now_ms));
    recovering += state.recovering;
    migrating += state.migrating;
    if (unused.contains(id.group)) continue;
    if (state.serves && set.acting.size() < group->second.min_copies) below.push_back(id);
    if (standstills.has(map, state)) troubles.add(state);
  }
  json.key("sets")
      .begin_object()
      .put_number("all", all)
      .put_number("degraded", degraded)
      .put_number("recovering", recovering);
  json.put_number("migrating", migrating)
      .put_number("waiting", troubles.count())
      .put_number("readOnly", below.size())
      .end_object();
  troubles.find(findings);
  if (!below.empty()) {
    const std::set<DiskId> missing = missing_disks(map, below);
    Finding& finding = findings.critical(
        FindingCode::writes_wait,
        fmt::format("{} disk sets have fewer than min_copies: writes wait, and ", below.size()));
    advise_on_reads(map, below, finding.of_disks(missing));
    finding.text += "; bring a copy back" + (missing.empty() ? "" : ", of " + disks_text(missing)) +
                    resync_text(map, reports, below) + volumes_of_sets(map, below);
  }
  if (missed > 0)
    findings.warn(FindingCode::copies_missing,
                  fmt::format("{} of {} disk sets have fewer copies than they should{}", missed,
                              all, recovering > 0 ? ", recovery runs" : ""));
}

void put_waiting(Json& json, const map::Map& map, const Reports& reports, const FullDisks& full,
                 Findings& findings) {
  Waits waits(reports);
  std::vector<std::pair<ServiceId, std::string>> volumes;
  uint64_t longest_ms = 0;
  json.key("waiting").begin_array();
  for (const auto& service : reports) {
    // A server that is down leads nothing. Its requests have gone to the new primaries.
    const auto row = map.services.find(service.service);
    const bool is_down = row != map.services.end() && !row->second.up;
    for (const auto& set : service.report.sets) {
      if (is_down) break;
      json.begin_object()
          .put("where", service_text(service.service))
          .put("what", fmt::format("{} requests of disk set {}.{}", set.writes_waiting,
                                   set.set.group, set.set.index));
      json.put("for", set.waits_for).end_object();
      waits.add(set);
    }
    for (const auto& [id, age_ms] : service.report.requests_waiting) {
      if (age_ms < waiting_request_ms_worth_saying) continue;
      const auto volume = map.volumes.find(id);
      const std::string name =
          volume == map.volumes.end() ? "~" + global_id(map, id) : shown_name(map, volume->second);
      json.begin_object()
          .put("where", service_text(service.service))
          .put("what", "requests of volume " + name);
      const DiskId disk = volume == map.volumes.end() ? 0 : full_disk_of(map, volume->second, full);
      const std::string what = fmt::format(
          "an answer since {}{}", format_duration(std::chrono::milliseconds(age_ms)),
          disk == 0 ? "" : fmt::format("; its disk {} is {} % full", disk, full.at(disk)));
      json.put("for", what).end_object();
      volumes.emplace_back(service.service, fmt::format("{} waits for {}", name, what));
      longest_ms = std::max(longest_ms, age_ms);
    }
  }
  json.end_array();
  waits.find(findings);
  find_waiting(volumes, longest_ms, findings);
  find_unreachable(map, reports, findings);
}

}  // namespace sp::mgmt
