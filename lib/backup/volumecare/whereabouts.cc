#include "backup/volumecare/whereabouts.h"

#include <algorithm>
#include <map>

#include "backup/volumecare/elsewhere.h"

namespace sp::keeper {

namespace {

// The value of the tag is "MEMBER:GLOBALID", or one of these words. Each run still seeks a volume
// that another member has deleted, because it may come out of that member's trash.
constexpr std::string_view never_found = "none", deleted_there = "deleted";

bool is_place(std::string_view value) { return value.find(':') != std::string_view::npos; }
std::string member_of_place(const std::string& place) { return place.substr(0, place.find(':')); }
std::string id_of_place(const std::string& place) { return place.substr(place.find(':') + 1); }

bool has_left(const std::string& place, const std::set<std::string>& members) {
  return is_place(place) && !members.contains(member_of_place(place));
}

// The series is about to be marked as gone, or to lose a point because it is.
bool depends_on_answer(const care::Estate& estate, const care::Series& series,
                       const care::Now& now) {
  return care::is_gone(estate, series) &&
         (!series[0].has_tag(care::tag::gone) ||
          std::ranges::count(care::judge(estate, series, now), care::Why::none) > 0);
}

// A volume that this cluster does not have, in one series.
struct Absent {
  std::vector<const care::Row*> snapshots;  // the newest first
  std::vector<std::string> names;           // still to ask for, the last first
  std::string last_place, found_place;      // values of the tag; empty: none
  bool is_sought = false, is_unknown = false;
};

void add_absent(care::Estate& estate, const care::Series& series, const care::Now& now,
                const std::set<std::string>& members, std::vector<Absent>& absent) {
  std::map<std::pair<std::string, int64_t>, Absent> volumes;
  for (const care::Point& point : series) {
    for (const care::Row& snapshot : point.disks()) {
      const std::string_view place = snapshot.tag(care::tag::volume_at);
      if (members.empty() && place.empty()) continue;
      const care::VolumeMark mark = care::mark_of_snapshot(snapshot);
      if (estate.living.has(mark)) {
        if (!place.empty()) estate.places[snapshot.global_id] = "";
        continue;
      }
      Absent& volume = volumes[{mark.key, mark.born_s}];
      volume.snapshots.push_back(&snapshot);
      if (!is_place(volume.last_place) && !place.empty()) volume.last_place = place;
    }
  }
  if (volumes.empty()) return;
  const bool asks_again = !members.empty() && depends_on_answer(estate, series, now);
  for (auto& [key, volume] : volumes) {
    volume.is_sought = !members.empty() && !has_left(volume.last_place, members) &&
                       (asks_again || volume.last_place != never_found);
    if (volume.is_sought) {
      std::set<std::string> names;
      for (const care::Row* const snapshot : volume.snapshots)
        for (std::string& name : names_of_volume(*snapshot)) names.insert(std::move(name));
      volume.names.assign(names.begin(), names.end());
      if (is_place(volume.last_place)) volume.names.push_back("~" + id_of_place(volume.last_place));
    }
    absent.push_back(std::move(volume));
  }
}

Task<> seek(api::AsyncClient& client, Absent& volume) {
  for (; !volume.names.empty() && volume.found_place.empty(); volume.names.pop_back()) {
    SP_AWAIT_VALUE(const auto found,
                   find_in_system(client, volume.names.back(), *volume.snapshots.front()));
    if (!found.ok())
      volume.is_unknown = true;
    else if (const std::optional<FoundVolume>& there = *found)
      volume.found_place = there->cluster_id + ":" + there->row.global_id;
  }
}

void record_place(care::Estate& estate, const Absent& volume,
                  const std::set<std::string>& members) {
  const bool is_found = !volume.found_place.empty();
  const bool may_live = is_found || volume.is_unknown || has_left(volume.last_place, members);
  const bool was_found = !volume.last_place.empty() && volume.last_place != never_found;
  const std::string_view missing = was_found ? deleted_there : never_found;
  for (const care::Row* const snapshot : volume.snapshots) {
    if (may_live) estate.living.add(care::mark_of_snapshot(*snapshot));
    // Each snapshot has the place, because retention may delete any of them.
    if (is_found)
      estate.places[snapshot->global_id] = volume.found_place;
    else if (volume.is_sought && !may_live)
      estate.places[snapshot->global_id] = snapshot == volume.snapshots.front() ? missing : "";
  }
}

}  // namespace

std::set<std::string> members_in(const api::SpStatus::System& system) {
  std::set<std::string> members;
  for (const api::SpStatus::Member& member : system.members) {
    if (member.state != "joining" && member.state != "leaving" && member.state != "forgotten")
      members.insert(member.cluster_id);
    else if (member.is_own)
      return {};
  }
  return members;
}

Task<Status> locate_absent_volumes(api::AsyncClient& client, care::Estate& estate, care::Now now,
                                   std::set<std::string> members) {
  std::vector<Absent> absent;
  for (const auto& [id, series] : estate.points)
    if (id.site.empty()) add_absent(estate, series, now, members, absent);
  for (Absent& volume : absent) SP_AWAIT_DONE(seek(client, volume));
  if (std::ranges::any_of(absent, &Absent::is_sought)) {
    // Read again, because the volumes of a member that has just left are reported as missing.
    SP_AWAIT(const auto status, client.call(api::SpStatus()));
    members = members_in(status.system);
  }
  for (const Absent& volume : absent) record_place(estate, volume, members);
  co_return {};
}

}  // namespace sp::keeper
