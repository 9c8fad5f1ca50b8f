#include "cluster/map/directory_rules.h"

#include <algorithm>

#include "cluster/map/system_rules.h"
#include "platform/base/checksum.h"

namespace sp::map {

DirectoryKey directory_key(std::string_view name) { return mix64(crc64(as_bytes(name))); }

uint64_t checksum_of_key(DirectoryKey key) { return mix64(key + 1); }

std::vector<ClusterId> directory_members(const Map& map) {
  std::vector<ClusterId> members;
  for (const auto& [id, row] : map.system_members) {
    if (row.stays() && row.state == MemberState::active) members.push_back(id);
  }
  if (members.size() < 2 || std::ranges::count(members, map.cluster.id) == 0) return {};
  return members;
}

// A member that is marked as leaving is no registrar any more, before an epoch records that.
uint64_t directory_epoch(const Map& map) {
  uint64_t epoch = epoch_of(map.system_members);
  for (const ClusterId member : directory_members(map)) epoch = mix64(epoch + mix64(member));
  return epoch | 1;
}

std::vector<ClusterId> registrars_of(const std::vector<ClusterId>& members, DirectoryKey key) {
  std::vector<std::pair<uint64_t, ClusterId>> ranks;
  ranks.reserve(members.size());
  for (const ClusterId member : members) ranks.emplace_back(mix64(key ^ mix64(member)), member);
  const auto last = ranks.begin() + static_cast<ptrdiff_t>(std::min(ranks.size(), registrars_max));
  std::partial_sort(ranks.begin(), last, ranks.end(), std::greater());
  std::vector<ClusterId> registrars;
  for (auto rank = ranks.begin(); rank != last; ++rank) registrars.push_back(rank->second);
  return registrars;
}

bool is_filled(const Map& map) {
  const uint64_t epoch = directory_epoch(map);
  return std::ranges::all_of(directory_members(map), [&](ClusterId member) {
    const auto share = map.directory_shares.find(member);
    return share != map.directory_shares.end() && share->second.epoch == epoch;
  });
}

std::vector<DirectoryEntry> entries_of(const Map& map, DirectoryKey key) {
  std::vector<DirectoryEntry> entries;
  for (auto at = map.directory.lower_bound({key, 0});
       at != map.directory.end() && at->first.first == key; ++at)
    entries.push_back(at->second);
  return entries;
}

}  // namespace sp::map
