#include "cluster/map/balance.h"

#include <algorithm>
#include <optional>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/rooms.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

using Disks = std::vector<DiskId>;

// How full disks are, in millionths: a small set on a large disk counts as well.
constexpr uint64_t whole = 1'000'000;
// Disks that differ by less are left as they are.
constexpr uint64_t difference_min = whole / 50;

bool contains(const Disks& disks, DiskId disk) {
  return std::find(disks.begin(), disks.end(), disk) != disks.end();
}

uint64_t part(uint64_t used, uint64_t capacity) {
  __extension__ using Wide = unsigned __int128;
  return capacity == 0 ? whole : static_cast<uint64_t>(Wide{used} * whole / capacity);
}

// All that the set has is where it belongs.
bool is_settled(const DiskSet& set) {
  return set.activated && set.recovering.empty() && set.acting.size() == set.target.size() &&
         std::is_permutation(set.acting.begin(), set.acting.end(), set.target.begin());
}

class Balancer {
 public:
  Balancer(const Map& map, const BalanceRequest& request) : map_(map), request_(request) {
    for (const auto& [id, fill] : request.disks) {
      const auto care = map.disk_care.find(id);
      const bool leaves = care != map.disk_care.end() && care->second.drain != Drain::off;
      if (!map.disk_serves(id) || leaves || fill.capacity == 0) continue;
      disks_[id] = {fill.used, fill.used, fill.used, fill.capacity, fault_set_of(map, id),
                    {},        false};
    }
    for (const auto& [id, set] : map.sets) enter(id, set);
    for (const auto& [id, band] : map.bands) enter(band);
  }

  BalancePlan run() {
    BalancePlan plan;
    plan.fullest_before = fullest();
    while (plan.sets.size() < request_.moves_max) {
      Disk* const from = fullest_that_can_give();
      if (from == nullptr) break;
      const auto move = best_move(*from);
      const auto of_column = best_column_move(*from, move ? move->worse : UINT64_MAX);
      if (of_column)
        carry_out(*from, *of_column, plan);
      else if (move)
        carry_out(*from, *move, plan);
      else
        from->stuck = true;
    }
    plan.fullest_after = fullest();
    for (const auto& [id, disk] : disks_)
      if (disk.after != disk.before || disk.comes > 0)
        plan.disks[id] = {disk.before, disk.after, disk.capacity, disk.comes};
    return plan;
  }

 private:
  struct Disk {
    uint64_t before = 0, after = 0;  // at rest
    uint64_t most = 0;               // while all that comes is there, and nothing has left
    uint64_t capacity = 0;
    std::string fault_set;
    std::vector<SetId> sets;  // that may leave it
    bool stuck = false;
    uint64_t comes = 0;
    std::vector<Column> columns{};  // that may leave it
  };
  struct ColumnMove {
    Column column;
    DiskId to = 0;
    uint64_t bytes = 0;
  };
  struct Move {
    SetId set;
    size_t place = 0;
    DiskId to = 0;
    uint64_t worse = 0;  // the fuller of the two then
  };

  uint64_t bytes_of(SetId set) const {
    const auto found = request_.sets.find(set);
    return found == request_.sets.end() ? 0 : found->second;
  }

  // What is under way already counts as there.
  void enter(SetId id, const DiskSet& set) {
    const uint64_t bytes = bytes_of(id);
    for (const DiskId disk : set.target) {
      ++held_[{disk, id.group}];
      const auto at = disks_.find(disk);
      if (at == disks_.end() || contains(set.acting, disk)) continue;
      at->second.before += bytes, at->second.after += bytes, at->second.most += bytes;
    }
    for (const DiskId disk : set.acting) {
      const auto at = disks_.find(disk);
      if (at == disks_.end() || contains(set.target, disk)) continue;
      const uint64_t less = std::min(bytes, at->second.after);
      at->second.before -= less, at->second.after -= less;
    }
    const auto group = map_.groups.find(id.group);
    if (group == map_.groups.end()) return;
    const bool wanted =
        request_.template_name.empty() || group->second.template_name == request_.template_name;
    if (!wanted || bytes == 0 || !is_settled(set)) return;
    for (size_t place = 0; place < set.target.size(); ++place)
      if (const auto at = disks_.find(set.target[place]);
          at != disks_.end() && !is_bound_to_column(map_, id, place))
        at->second.sets.push_back(id);
  }

  uint64_t column_bytes(GroupId group) const {
    const auto found = request_.columns.find(group);
    return found == request_.columns.end() ? 0 : found->second;
  }

  void enter(const Band& band) {
    const uint64_t bytes = column_bytes(band.id.group);
    const std::string& name = map_.groups.at(band.id.group).template_name;
    const bool may_move = bytes > 0 && coding_of(map_, band.id.group)->ending == 0 &&
                          (request_.template_name.empty() || name == request_.template_name) &&
                          why_not_whole(map_, band).empty();
    for (size_t position = 0; position < band.columns.size(); ++position) {
      const auto from = disks_.find(band.columns[position]),
                 to = disks_.find(band.wanted[position]);
      if (may_move && from != disks_.end())
        from->second.columns.push_back({band.id, static_cast<uint8_t>(position)});
      if (band.columns[position] == band.wanted[position]) continue;
      if (to != disks_.end())
        to->second.before += bytes, to->second.after += bytes, to->second.most += bytes;
      if (from == disks_.end()) continue;
      const uint64_t less = std::min(bytes, from->second.after);
      from->second.before -= less, from->second.after -= less;
    }
  }

  // Null: the column is parity.
  const DiskSet* set_of(Column column) const {
    const uint32_t k = data_columns(map_.bands.at(column.band));
    return column.position < k ? &map_.sets.at(set_of_band(column.band, k, column.position))
                               : nullptr;
  }

  // One after which the fuller of the two disks is less full than `to_beat`.
  std::optional<ColumnMove> best_column_move(const Disk& from, uint64_t to_beat) const {
    if (from.columns.empty()) return std::nullopt;
    const uint64_t now = part(from.after, from.capacity);
    to_beat = std::min(to_beat, now);
    for (const auto& [fill, to] : emptiest_first()) {
      if (fill + difference_min >= now) break;
      const Disk& disk = disks_.at(to);
      for (const Column column : from.columns) {
        const DiskSet* const set = set_of(column);
        if (set != nullptr && (!is_settled(*set) || moved_.contains(set->id))) continue;
        const bool with_copy = set != nullptr && !contains(set->target, to);
        const uint64_t bytes =
            column_bytes(column.band.group) + (with_copy ? bytes_of(set->id) : 0);
        const uint64_t worse =
            std::max(part(from.after - std::min(from.after, bytes), from.capacity),
                     part(disk.after + bytes, disk.capacity));
        if (worse < to_beat &&
            disk.most + bytes <= disk.capacity / 100 * request_.fill_percent_max &&
            check_column_target(map_, map_.bands.at(column.band), column.position, to).empty())
          return ColumnMove{column, to, bytes};
      }
    }
    return std::nullopt;
  }

  // A band moves one column, and the set of that column no copy.
  void carry_out(Disk& from, const ColumnMove& move, BalancePlan& plan) {
    const Band& band = map_.bands.at(move.column.band);
    for (const DiskId disk : band.columns)
      if (const auto at = disks_.find(disk); at != disks_.end())
        std::erase_if(at->second.columns, [&](Column column) { return column.band == band.id; });
    if (const DiskSet* const set = set_of(move.column)) leave_alone(*set);
    count_move(from, move.to, move.bytes, plan);
    plan.sets.push_back({stored_as(move.column, data_columns(band)), {from_}, {move.to}});
  }

  void leave_alone(const DiskSet& set) {
    moved_.insert(set.id);
    for (const DiskId disk : set.target)
      if (const auto at = disks_.find(disk); at != disks_.end())
        std::erase(at->second.sets, set.id);
  }

  void count_move(Disk& from, DiskId to_id, uint64_t bytes, BalancePlan& plan) {
    from.after -= std::min(from.after, bytes);
    Disk& to = disks_.at(to_id);
    to.after += bytes, to.most += bytes, to.comes += bytes;
    plan.bytes += bytes;
  }

  std::vector<std::pair<uint64_t, DiskId>> emptiest_first() const {
    std::vector<std::pair<uint64_t, DiskId>> order;
    for (const auto& [id, disk] : disks_) order.emplace_back(part(disk.after, disk.capacity), id);
    std::sort(order.begin(), order.end());
    return order;
  }

  // Of those that could take part at all.
  uint32_t fullest() const {
    uint64_t most = 0;
    for (const auto& [id, disk] : disks_) most = std::max(most, part(disk.after, disk.capacity));
    return static_cast<uint32_t>(most / (whole / 1000));
  }

  Disk* fullest_that_can_give() {
    Disk* found = nullptr;
    for (auto& [id, disk] : disks_) {
      if (disk.stuck || (disk.sets.size() < 2 && disk.columns.empty())) continue;
      if (found == nullptr || part(disk.after, disk.capacity) > part(found->after, found->capacity))
        found = &disk, from_ = id;
    }
    return found;
  }

  std::optional<Move> best_move(const Disk& from) {
    if (from.sets.size() < 2) return std::nullopt;
    const auto order = emptiest_first();
    const uint64_t now = part(from.after, from.capacity);
    std::optional<Move> best;
    for (const SetId id : from.sets) {
      const DiskSet& set = map_.sets.at(id);
      const uint64_t bytes = bytes_of(id);
      // To placement a disk without any is a new one, which gets its share.
      if (held_.at({from_, id.group}) < 2) continue;
      const auto place = static_cast<size_t>(
          std::find(set.target.begin(), set.target.end(), from_) - set.target.begin());
      const uint64_t left = part(from.after - std::min(from.after, bytes), from.capacity);
      for (const auto& [fill, to] : order) {
        if (fill + difference_min >= now || (best && fill >= best->worse)) break;
        const Disk& disk = disks_.at(to);
        const uint64_t worse = std::max(left, part(disk.after + bytes, disk.capacity));
        if (worse >= now || (best && worse >= best->worse)) continue;
        if (!fits(set, place, to, disk, bytes)) continue;
        best = Move{id, place, to, worse};
        break;
      }
      // Sets of a template hold about the same: others would be no better.
      if (best && best->to == order.front().second) break;
    }
    return best;
  }

  bool fits(const DiskSet& set, size_t place, DiskId to, const Disk& disk, uint64_t bytes) const {
    const uint64_t room = disk.capacity / 100 * request_.fill_percent_max;
    if (disk.most + bytes > room || contains(set.target, to)) return false;
    const AllocationGroup& group = map_.groups.at(set.id.group);
    if (!may_hold(map_, group, place, to) || !keeps_room(map_, group, set.target[place], to))
      return false;
    if (SP_PLANTED_BUG(balance_ignores_fault_sets)) return true;
    for (size_t other = 0; other < set.target.size(); ++other) {
      if (other == place) continue;
      const auto known = disks_.find(set.target[other]);
      const std::string fault_set =
          known != disks_.end() ? known->second.fault_set : fault_set_of(map_, set.target[other]);
      if (fault_set == disk.fault_set) return false;
    }
    return true;
  }

  // A set moves once: its other copies stay as they are.
  void carry_out(Disk& from, const Move& move, BalancePlan& plan) {
    const DiskSet& set = map_.sets.at(move.set);
    const uint64_t bytes = bytes_of(move.set);
    SetTarget wanted{move.set, set.target, set.target};
    wanted.after[move.place] = move.to;
    leave_alone(set);
    --held_[{from_, move.set.group}], ++held_[{move.to, move.set.group}];
    count_move(from, move.to, bytes, plan);
    plan.sets.push_back(std::move(wanted));
  }

  const Map& map_;
  const BalanceRequest& request_;
  std::map<DiskId, Disk> disks_;
  std::map<std::pair<DiskId, GroupId>, uint32_t> held_;  // sets of a group on a disk
  std::set<SetId> moved_;                                // by this plan, or with their column
  DiskId from_ = 0;
};

}  // namespace

BalancePlan plan_balance(const Map& map, const BalanceRequest& request) {
  return Balancer(map, request).run();
}

std::vector<SetTarget> stop_moves(const Map& map, GroupId group) {
  std::vector<SetTarget> sets;
  for (const auto& [id, set] : map.sets) {
    const auto row = map.groups.find(id.group);
    if (row == map.groups.end() || (group != 0 && id.group != group)) continue;
    const auto stays = [&map](DiskId disk) {
      const auto care = map.disk_care.find(disk);
      return map.disk_serves(disk) &&
             (care == map.disk_care.end() || care->second.drain != Drain::on);
    };
    auto target = without_moves(map, set, stays);
    if (target != set.target) sets.push_back({id, set.target, std::move(target)});
  }
  return sets;
}

std::map<DiskId, uint64_t> room_needed(const Map& map, const std::vector<SetTarget>& sets,
                                       const std::map<SetId, uint64_t>& bytes) {
  std::map<DiskId, uint64_t> room;
  for (const SetTarget& wanted : sets) {
    const auto set = map.sets.find(wanted.set);
    const auto held = bytes.find(wanted.set);
    if (set == map.sets.end() || held == bytes.end()) continue;
    for (const DiskId disk : wanted.after)
      if (!contains(set->second.acting, disk)) room[disk] += held->second;
  }
  return room;
}

}  // namespace sp::map
