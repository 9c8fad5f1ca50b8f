#include "model/year/oracle.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "api/fields.h"
#include "backup/volumecare/freezing.h"
#include "mgmt/planning/views.h"
#include "tools/check/judge.h"

namespace sp::year {

namespace {

int month_of(int64_t time_s) {
  const auto time = static_cast<std::time_t>(time_s);
  std::tm parts{};
  gmtime_r(&time, &parts);
  return parts.tm_year * 12 + parts.tm_mon;
}

bool is_there(const ModelSite& site, VolumeId id) {
  return site.cluster.map().volumes.contains(id) && api::is_shown(site.cluster.map(), id);
}

bool mentions(const check::Verdict& verdict, const std::string& word) {
  return std::ranges::any_of(verdict.items, [&](const check::Item& item) {
    return item.level != check::Level::ok &&
           (item.text.find(word + " ") != std::string::npos || item.text.starts_with(word + ":"));
  });
}

std::vector<Content> contents_of(const ModelSite& site, const std::vector<VolumeId>& rows) {
  std::vector<Content> contents;
  contents.reserve(rows.size());
  for (const VolumeId id : rows) contents.push_back(site.cluster.content_of(id));
  std::ranges::sort(contents, {}, [](const Content& one) { return one.begin()->second.stamp; });
  return contents;
}

// Own points get other snapshots on a lower tier, so their time counts.
bool came_later(const SeenPoint& a, const SeenPoint& b) {
  const auto rank = [](const SeenPoint& one) {
    return std::tuple(one.received, one.received ? int64_t{one.snapshots[0]} : one.time_s,
                      std::string_view(one.slot), one.machine);
  };
  return rank(a) > rank(b);
}

}  // namespace

MachineId machine_in(const ModelCluster& cluster, VolumeId volume) {
  return machine_of(cluster.first_block_of(volume));
}

std::string label_of(const ModelSite& site, const map::Volume& volume) {
  if (volume.tags.contains("vmid")) return "vmid=" + volume.tags.at("vmid");
  return "volume=" + (volume.tags.contains("vc-id")
                          ? volume.tags.at("vc-id")
                          : api::global_id(site.cluster.map(), volume.id));
}

std::vector<SeenPoint> points_at(const ModelSite& site) {
  const map::Map& map = site.cluster.map();
  std::map<std::tuple<MachineId, std::string, std::string, bool>, SeenPoint> found;
  for (const auto& [id, row] : map.volumes) {
    const bool received = row.tags.contains("sp-from");
    if (!row.tags.contains("vc-slot") || !is_there(site, id) ||
        (!received && row.tags.contains("sp-origin")))
      continue;
    const MachineId machine = machine_in(site.cluster, id);
    SeenPoint& point = found[{machine, row.tags.at("vc-slot"), row.tags.at("vc-time"), received}];
    point.machine = machine;
    point.label = care::entity_from_tag(row.tags.at("vc-entity"));
    point.slot = row.tags.at("vc-slot");
    point.received = received;
    point.dated = map.lineages.at(id).delete_at_s != 0;
    point.has_policy = api::tag_of(row, "vc-policy") == "gold";
    point.time_s = std::stoll(row.tags.at("vc-time"));
    point.snapshots.push_back(id);
  }
  std::vector<SeenPoint> points;
  for (auto& [key, point] : found)
    if (map.volumes.at(point.snapshots[0]).tags.at("vc-of") ==
        std::to_string(point.snapshots.size()))
      points.push_back(std::move(point));
  std::ranges::sort(points, came_later);
  return points;
}

std::map<MachineId, std::vector<const map::Volume*>> machines_at(const ModelSite& site) {
  const map::Map& map = site.cluster.map();
  std::map<MachineId, std::vector<const map::Volume*>> machines;
  for (const auto& [id, row] : map.volumes)
    if (row.name.starts_with("vm-") && !map::is_snapshot(map, id) && is_there(site, id))
      machines[machine_in(site.cluster, id)].push_back(&row);
  return machines;
}

void Oracle::note_purge(const ModelSite& site, VolumeId row) {
  kept_[site.name].erase(row);
  std::erase_if(before_[site.name],
                [row](const SeenPoint& one) { return one.snapshots[0] == row; });
}

void Oracle::note_loss(const ModelSite& site) {
  kept_.erase(site.name);
  before_.erase(site.name);
  compared_.erase(site.name);
}

std::string Oracle::note_move(const ModelSite& from, const ModelSite& to, MachineId machine,
                              const std::map<VolumeId, VolumeId>& serials) {
  for (const auto& [id, there] : serials) {
    if (kept_[from.name].erase(id) != 0) kept_[to.name].insert(there);
  }
  const auto living = machines_at(from);
  std::vector<SeenPoint> stayed;
  for (SeenPoint& point : before_[from.name]) {
    const bool has_moved = serials.contains(point.snapshots[0]);
    if (!point.received && (has_moved ? living.contains(point.machine) : point.machine == machine))
      return fmt::format("a move of machine {} has parted the point {} of {} from machine {}",
                         machine, point.slot, point.label, point.machine);
    for (VolumeId& id : point.snapshots) {
      if (serials.contains(id) != has_moved) return "a move has split the point " + point.slot;
      if (has_moved) id = serials.at(id);
    }
    (has_moved ? before_[to.name] : stayed).push_back(point);
  }
  before_[from.name] = std::move(stayed);
  return "";
}

std::string Oracle::note_tiers(const ModelSite& site) {
  const std::vector<SeenPoint> now = points_at(site);
  const auto traits = [](const SeenPoint& one) {
    return std::tuple(one.machine, one.label, one.slot, one.received, one.snapshots.size());
  };
  const std::vector<SeenPoint> before = std::exchange(before_[site.name], now);
  if (!std::ranges::equal(before, now, {}, traits, traits))
    return fmt::format("{} has other points, or another order, after a run of its tiers",
                       site.name);
  for (size_t index = 0; index < now.size(); ++index) {
    if (now[index].snapshots == before[index].snapshots) continue;
    size_t held = 0;
    for (const VolumeId id : before[index].snapshots) held += kept_[site.name].erase(id);
    for (const VolumeId id : now[index].snapshots)
      if (site.cluster.map().volumes.at(id).tags.contains("sp-hold"))
        held -= kept_[site.name].insert(id).second ? 1 : 0;
    if (held != 0) return "a lower tier has changed the hold of " + now[index].slot;
  }
  return "";
}

bool Oracle::may_expire(const SeenPoint& point, int64_t span_s) const {
  const auto [first, end] = deletions_.equal_range(point.machine);
  return span_s != 0 && std::any_of(first, end, [&](const auto& deletion) {
           return deletion.second >= point.time_s && deletion.second + span_s <= calendar_.now_s();
         });
}

std::string Oracle::check_content(const ModelSite& site, const SeenPoint& point) {
  const map::Map& map = site.cluster.map();
  for (const VolumeId id : point.snapshots) {
    if (!compared_[site.name].insert(id).second) continue;
    const Content content = site.cluster.content_of(id);
    if (taken_.emplace(api::identity_of(map, map.volumes.at(id)), content).first->second != content)
      return fmt::format("{} at {} is not what was taken", map.volumes.at(id).name, site.name);
  }
  if (point.dated && !point.received) undo_slots_.emplace(point.machine, point.slot);
  if (point.received) {
    int64_t& time_s = arrived_[{point.machine, site.name}];
    time_s = std::max(time_s, point.time_s);
  }
  return "";
}

std::string Oracle::check_points(const ModelSite& site, const Gold& gold) {
  for (const VolumeId id : kept_[site.name])
    if (!is_there(site, id)) return fmt::format("held or copied snapshot {} is gone", id);
  if (std::exchange(judged_index_[site.name], site.cluster.map().index) == site.cluster.map().index)
    return "";
  // All that were there before the step or have come since, the last to come first.
  std::vector<SeenPoint> all = points_at(site);
  for (const SeenPoint& point : all)
    if (std::string wrong = check_content(site, point); !wrong.empty()) return wrong;
  for (const SeenPoint& point : std::exchange(before_[site.name], all))
    if (!is_there(site, point.snapshots[0])) all.push_back(point);
  std::ranges::sort(all, came_later);
  std::map<std::pair<MachineId, bool>, std::pair<uint32_t, std::set<int>>> counts;
  for (const SeenPoint& point : all) {
    if (point.dated) continue;
    auto& [newer, months] = counts[{point.machine, point.received}];
    const bool is_last = newer++ < gold.last;
    // Received points count by their arrival, which the oracle leaves to the model of retention.
    const bool is_monthly = !point.received && months.size() < gold.monthly &&
                            months.insert(month_of(point.time_s)).second;
    const int64_t span_s = point.received ? gold.remote_after_delete_s : gold.after_delete_s;
    if ((is_last || is_monthly) && !is_there(site, point.snapshots[0]) &&
        !may_expire(point, span_s))
      return fmt::format("{} has deleted the {} point {} of {} (machine {}), which was promised",
                         site.name, point.received ? "received" : "own", point.slot, point.label,
                         point.machine);
  }
  return "";
}

std::string Oracle::check_findings(ModelSite& site) {
  const auto facts = check::look_at_care(site);
  if (!facts.ok()) return "sp-check: " + facts.error().message();
  const check::Verdict care = judge_care(*facts), sites = judge_sites(*facts);
  const std::vector<SeenPoint> points = points_at(site);
  const int64_t now_s = calendar_.now_s();
  for (const auto& pair : machines_at(site)) {
    const map::Volume& first = *pair.second[0];
    const std::string shown = first.tags.contains("vmid") ? label_of(site, first) : first.name;
    if (api::tag_of(first, "vc-policy") == "no") {
      const auto is_its = [&](const check::CareFacts::Lag& lag) {
        return !lag.is_received && lag.entity == shown;
      };
      const bool is_frozen = std::ranges::any_of(pair.second, [](const map::Volume* row) {
        return row->tags.contains(care::tag::frozen);
      });
      check::Verdict rest = care;  // the points that it has keep their policy, with its lower tier
      std::erase_if(rest.items, [](const check::Item& item) {
        return item.text.find(": its older points ") != std::string::npos;
      });
      if ((mentions(rest, shown) && !is_frozen) || std::ranges::any_of(facts->lags, is_its))
        return shown + " wants no points, and has a finding";
      continue;
    }
    const auto newest = std::ranges::find_if(
        points, [&](const SeenPoint& one) { return one.machine == pair.first && !one.received; });
    if (newest == points.end() || mentions(care, shown)) continue;
    if (now_s - std::max(newest->time_s, first.created_ms / 1000) > 3 * every_s + 1)
      return fmt::format("{} at {} gets no points, and nothing says so", shown, site.name);
    // Its lag counts from the first point under this name that its policy covers.
    int64_t safe_s = now_s;
    for (const SeenPoint& point : points)
      if (point.machine == pair.first && !point.received && point.label == newest->label &&
          point.has_policy)
        safe_s = std::min(safe_s, point.time_s);
    for (const auto& [key, time_s] : arrived_)
      if (key.first == pair.first) safe_s = std::max(safe_s, time_s);
    if (newest->label == label_of(site, first) && now_s - safe_s > objective_s &&
        !mentions(sites, shown) && facts->unknown_sites.empty())
      return fmt::format("the copy of {} of {} is late, and nothing says so", shown, site.name);
  }
  for (const auto& [id, row] : site.cluster.map().volumes) {
    const auto waits = [](const auto& tag) { return tag.first.starts_with("sp-to."); };
    if (is_there(site, id) && std::ranges::any_of(row.tags, waits) &&
        now_s - row.created_ms / 1000 > day_s && !mentions(sites, "backup"))
      return fmt::format("backup {} has waited for a day, and nothing says so", row.name);
  }
  return "";
}

std::string Oracle::check_usage(ModelSite& site) {
  uint64_t billed = 0;
  for (const std::string call : {"VolumesSpace", "SnapshotsSpace", "SpVolumesDeleted"}) {
    const auto answer = site.cluster.get(call);
    if (!answer.ok()) return call + ": " + answer.error().message();
    for (const api::Value& row : answer->elements())
      billed += static_cast<uint64_t>(row["storedSize"].integer_or_zero());
  }
  if (billed == site.cluster.bytes_held()) return "";
  return fmt::format("{} holds {} bytes, and its rows add up to {}", site.name,
                     site.cluster.bytes_held(), billed);
}

// A received point counts only if own points show that a plan moved the machine. After the machine
// was deleted they expire, and one that was held may be too old to show that.
bool Oracle::may_ask_for_a_choice(const ModelSite& site, const std::vector<SeenPoint>& points,
                                  const SeenPoint& newest) const {
  const auto own = std::ranges::find_if(
      points, [&](const SeenPoint& one) { return one.machine == newest.machine && !one.received; });
  return newest.received && own != points.end() && deletions_.contains(newest.machine) &&
         !machines_at(site).contains(newest.machine) &&
         site.cluster.map().volumes.at(own->snapshots[0]).tags.contains("sp-leftover");
}

// When the point that undoes a revert has expired, its site sends the point that it calls the
// latest, which is older. `points`: the last to come first.
void Oracle::drop_overtaken_undo_points(std::vector<SeenPoint>& points) const {
  std::set<MachineId> seen;
  std::erase_if(points, [&](const SeenPoint& one) {
    return one.received && !seen.insert(one.machine).second &&
           undo_slots_.contains({one.machine, one.slot});
  });
}

std::string Oracle::check_latest(const ModelSite& site, const std::string& label,
                                 const Result<std::vector<VolumeId>>& restored) const {
  std::vector<SeenPoint> points = points_at(site);
  std::erase_if(points, [&](const SeenPoint& one) { return one.label != label || one.dated; });
  drop_overtaken_undo_points(points);
  std::ranges::stable_sort(points, std::greater(), &SeenPoint::time_s);
  // The machine that has the name here; else the last one of each site that had it.
  std::set<MachineId> meant;
  for (const auto& [machine, volumes] : machines_at(site))
    if (label_of(site, *volumes[0]) == label) meant.insert(machine);
  if (meant.empty()) {
    for (const bool received : {false, true})
      if (const auto last = std::ranges::find(points, received, &SeenPoint::received);
          last != points.end())
        meant.insert(last->machine);
  }
  const auto newest = std::ranges::find_if(
      points, [&](const SeenPoint& one) { return meant.contains(one.machine); });
  if (!restored.ok()) {
    if (meant.size() != 1 || newest == points.end()) return "";
    if (restored.error().message().find(newest->slot) != std::string::npos &&
        may_ask_for_a_choice(site, points, *newest))
      return "";
    return fmt::format("{} has a point of {}, and does not restore it", site.name, label);
  }
  const MachineId machine = machine_in(site.cluster, restored->at(0));
  if (meant.empty()) return "";  // only a copy in an archive has the name
  if (meant != std::set{machine})
    return fmt::format("the latest point of {} at {} is of machine {}, and the name means {}",
                       label, site.name, machine, fmt::join(meant, " or "));
  // Without a point under this name, one under an earlier name is right.
  if (newest != points.end() &&
      contents_of(site, *restored) != contents_of(site, newest->snapshots))
    return fmt::format("the latest point of {} at {} is not {}", label, site.name, newest->slot);
  return "";
}

}  // namespace sp::year
