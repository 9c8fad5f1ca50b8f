#include "cluster/map/copy_count.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/quotas.h"

namespace sp::map {

namespace {

template <class Predicate>
const DiskSet* find_set_of(const Map& map, GroupId group, uint32_t first_index, Predicate is_it) {
  const auto middle = map.sets.lower_bound({group, static_cast<uint16_t>(first_index)});
  for (auto at = middle; at != map.sets.end() && at->first.group == group; ++at)
    if (is_it(at->second)) return &at->second;
  for (auto at = map.sets.lower_bound({group, 0}); at != middle; ++at)
    if (is_it(at->second)) return &at->second;
  return nullptr;
}

size_t left_after_worst_loss(const Map& map, const std::vector<DiskId>& disks) {
  std::map<std::string, size_t> together;
  size_t most = 0;
  for (const DiskId disk : disks) most = std::max(most, ++together[fault_set_of(map, disk)]);
  return disks.size() - most;
}

// Chooses the copies that sets give up.
class SurplusCopies {
 public:
  SurplusCopies(const Map& map, const PlacementRequest& request)
      : map_(map), copies_(request.copies) {
    note(request.tail, &Holder::may_be_tail);
    if (copies_ > 1) note(request.head, &Holder::may_be_head);
    if (copies_ > 2) note(request.all, &Holder::may_be_middle);
  }
  void count(const std::vector<DiskId>& disks) {
    for (const DiskId disk : disks) ++holders_[disk].places;
  }
  void drop_from(std::vector<DiskId>& disks, const DiskSet& set) {
    while (disks.size() > copies_) {
      const auto urge = [&](DiskId disk) { return urge_to_drop(disk, disks, set); };
      const auto dropped = std::ranges::max_element(disks, {}, urge);
      --holders_[*dropped].places;
      disks.erase(dropped);
    }
  }

 private:
  struct Holder {
    uint64_t weight = 0, places = 0;  // without weight it is no candidate
    bool may_be_tail = false, may_be_head = false, may_be_middle = false;
  };
  using Urge = std::tuple<bool, bool, bool, bool, uint64_t>;

  void note(const std::vector<PlacementDisk>& candidates, bool Holder::*may_be) {
    for (const PlacementDisk& disk : candidates) {
      holders_[disk.id].weight = disk.weight;
      holders_[disk.id].*may_be = true;
    }
  }
  Urge urge_to_drop(DiskId disk, const std::vector<DiskId>& disks, const DiskSet& set) {
    constexpr uint64_t one_place = uint64_t{1} << 47;
    const Holder own = holders_[disk];
    const auto is_only = [&](bool Holder::*may_be) {
      const auto fits = [&](DiskId other) { return holders_[other].*may_be; };
      return own.*may_be && std::ranges::count_if(disks, fits) == 1;
    };
    const auto is_beside = [&](DiskId other) {
      return other != disk && is_crowded(map_, {disk, other});
    };
    const bool is_needed = is_only(&Holder::may_be_tail) || is_only(&Holder::may_be_head) ||
                           is_only(&Holder::may_be_middle);
    return {own.weight == 0, !is_needed, std::ranges::count(set.acting, disk) == 0,
            std::ranges::any_of(disks, is_beside),
            scaled(own.places, one_place, std::max<uint64_t>(own.weight, 1))};
  }

  const Map& map_;
  const uint32_t copies_;
  std::map<DiskId, Holder> holders_;
};

}  // namespace

Template with_copies(const Map& map, Template row, uint8_t copies,
                     std::optional<uint8_t> min_copies) {
  const bool is_more = copies > row.copies;
  if (copies == row.copies && !min_copies) return row;
  const auto lacks_copies = [copies](const DiskSet& set) { return set.acting.size() < copies; };
  const bool is_filling =
      is_more || (is_getting_copies(row) && find_set_of(map, row.group, 0, lacks_copies));
  uint8_t usual = std::min(row.min_copies, copies);
  if (copies >= 3) usual = std::max({usual, row.min_copies_next, is_more ? uint8_t{2} : usual});
  const uint8_t wanted = std::min(min_copies.value_or(usual), copies);
  row.copies = copies;
  row.min_copies = is_filling ? std::min(row.min_copies, wanted) : wanted;
  row.min_copies_next = is_filling ? wanted : uint8_t{0};
  return row;
}

std::string why_not_copies(const Map& map, const Template& row, uint32_t copies) {
  if (map.cluster.feature_level < level_of_copy_changes)
    return fmt::format("that needs feature level {}; upgrade all nodes, then 'sp-node raise-level'",
                       level_of_copy_changes);
  if (const Coding* const coding = coding_of(map, row.group))
    return coding->ending != 0
               ? "its erasure coding is still being undone; wait until that is over"
               : "erasure coding needs 3 copies; undo it first with '--erasure none'";
  if (copies > row.copies) return {};
  const auto serves = [&map](DiskId disk) { return map.disk_serves(disk); };
  const DiskSet* const weak = find_set_of(map, row.group, 0, [&](const DiskSet& set) {
    const auto complete = static_cast<size_t>(std::ranges::count_if(set.acting, serves));
    if (!is_getting_copies(row)) return complete < set.target.size();
    return complete < copies && !(complete != 0 && std::ranges::all_of(set.target, serves));
  });
  if (weak == nullptr) return {};
  return fmt::format("disk set {}.{} lacks a copy; wait for 'sp-status --wait healthy'",
                     weak->id.group, weak->id.index);
}

bool has_added_copies(const Map& map, const Template& row, uint32_t first_index) {
  const size_t needed = std::min<size_t>(row.min_copies_next, row.copies - 1U);
  const bool rises = row.min_copies_next > row.min_copies;
  return nullptr == find_set_of(map, row.group, first_index, [&](const DiskSet& set) {
           return set.acting.size() < row.copies ||
                  (rises && left_after_worst_loss(map, set.acting) < needed);
         });
}

bool fit_to_copies(const Map& map, PlacementRequest& request) {
  if (map.cluster.feature_level < level_of_copy_changes || request.current.empty()) return false;
  const auto is_short = [&request](const auto& disks) { return disks.size() < request.copies; };
  const auto is_long = [&request](const auto& disks) { return disks.size() > request.copies; };
  if (std::ranges::none_of(request.current, is_long))
    return std::ranges::all_of(request.current, is_short);
  const auto set_at = [&](size_t index) -> const DiskSet& {
    return map.sets.at({request.group, static_cast<uint16_t>(index)});
  };
  SurplusCopies surplus(map, request);
  for (size_t index = 0; index < request.current.size(); ++index) {
    std::vector<DiskId>& disks = request.current[index];
    for (const DiskId disk : set_at(index).acting)
      if (std::ranges::count(disks, disk) == 0) disks.push_back(disk);
    surplus.count(disks);
  }
  for (size_t index = 0; index < request.current.size(); ++index)
    surplus.drop_from(request.current[index], set_at(index));
  return true;
}

}  // namespace sp::map
