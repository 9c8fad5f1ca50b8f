#include "backup/volumecare/lookup.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "audit/moment.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/times.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::care {

namespace {

constexpr size_t choices_told_max = 20;
constexpr std::string_view before_prefix = "before:";

bool is_volume_called(const Row& volume, std::string_view text) {
  return !text.empty() && (volume.name == text || "~" + volume.global_id == text);
}

bool has_name(std::string_view entity, const Row& row, std::string_view text) {
  return entity.starts_with(text.substr(0, text.find('+'))) &&
         std::ranges::count(names_for(entity, row), text) != 0;
}

bool is_entity_called(const Entity& entity, std::string_view text) {
  return entity.name == text || std::ranges::any_of(entity.volumes, [&](const Row& volume) {
           return is_volume_called(volume, text) || has_name(entity.name, volume, text);
         });
}

// By the name of its volume, or by a name of its machine.
bool is_snapshot_of_called(const Row& snapshot, std::string_view text) {
  if (text.find('=') != std::string_view::npos)
    return has_name(entity_from_tag(snapshot.tag(tag::entity)), snapshot, text);
  return (!text.empty() && volume_name_of(snapshot) == text) ||
         (text.starts_with('~') && (snapshot.tag(tag::volume) == text.substr(1) ||
                                    volume_id_of(snapshot) == text.substr(1)));
}

// Of a volume that is not here: the entities that had one of this name, the newest point first.
std::vector<std::pair<const Point*, const Row*>> former_volumes(const Estate& estate,
                                                                std::string_view text,
                                                                size_t points_of_each) {
  std::vector<std::pair<const Point*, const Row*>> found;
  for (const auto& [id, series] : estate.points)
    for (size_t i = 0; i < std::min(points_of_each, series.size()); ++i)
      for (const Row& snapshot : series[i].disks())
        if (is_snapshot_of_called(snapshot, text)) found.emplace_back(&series[i], &snapshot);
  std::stable_sort(found.begin(), found.end(),
                   [](const auto& a, const auto& b) { return a.first->time_s > b.first->time_s; });
  return found;
}

// The volume of the entity that `called` names, here or in its newest point with one of that name.
std::optional<VolumeMark> volume_called(const Estate& estate, const std::string& entity,
                                        std::string_view called) {
  if (!names_a_volume(called)) return {};
  if (const auto at = estate.entities.find(entity); at != estate.entities.end())
    for (const Row& volume : at->second.volumes)
      if (called == entity || is_volume_called(volume, called)) return mark_of_volume(volume);
  for (const auto& [point, snapshot] : former_volumes(estate, called, SIZE_MAX))
    if (point->entity == entity) return mark_of_snapshot(*snapshot);
  return {};
}

// The part for the name of a volume that is in an instance, or was at that point. It has no
// snapshots for any other name.
Result<PointPart> part_of_instance(const Estate& estate, const std::string& entity,
                                   const Point& point, std::string_view called) {
  const auto mark = volume_called(estate, entity, called);
  if (!mark) return PointPart();
  const Row* snapshot = point.of_volume(*mark);
  // An earlier volume may have had the name.
  for (const Row& other : point.disks())
    if (snapshot == nullptr && is_snapshot_of_called(other, called)) snapshot = &other;
  PointPart part{.snapshots = {snapshot}, .is_one_volume = true};
  const VolumeMark meant = snapshot == nullptr ? *mark : mark_of_snapshot(*snapshot);
  for (const auto& [name, other] : estate.entities)
    if (volumes_of(other).has(meant) || (part.machine == nullptr && name == point.entity))
      part.machine = &other;
  if (!is_instance(estate, point.entity) &&
      (part.machine == nullptr || !is_instance(estate, part.machine->name)))
    return PointPart();
  if (snapshot != nullptr) return part;
  return Error(Code::not_found,
               fmt::format("{} is not in point {}: choose another point, or name {} for the "
                           "volumes that it has",
                           called, time_text(point.time_s), point.entity));
}

Error several_machines(std::string_view text, const std::set<std::string>& names) {
  return {Code::invalid, fmt::format("{} is the name of several machines: name one of {}", text,
                                     fmt::join(names, ", "))};
}

// The last name of the deleted machine that `text` means. Empty: its points have only that name.
Result<std::string> find_renamed(const Estate& estate, std::string_view text) {
  const auto former = former_volumes(estate, text, 1);
  if (std::ranges::all_of(former, [&](const auto& one) { return one.first->entity == text; }))
    return std::string();
  VolumeSet seen;
  std::set<std::string> machines;
  for (const auto& [point, snapshot] : former) {
    if (!seen.overlaps(volumes_of(*point)))
      machines.insert(full_name(identity_of(point->entity, *snapshot)));
    seen.add(volumes_of(*point));
  }
  if (machines.size() > 1 && !machines.contains(std::string(text)))
    return several_machines(text, machines);
  return former[0].first->entity;
}

// Copies that version 0.2.0 has sent name no owner, but later points of their volumes may.
std::vector<Identity> identities_to_restore(const Estate& estate, const Point& point) {
  Point known = point;
  known.snapshots.resize(point.disks().size());
  std::set<map::Owner> owners;
  for (Row& snapshot : known.snapshots) {
    snapshot.tenant = owner_to_restore(estate, snapshot);
    if (!snapshot.tenant.is_none()) owners.insert(snapshot.tenant);
  }
  return identities_in(owners.size() > 1 ? known : point);
}

std::string choice_text(const Point& point) {
  const Row& first = point.snapshots[0];
  return fmt::format("\n  {} {}{}  (volume {}~{})", point.entity,
                     point.site.empty() ? "" : point.site + ":", time_text(point.time_s),
                     first.tags.contains(tag::name) ? volume_name_of(first) + ", " : "",
                     first.tag(tag::volume));
}

Error several_points(const std::string& what, std::vector<const Point*> points) {
  points.resize(std::min(points.size(), choices_told_max));
  std::string text = what;
  for (const Point* const point : points)
    text += fmt::format("{}, slot {}", choice_text(*point), point->slot);
  return {Code::invalid, text};
}

// Within a series the order is that of serials, so only its first point competes by time.
const Point* latest_among(const std::vector<const Point*>& points) {
  std::set<std::tuple<std::string, std::string, bool>> seen;
  const Point* latest = nullptr;
  for (const Point* const point : points) {
    if (!point->whole() || point->snapshots[0].delete_at_s != 0 ||
        !seen.emplace(point->entity, point->site, point->has_tag(tag::fetched)).second)
      continue;
    if (latest != nullptr && SP_PLANTED_BUG(care_latest_prefers_own)) break;
    if (latest == nullptr || point->time_s > latest->time_s) latest = point;
  }
  return latest;
}

class PointSearch {
 public:
  PointSearch(const Estate& estate, const std::string& entity, std::string_view text,
              std::string_view called)
      : estate_(estate), entity_(entity), word_(text), shown_(shown_entity(estate, entity)) {
    // A time has colons as well, behind its 'T'.
    const size_t colon = text.find(':');
    const bool is_time =
        text.ends_with('Z') && std::ranges::count(text, ':') == 2 && !is_before_time(text);
    const bool names_site =
        text.starts_with(before_prefix)
            ? std::ranges::any_of(estate.points,
                                  [](const auto& series) { return series.first.site == "before"; })
            : colon != std::string_view::npos && !is_time;
    if (names_site) {
      site_ = text.substr(0, colon);
      word_ = text.substr(colon + 1);
    }
    if (word_.starts_with(before_prefix)) {
      before_ = word_.substr(before_prefix.size());
      word_ = "latest";
    }
    if (const auto at = estate.entities.find(entity); at != estate.entities.end())
      alive_ = &at->second;

    if (!called.empty() && called != entity &&
        (alive_ == nullptr || !is_entity_called(*alive_, called)))
      former_ = called;
    gather(called);
  }

  std::string_view word() const { return word_; }

  Result<std::vector<const Point*>> of_the_machine() const {
    std::vector<MachinePoints> machines = machines_among(points_);
    if (former_.empty() && alive_ != nullptr && !site_) return of_the_living(machines);
    const auto is_present = [](const Point* point) { return !point->earlier; };
    if (former_.empty())
      std::erase_if(machines, [&](const MachinePoints& machine) {
        return std::ranges::none_of(machine.points, is_present);
      });
    if (machines.empty()) return none();
    if (machines.size() == 1 || SP_PLANTED_BUG(care_takes_first_of_name)) return machines[0].points;
    std::vector<const Point*> choices;
    for (const MachinePoints& machine : machines) {
      const Point* const latest = latest_among(machine.points);
      choices.push_back(latest != nullptr ? latest : machine.points[0]);
    }
    return several_points(fmt::format("{} is the name of several machines: name the point of one, "
                                      "or give the ~ID of its volume",
                                      former_.empty() ? shown_ : std::string(former_)),
                          choices);
  }

  Result<const Point*> latest() const {
    SP_TRY(std::vector<const Point*> points, of_the_machine());
    if (before_) {
      SP_TRY(const int64_t limit_s, time_before());
      std::erase_if(points, [limit_s](const Point* point) { return point->time_s >= limit_s; });
      // After a clock was set back, the highest serial may be of a point that is too new.
      std::ranges::stable_sort(points, std::greater(), &Point::time_s);
    }
    const Point* found = latest_among(points);
    // A volume that has joined from another machine does not make that one's points its own.
    std::erase_if(points, [this](const Point* point) {
      return !spans_instances_ && point->entity != entity_ &&
             (alive_ == nullptr || identity_of(*point).label != alive_->identity.label);
    });
    if (const Point* const own = latest_among(points)) found = own;
    if (found == nullptr) return none();
    std::erase_if(points, [](const Point* point) { return !point->site.empty(); });
    const Point* const taken_here = latest_among(points);
    if (taken_here == nullptr || taken_here == found || follows_a_move(*found, *taken_here))
      return found;
    return several_points(
        fmt::format("site {} has sent a newer point of {}, and nothing here shows "
                    "that a plan has moved it there: name one of",
                    found->site, shown_),
        {taken_here, found});
  }

  Result<const Point*> named() const {
    std::vector<const Point*> found;
    for (const Point* const point : points_) {
      if (word_ != point->slot && word_ != time_text(point->time_s)) continue;
      const auto twin =
          std::ranges::find_if(found, [&](const Point* other) { return is_same(*other, *point); });
      if (twin == found.end())
        found.push_back(point);
      else if (!(*twin)->whole())
        *twin = point;
    }
    // The machine that is here is the one that has the name.
    const auto is_its = [this](const Point* point) {
      return point->entity == entity_ && is_point_of(estate_, *alive_, *point);
    };
    if (found.size() > 1 && alive_ != nullptr && std::ranges::any_of(found, is_its))
      std::erase_if(found, [&](const Point* point) { return !is_its(point); });
    if (found.size() == 1) return found.front();
    if (found.empty()) return none();
    return several_points(
        fmt::format("{} has several points {}: name one of", shown_, in_quotes(word_)), found);
  }

 private:
  Result<int64_t> time_before() const {
    std::optional<int64_t> of_slot;
    for (const Point* const point : points_)
      if (point->slot == *before_) of_slot = std::min(point->time_s, of_slot.value_or(INT64_MAX));
    if (of_slot) return *of_slot;
    // A time such as "2h" would mean another point whenever a command is repeated.
    const auto time_ms = audit::parse_moment(*before_, 0);
    if (time_ms.ok() && !parse_duration(*before_).ok()) return *time_ms / 1000;
    return Error(Code::invalid,
                 fmt::format("{} is no time, and no slot of {}: write before:2026-03-01T14:30 for "
                             "UTC, or before:2026-03-01T14:30+01:00",
                             in_quotes(*before_), shown_));
  }

  // Any sender can claim that its point is of a machine of this cluster.
  bool follows_a_move(const Point& received, const Point& own) const {
    if (alive_ == nullptr) return own.has_tag(tag::retired);
    return std::ranges::all_of(alive_->volumes,
                               [&](const Row& volume) { return volume.serial > received.serial; });
  }

  void gather_former() {
    VolumeSet named;
    std::vector<Identity> machines;
    const auto former = former_volumes(estate_, former_, SIZE_MAX);
    for (const auto& [point, snapshot] : former) {
      if (point->entity != entity_) continue;
      named.add(mark_of_snapshot(*snapshot));
      if (Identity one = identity_of(entity_, *snapshot); std::ranges::count(machines, one) == 0)
        machines.push_back(std::move(one));
    }
    // It had another name while another machine had its label.
    std::set<std::string> names{entity_};
    for (const auto& [point, snapshot] : former)
      if (!machines.empty() && identity_of(*point).label == machines[0].label &&
          names.insert(point->entity).second)
        std::ranges::copy(all_points(estate_, point->entity), std::back_inserter(points_));
    std::vector<const Point*> kept;
    for (const MachinePoints& machine : machines_among(points_))
      if (machine.volumes.overlaps(named))
        kept.insert(kept.end(), machine.points.begin(), machine.points.end());
    points_ = std::move(kept);
    // The machine may have newer points that lack the deleted volume.
    std::erase_if(points_, [&](const Point* point) {
      const auto is_its = [&](const Identity& one) { return is_same(one, identity_of(*point)); };
      return !volumes_of(*point).overlaps(named) &&
             (word_ == "latest" || std::ranges::none_of(machines, is_its));
    });
  }

  // A volume of OpenStack has points of its own while it is detached, and those of an instance
  // while it is attached.
  void gather_of_volume(const VolumeMark& volume) {
    std::vector<const Point*> with_it;
    spans_instances_ = is_instance(estate_, entity_);
    for (const Series* const series : estate_.series_with(volume)) {
      const bool is_of_instance = is_instance(estate_, series->front().entity);
      if (!is_of_instance && is_machine(series->front().entity)) continue;
      spans_instances_ = spans_instances_ || is_of_instance;
      for (const Point& point : *series)
        if (point.of_volume(volume) != nullptr) with_it.push_back(&point);
    }
    if (!spans_instances_) return;
    const auto is_named = [this](const Point* point) {
      return word_ == point->slot || word_ == time_text(point->time_s);
    };
    // Several deleted volumes may have had the name, and the search has to report that.
    const bool is_ambiguous = !former_.empty() && machines_among(points_).size() > 1;
    if (!is_ambiguous && (word_ == "latest" || std::ranges::any_of(with_it, is_named)))
      points_ = std::move(with_it);
  }

  void gather(std::string_view called) {
    points_ = alive_ != nullptr && former_.empty() ? history_of(estate_, *alive_)
                                                   : all_points(estate_, entity_);
    if (!former_.empty()) gather_former();
    if (!is_machine(entity_) || is_instance(estate_, entity_)) {
      if (const auto volume = volume_called(estate_, entity_, called)) gather_of_volume(*volume);
    }
    // A copy in an archive is meant by its time, or when nothing else is left.
    const auto is_copy = [](const Point* point) { return point->site == site_of_copies; };
    if (!site_ && (word_ == "latest" || word_ == "all") && !std::ranges::all_of(points_, is_copy))
      std::erase_if(points_, is_copy);
    if (site_) std::erase_if(points_, [this](const Point* point) { return point->site != *site_; });
  }

  Result<std::vector<const Point*>> of_the_living(
      const std::vector<MachinePoints>& machines) const {
    const VolumeSet today = volumes_of(*alive_);
    std::vector<const Point*> points;
    for (const MachinePoints& machine : machines)
      if (machine.volumes.overlaps(today) || SP_PLANTED_BUG(care_takes_first_of_name))
        points.insert(points.end(), machine.points.begin(), machine.points.end());
    if (!points.empty()) return points;
    if (machines.empty()) return none();
    return Error(Code::not_found,
                 fmt::format("{0} has no point yet; those that 'sp-vcctl status {0}' lists are of "
                             "another machine that had its name",
                             shown_));
  }

  Error none() const {
    return {Code::not_found,
            fmt::format("{0} has no point {1}: 'sp-vcctl status {0}' lists them", shown_,
                        before_ ? "before " + in_quotes(*before_) : in_quotes(word_))};
  }

  const Estate& estate_;
  const std::string& entity_;
  std::string_view word_;
  std::optional<std::string_view> site_, before_;
  std::string_view former_;  // the volume that was named, unless it is here
  std::string shown_;
  const Entity* alive_ = nullptr;
  std::vector<const Point*> points_;
  bool spans_instances_ = false;  // the volume that was named is or was in an instance
};

}  // namespace

Result<std::string> find_entity(const Estate& estate, std::string_view text) {
  const std::string given(text);
  if (estate.entities.contains(given)) return given;
  std::set<std::string> living;
  for (const auto& [name, entity] : estate.entities)
    if (is_entity_called(entity, text)) living.insert(name);
  if (living.size() > 1) return several_machines(text, living);
  if (!living.empty()) return *living.begin();
  if (given.find('=') != std::string::npos) {
    SP_TRY(std::string renamed, find_renamed(estate, text));
    if (!renamed.empty()) return renamed;
  }
  if (!all_points(estate, given).empty()) return given;
  auto former = former_volumes(estate, text, 1);
  if (former.empty()) former = former_volumes(estate, text, SIZE_MAX);
  if (former.empty())
    return Error(Code::not_found,
                 fmt::format("{} is no machine and no volume: 'sp-vcctl status' lists them",
                             in_quotes(text)));
  // One volume that has changed its machine means the last of them.
  const std::string& last = former[0].first->entity;
  VolumeSet of_last;
  std::set<std::string> others;
  for (const auto& [point, snapshot] : former)
    if (point->entity == last) of_last.add(mark_of_snapshot(*snapshot));
  for (const auto& [point, snapshot] : former)
    if (!of_last.has(mark_of_snapshot(*snapshot))) others.insert(point->entity);
  if (others.empty()) return last;
  others.insert(last);
  return Error(Code::invalid, fmt::format("several had a volume {}: name one of {}",
                                          in_quotes(text), fmt::join(others, ", ")));
}

Result<const Point*> find_point(const Estate& estate, const std::string& entity,
                                std::string_view text, std::string_view called) {
  const PointSearch search(estate, entity, text, called);
  return search.word() == "latest" ? search.latest() : search.named();
}

Result<std::vector<const Point*>> find_points(const Estate& estate, const std::string& entity,
                                              std::string_view text, std::string_view called) {
  const PointSearch search(estate, entity, text, called);
  if (search.word() == "all") return search.of_the_machine();
  SP_TRY(const Point* const point, search.word() == "latest" ? search.latest() : search.named());
  return std::vector{point};
}

bool is_before_time(std::string_view text) {
  return text.starts_with(before_prefix) ||
         text.substr(text.find(':') + 1).starts_with(before_prefix);
}

Status check_fit_to_delete(std::string_view text) {
  if (!is_before_time(text)) return {};
  return Error(Code::invalid,
               "'before:' does not choose a point to delete: give the slot of each point");
}

bool names_a_volume(std::string_view called) {
  return !called.empty() && (called.find('=') == std::string_view::npos || !is_machine(called));
}

Result<PointPart> find_part(const Estate& estate, const std::string& entity, const Point& point,
                            std::string_view called) {
  SP_TRY(PointPart part, part_of_instance(estate, entity, point, called));
  if (part.is_one_volume) return part;
  if (const auto at = estate.entities.find(entity);
      at != estate.entities.end() && is_entity_called(at->second, called))
    part.machine = &at->second;
  const VolumeSet today = part.machine == nullptr ? VolumeSet() : volumes_of(*part.machine);
  const std::vector<Identity> identities = identities_to_restore(estate, point);
  std::set<std::string> all, meant;
  for (size_t i = 0; i < identities.size(); ++i) {
    const Row& snapshot = point.snapshots[i];
    all.insert(full_name(identities[i]));
    if (part.machine != nullptr ? today.has(mark_of_snapshot(snapshot))
                                : is_snapshot_of_called(snapshot, called))
      meant.insert(full_name(identities[i]));
  }
  if (all.size() == 1) meant = all;
  if (meant.empty() || (part.machine == nullptr && meant.size() > 1))
    return several_machines(point.entity, all);
  VolumeSet volumes;
  const Identity* identity = &identities.front();
  for (size_t i = 0; i < identities.size(); ++i) {
    if (!meant.contains(full_name(identities[i]))) continue;
    part.snapshots.push_back(&point.snapshots[i]);
    volumes.add(mark_of_snapshot(point.snapshots[i]));
    identity = &identities[i];
  }
  if (part.machine != nullptr) return part;
  // The driver of OpenStack adds a volume to an instance whenever it attaches it.
  for (const auto& [name, other] : estate.entities)
    if (!is_machine(point.entity) && name.starts_with("osvm=") &&
        volumes_of(other).overlaps(volumes))
      part.machine = &other;
  // The machine that has its other volumes, or else the one that the restored volumes would join.
  const Identity restored{identity->label, owner_to_restore(estate, *part.snapshots[0]),
                          identity->cloud};
  for (const Entity* const other : estate.entities_labelled(identity->label))
    if (volumes_of(*other).overlaps(volumes) ||
        (part.machine == nullptr && is_same(other->identity, restored)))
      part.machine = other;
  return part;
}

std::vector<MachinePoints> machines_among(const std::vector<const Point*>& points) {
  std::vector<MachinePoints> machines;
  for (VolumeGroup& group : groups_by_volumes(points, nullptr)) {
    MachinePoints& machine = machines.emplace_back(MachinePoints{std::move(group.volumes)});
    for (const size_t index : group.indexes) machine.points.push_back(points[index]);
  }
  return machines;
}

bool is_point_of(const Estate& estate, const Entity& entity, const Point& point) {
  const VolumeSet today = volumes_of(entity);
  if (today.overlaps(volumes_of(point))) return true;
  const std::vector<MachinePoints> machines = machines_among(all_points(estate, entity.name));
  return std::ranges::any_of(machines, [&](const MachinePoints& machine) {
    return machine.volumes.overlaps(today) && std::ranges::count(machine.points, &point) != 0;
  });
}

}  // namespace sp::care
