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

}  // namespace

std::set<std::string> members_in(const api::Value& status) {
  std::set<std::string> members;
  for (const api::Value& member : status["system"]["members"].elements()) {
    const std::string state = member["state"].text_or_empty();
    if (state != "joining" && state != "leaving" && state != "forgotten")
      members.insert(member["clusterId"].text_or_empty());
    else if (member["own"].boolean_or_false())
      return {};
  }
  return members;
}

Whereabouts::Whereabouts(care::Estate& estate, const care::Now& now,
                         const std::set<std::string>& members)
    : estate_(estate) {
  for (const auto& [id, series] : estate.points)
    if (id.site.empty()) add(series, now, members);
  skip_answered();
}

void Whereabouts::add(const care::Series& series, const care::Now& now,
                      const std::set<std::string>& members) {
  std::map<std::pair<std::string, int64_t>, Absent> volumes;
  for (const care::Point& point : series) {
    for (const care::Row& snapshot : point.snapshots) {
      const std::string_view place = snapshot.tag(care::tag::volume_at);
      if (members.empty() && place.empty()) continue;
      const care::VolumeMark mark = care::mark_of_snapshot(snapshot);
      if (estate_.living.has(mark)) {
        if (!place.empty()) estate_.places[snapshot.global_id] = "";
        continue;
      }
      Absent& volume = volumes[{mark.key, mark.born_s}];
      volume.snapshots.push_back(&snapshot);
      if (!is_place(volume.last_place) && !place.empty()) volume.last_place = place;
    }
  }
  if (volumes.empty()) return;
  const bool asks_again = !members.empty() && depends_on_answer(estate_, series, now);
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
    absent_.push_back(std::move(volume));
  }
}

void Whereabouts::skip_answered() {
  while (next_ < absent_.size() && absent_[next_].names.empty()) ++next_;
}

std::optional<Call> Whereabouts::question() const {
  if (next_ == absent_.size()) return std::nullopt;
  return find_in_system(absent_[next_].names.back());
}

void Whereabouts::take(const Result<api::Value>& answer) {
  has_asked_ = true;
  Absent& volume = absent_.at(next_);
  volume.names.pop_back();
  const auto found = volume_found(answer, *volume.snapshots.front());
  if (!found.ok()) {
    volume.is_unknown = true;
  } else if (found->has_value()) {
    const api::Value& row = answer->elements().front();
    volume.found_place = row["clusterId"].text_or_empty() + ":" + row["globalId"].text_or_empty();
    volume.names.clear();
  }
  skip_answered();
}

void Whereabouts::conclude(const std::set<std::string>& members) {
  for (const Absent& volume : absent_) {
    const bool is_found = !volume.found_place.empty();
    const bool may_live = is_found || volume.is_unknown || has_left(volume.last_place, members);
    const bool was_found = !volume.last_place.empty() && volume.last_place != never_found;
    const std::string_view missing = was_found ? deleted_there : never_found;
    for (const care::Row* const snapshot : volume.snapshots) {
      if (may_live) estate_.living.add(care::mark_of_snapshot(*snapshot));
      // Each snapshot has the place, because retention may delete any of them.
      if (is_found)
        estate_.places[snapshot->global_id] = volume.found_place;
      else if (volume.is_sought && !may_live)
        estate_.places[snapshot->global_id] = snapshot == volume.snapshots.front() ? missing : "";
    }
  }
}

}  // namespace sp::keeper
