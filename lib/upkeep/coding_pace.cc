#include "upkeep/coding_pace.h"

#include <algorithm>

#include "base/planted.h"
#include "map/band_rules.h"

namespace sp::upkeep {

namespace {
constexpr uint32_t looks_of_tick = 1024;
constexpr int64_t marks_of_age = 24;  // so an object is coded a 24th of the time late at most
constexpr size_t marks_max = 64;      // of a set
constexpr io::Duration mark_pause_max = std::chrono::minutes(1);
constexpr double saved_up_seconds = 0.1;
}  // namespace

io::Duration CodingPace::after(GroupId group) const {
  constexpr uint64_t ten_years_ms = map::coding_after_ms * 3650;
  const map::Coding* const coding = map::coding_of(context_.map(), group);
  return std::chrono::milliseconds(
      std::min(coding == nullptr ? map::coding_after_ms : coding->after_ms, ten_years_ms));
}

void CodingPace::tick() {
  const io::Instant now = context_.now();
  const double seconds = std::chrono::duration<double>(now - std::exchange(ticked_, now)).count();
  looks = looks_of_tick;
  requests_before_ = std::exchange(requests_at_tick_, requests());
  io::Duration pause = mark_pause_max;
  std::erase_if(owed_,
                [&](const auto& owed) { return !context_.map().codings.contains(owed.first); });
  for (const auto& [group, coding] : context_.map().codings) {
    const auto rate = static_cast<double>(coding.bytes_per_second);
    owed_[group] = std::max(owed_[group] - rate * seconds, -rate * saved_up_seconds);
    if (coding.after_ms > 0) pause = std::min(pause, after(group) / marks_of_age);
  }
  if (now - marked_ >= pause) mark();
}

void CodingPace::mark() {
  const io::Instant now = marked_ = context_.now();
  std::erase_if(marks_, [&](const auto& set) { return context_.row(set.first) == nullptr; });
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    for (const auto& [set, replica] : disk->replicas) {
      const Version decided_to = disk->store->decided_to(set);
      const io::Duration age = after(set.group);
      std::deque<Mark>& marks = marks_[set];
      while (marks.size() > marks_max || (marks.size() > 1 && now - marks[1].at >= age))
        marks.pop_front();
      if (marks.empty() ||
          (decided_to > marks.back().decided_to && now - marks.back().at >= age / marks_of_age))
        marks.push_back({now, decided_to});
    }
  }
}

Version CodingPace::quiet_to(SetId set, Version decided_to) const {
  const io::Duration age = after(set.group);
  if (age == io::Duration::zero()) return decided_to;
  Version quiet;
  if (const auto marks = marks_.find(set); marks != marks_.end())
    for (const Mark& mark : marks->second)
      if (context_.now() - mark.at >= age) quiet = mark.decided_to;
  return quiet;
}

bool CodingPace::may_move(GroupId group) const {
  const map::Coding* const coding = map::coding_of(context_.map(), group);
  const auto owed = owed_.find(group);
  return coding != nullptr && coding->bytes_per_second > 0 &&
         (owed == owed_.end() || owed->second <= 0);
}

bool CodingPace::gives_way() const {
  return context_.tuning.stripe_rests > 0 && requests() != requests_before_;
}

io::Duration CodingPace::rest_after(io::Instant began, uint32_t alike, uint32_t pieces) const {
  if (!gives_way()) return {};
  const io::Duration rest = (context_.now() - began) * context_.tuning.stripe_rests * alike;
  if (SP_PLANTED_BUG(coder_rests_without_bound)) return rest;
  return std::min(rest, context_.tuning.loan_max / 4 / pieces);
}

}  // namespace sp::upkeep
