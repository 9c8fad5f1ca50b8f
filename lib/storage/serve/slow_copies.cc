#include "storage/serve/slow_copies.h"

#include <algorithm>

namespace sp::serve {

namespace {

constexpr io::Duration solid_blamed_from = std::chrono::milliseconds(50);
constexpr io::Duration turning_blamed_from = std::chrono::milliseconds(500);
constexpr int64_t blamed_factor = 8;
constexpr uint32_t blamed_min = 4, blamed_max = 64, acquittal_weight = 3;
constexpr io::Duration blamed_for_min = std::chrono::seconds(15);
constexpr io::Duration waited_min = std::chrono::seconds(2);
constexpr io::Duration blame_remembered = std::chrono::minutes(1);

enum class Blame : uint8_t { yes, no, unknown };

Blame blame_of(const map::Map& map, std::span<const DiskId> disks,
               std::span<const io::Duration> times, size_t index) {
  const auto is_known = [&map](DiskId disk) { return map.disks.contains(disk); };
  if (!std::ranges::all_of(disks, is_known)) return Blame::unknown;
  const map::Disk& accused = map.disks.at(disks[index]);
  if (times[index] < (accused.solid_state ? solid_blamed_from : turning_blamed_from))
    return Blame::no;
  Blame blame = Blame::unknown;
  for (size_t i = 0; i < disks.size(); ++i) {
    const map::Disk& other = map.disks.at(disks[i]);
    if (other.server.node == accused.server.node) continue;
    if (times[index] < times[i] * blamed_factor) return Blame::no;
    if (other.server.node != map.disks.at(disks.front()).server.node &&
        (accused.solid_state || !other.solid_state))
      blame = Blame::yes;
  }
  return blame;
}

}  // namespace

void SlowCopies::note(const map::Map& map, std::span<const DiskId> disks,
                      std::span<const io::Duration> times, io::Instant ordered) {
  for (size_t i = 0; i < disks.size(); ++i) {
    if (times[i] < solid_blamed_from && !suspects_.contains(disks[i])) continue;
    const Blame blame = blame_of(map, disks, times, i);
    if (blame == Blame::unknown) continue;
    Suspect& suspect = suspects_.try_emplace(disks[i], Suspect{ordered, ordered}).first->second;
    if (blame == Blame::yes) {
      suspect.blamed = std::min(suspect.blamed + 1, blamed_max);
      suspect.last = ordered;
      suspect.waited += times[i];
    } else if (suspect.blamed > acquittal_weight) {
      suspect.blamed -= acquittal_weight;
    } else {
      suspects_.erase(disks[i]);
    }
  }
}

std::vector<DiskId> SlowCopies::slow_disks(const map::Map& map, io::Instant now) {
  std::erase_if(suspects_, [&](const auto& row) {
    return !map.disk_serves(row.first) || now - row.second.last > blame_remembered;
  });
  std::vector<DiskId> disks;
  for (const auto& [disk, suspect] : suspects_)
    if (suspect.blamed >= blamed_min && suspect.waited >= waited_min &&
        suspect.last - suspect.first >= blamed_for_min)
      disks.push_back(disk);
  return disks;
}

}  // namespace sp::serve
