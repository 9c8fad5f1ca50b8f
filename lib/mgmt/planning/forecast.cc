#include "mgmt/planning/forecast.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "cluster/map/balance.h"
#include "cluster/map/band_rules.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/heal_rules.h"
#include "cluster/map/split_rules.h"
#include "mgmt/planning/trash_room.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

bool is_among(const std::vector<DiskId>& disks, DiskId disk) {
  return std::ranges::count(disks, disk) > 0;
}

uint64_t amount_at(const auto& amounts, const auto& key) {
  const auto found = amounts.find(key);
  return found == amounts.end() ? 0 : found->second;
}

uint64_t less_by(uint64_t bytes, uint64_t less) { return bytes - std::min(bytes, less); }
uint64_t used_on(const member::DiskReport& disk) { return disk.blocks_used * limits::block_bytes; }
uint64_t capacity_of(const member::DiskReport& disk) {
  return disk.blocks_total * limits::block_bytes;
}
uint64_t planned_bytes(const member::DiskReport& disk) {
  return capacity_of(disk) / 100 * limits::fill_percent_planned;
}

// What the group can take, of one copy, until the first of its disks is at the limit.
uint64_t room_of_group(const map::Map& map, GroupId group, const DiskUsage& disks,
                       const std::function<uint64_t(DiskId)>& promised) {
  std::map<DiskId, uint64_t> copies;
  uint64_t set_count = 0, room = UINT64_MAX;
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at, ++set_count)
    for (const DiskId disk : map::final_target(map, at->second)) ++copies[disk];
  for (const auto& [id, count] : copies) {
    const auto disk = disks.find(id);
    if (disk == disks.end()) continue;
    const uint64_t free =
        less_by(planned_bytes(disk->second), used_on(disk->second) + promised(id));
    room = std::min(room, free / count * set_count);
  }
  return room;
}

// The state refuses a change that leaves a template without disks.
bool has_disks(const map::Map& map, const std::string& placement_group) {
  if (placement_group.empty()) return true;
  const auto row = map.placement_groups.find(placement_group);
  return row != map.placement_groups.end() && !row->second.disks.empty();
}

map::Map tables_of_placement(const map::Map& map) {
  map::Map then;
  then.cluster = map.cluster;  // placement depends on the feature level
  then.nodes = map.nodes;
  then.disks = map.disks;
  then.placement_groups = map.placement_groups;
  then.templates = map.templates;
  then.groups = map.groups;
  then.sets = map.sets;
  then.disk_care = map.disk_care;
  then.services = map.services;
  then.codings = map.codings;
  then.bands = map.bands;
  return then;
}

void add_placed(Rearrangement& change, GroupId group, const map::PlacementResult& result) {
  for (size_t i = 0; i < result.sets.size(); ++i)
    if (!result.sets[i].empty()) change.sets[{group, static_cast<uint16_t>(i)}] = result.sets[i];
  for (size_t i = 0; i < result.columns.size(); ++i)
    change.columns[{group, static_cast<uint16_t>(i)}] = result.columns[i];
}

// The set or band that holds the data of `id` now, and into how many parts it is about to split.
// A band has `sets_per_row` sets.
std::pair<SetId, uint64_t> source_of(const map::Map& map, const Rearrangement& change, SetId id,
                                     uint32_t sets_per_row) {
  if (id.group != change.doubled) return {id, 1};
  const map::AllocationGroup& group = map.groups.at(id.group);
  const uint32_t rows = std::bit_floor(group.set_count) / sets_per_row;
  if (rows == 0) return {id, 1};
  const uint32_t index = id.index % rows;
  if (index < map::next_to_split(group) / sets_per_row) return {id, 1};
  return {{id.group, static_cast<uint16_t>(index)}, 2};
}

}  // namespace

Rearrangement placed_after(const map::Map& map, const std::set<std::string>& placement_groups,
                           const std::function<void(map::Map&)>& edit) {
  map::Map then = tables_of_placement(map);
  edit(then);
  Rearrangement change;
  for (const auto& [name, row] : then.templates) {
    bool is_affected = false, can_be_placed = then.groups.contains(row.group);
    for (const std::string& used : {row.place_all, row.place_tail, row.place_head}) {
      is_affected = is_affected || placement_groups.contains(used);
      can_be_placed = can_be_placed && has_disks(then, used);
    }
    if (!is_affected || !can_be_placed) continue;
    add_placed(change, row.group, map::place_group(then, row.group));
  }
  return change;
}

Rearrangement placed_after_healing(const map::Map& map, const map::HealDisks& command) {
  map::Map then = tables_of_placement(map);
  for (const DiskId disk : command.disks)
    then.disk_care[disk] = map::healed_care(map, disk, command);
  Rearrangement change;
  add_placed(change, command.group, map::place_healed_group(then, command.group));
  return change;
}

Rearrangement placed_after_doubling(const map::Map& map, GroupId group) {
  map::Map then = tables_of_placement(map);
  map::follow_splits(then, group, {.least = 2 * std::bit_floor(map.groups.at(group).set_count)});
  Rearrangement change{.doubled = group};
  add_placed(change, group, map::place_group(then, group, 0, true));
  return change;
}

std::set<std::string> placement_groups_with(const map::Map& map, DiskId disk) {
  std::set<std::string> names;
  for (const auto& [name, group] : map.placement_groups)
    if (group.disks.contains(disk)) names.insert(name);
  return names;
}

Forecast::Forecast(const map::Map& map, const Reports& reports, const Usage* usage)
    : map_(map), usage_(usage), codings_(codings_of(map, reports)) {
  for (const member::ServiceReport& service : reports)
    for (const member::DiskReport& disk : service.report.disks)
      if (disk.blocks_total > 0 && map.disk_serves(disk.disk)) disks_[disk.disk] = disk;
  if (usage != nullptr) estimate_sets();
  add_copies_and_columns();
  if (usage != nullptr) add_absent_disks();
  undoing_ = undone(0);
  add_moves(map::hole_bit);
}

bool Forecast::is_at_rest(const map::Map& map) {
  for (const auto& [id, set] : map.sets)
    for (const DiskId disk : set.target)
      if (!is_among(set.acting, disk)) return false;
  return std::ranges::all_of(
      map.bands, [](const auto& row) { return row.second.columns == row.second.wanted; });
}

// A set that has not answered holds as much as the others of its group: objects are spread evenly.
void Forecast::estimate_sets() {
  set_bytes_ = bytes_that_move(map_, codings_, *usage_, false);
  if (usage_->missing.empty()) return;
  std::map<GroupId, std::pair<uint64_t, uint64_t>> sums;  // bytes, sets
  for (const auto& [id, bytes] : set_bytes_) {
    sums[id.group].first += bytes;
    ++sums[id.group].second;
  }
  for (const auto& [id, set] : map_.sets)
    if (const auto [bytes, count] = sums[id.group]; count > 0)
      set_bytes_.try_emplace(id, bytes / count);
}

uint64_t Forecast::column_bytes(GroupId group) const {
  const auto found = codings_.find(group);
  if (found == codings_.end() || !found->second.known) return 0;
  return (found->second.coded + found->second.wasted) / map_.groups.at(group).set_count;
}

// What a disk holds beyond its complete copies and columns has arrived of those that are filled.
void Forecast::add_copies_and_columns() {
  ByDisk complete, filled;
  std::vector<map::SetTarget> targets;
  for (const auto& [id, set] : map_.sets) {
    targets.push_back({id, {}, map::final_target(map_, set)});
    for (const DiskId disk : set.acting) complete[disk] += amount_at(set_bytes_, id);
    for (const DiskId disk : set.recovering) filled[disk] += amount_at(set_bytes_, id);
  }
  copies_ = map::room_needed(map_, targets, set_bytes_);
  for (const auto& [id, band] : map_.bands) {
    const uint64_t bytes = column_bytes(id.group);
    for (size_t i = 0; i < band.columns.size(); ++i) {
      complete[band.columns[i]] += bytes;
      if (band.wanted[i] == band.columns[i]) continue;
      copies_[band.wanted[i]] += bytes;
      filled[band.wanted[i]] += bytes;
    }
  }
  for (const auto& [id, disk] : disks_)
    copies_[id] = less_by(copies_[id], std::min(filled[id], less_by(used_on(disk), complete[id])));
}

// A disk that is down gets its whole share when it returns, so it counts as holding that share.
void Forecast::add_absent_disks() {
  ByDisk shares;
  for (const auto& [id, set] : map_.sets)
    for (const DiskId disk : map::final_target(map_, set))
      shares[disk] += amount_at(set_bytes_, id);
  for (const auto& [id, band] : map_.bands)
    for (const DiskId disk : band.wanted) shares[disk] += column_bytes(id.group);
  for (const auto& [id, disk] : map_.disks) {
    if (disks_.contains(id) || disk.capacity_bytes < limits::block_bytes) continue;
    disks_[id] = {.disk = id,
                  .blocks_total = disk.capacity_bytes / limits::block_bytes,
                  .blocks_used = shares[id] / limits::block_bytes};
    copies_.erase(id);
  }
}

Forecast::ByDisk Forecast::undone(GroupId also) const {
  ByDisk more;
  for (const auto& [id, then] : after_undoing(map_, codings_, disks_, also))
    more[id] = less_by(used_on(then), used_on(disks_.at(id)));
  return more;
}

// A move that does not fit waits, and so takes no room from others.
void Forecast::add_moves(VolumeId before_copy) {
  moves_.clear();
  moving_.clear();
  std::map<VolumeId, const map::Move*> by_age;
  for (const auto& [id, move] : map_.moves)
    if (move.copy < before_copy && map_.volumes.contains(move.copy)) by_age[move.copy] = &move;
  // Moves come by the thousand, to one group: its disks are looked at once for a run of them.
  GroupId group = 0;
  uint64_t room = 0, taken = 0;
  const auto end_run = [&] {
    moving_[group] += taken;
    for (const auto& [disk, bytes] : spread(group, std::exchange(taken, 0))) moves_[disk] += bytes;
  };
  for (const auto& [id, move] : by_age) {
    const map::Volume& copy = map_.volumes.at(id);
    if (copy.group != group) {
      end_run();
      group = copy.group;
      room = room_of_group(map_, group, disks_, [this](DiskId disk) { return under_way(disk); });
    }
    const uint64_t left = left_of(*move);
    if (usage_ == nullptr || copy.tags.contains(forced_move_tag) || taken + left <= room)
      taken += left;
  }
  end_run();
}

// At most: a block that several of the layers have counts several times.
uint64_t Forecast::content_of(const map::Volume& volume, VolumeId shared) const {
  if (usage_ == nullptr) return volume.size_bytes;
  const auto own = map::chain_of(map_, map::layer_of(map_, volume.id));
  const auto other = map::chain_of(map_, map::layer_of(map_, shared));
  std::vector<VolumeId> layers;
  std::set_symmetric_difference(own.rbegin(), own.rend(), other.rbegin(), other.rend(),
                                std::back_inserter(layers));
  uint64_t bytes = 0;
  for (const VolumeId layer : layers) bytes += amount_at(usage_->held, layer);
  return std::min(bytes, volume.size_bytes);
}

uint64_t Forecast::left_of(const map::Move& move) const {
  const map::Volume& volume = map_.volumes.at(move.volume);
  const uint64_t all = content_of(volume, move.snapshot);
  if (usage_ == nullptr || move.snapshot != move.parent) return all;
  const uint64_t copied = amount_at(usage_->held, map::layer_of(map_, move.copy));
  return std::min(less_by(all, copied), less_by(volume.size_bytes, move.position));
}

Forecast::ByDisk Forecast::spread(GroupId group, uint64_t bytes) const {
  ByDisk parts;
  const auto row = map_.groups.find(group);
  if (row == map_.groups.end() || row->second.set_count == 0) return parts;
  for (auto at = map_.sets.lower_bound({group, 0});
       at != map_.sets.end() && at->first.group == group; ++at)
    for (const DiskId disk : map::final_target(map_, at->second))
      parts[disk] += bytes / row->second.set_count;
  return parts;
}

// They are taken to be as large as the average one on a disk that has them.
uint64_t Forecast::objects_of(const map::DiskSet& set, uint64_t bytes) const {
  for (const DiskId id : set.acting) {
    const auto disk = disks_.find(id);
    if (disk == disks_.end() || disk->second.objects_used == 0) continue;
    const uint64_t average = used_on(disk->second) / disk->second.objects_used;
    return std::min(bytes / std::max<uint64_t>(average, limits::block_bytes),
                    disk->second.objects_used);
  }
  return 0;
}

Forecast::Shift Forecast::shift_of(const Rearrangement& change) const {
  Shift shift;
  for (const auto& [id, after] : change.sets) {
    const auto [source, parts] = source_of(map_, change, id, 1);
    const auto set = map_.sets.find(source);
    if (set == map_.sets.end()) continue;
    const std::vector<DiskId> before = map::final_target(map_, set->second);
    const uint64_t bytes = amount_at(set_bytes_, source) / parts;
    const uint64_t moving = amount_at(moving_, id.group) / map_.groups.at(id.group).set_count;
    const auto lacking = [&](DiskId disk) {
      return is_among(set->second.acting, disk) ? 0 : bytes;
    };
    for (const DiskId disk : after) {
      if (is_among(before, disk)) continue;
      shift.comes[disk] += lacking(disk) + moving;
      shift.objects[disk] += objects_of(set->second, lacking(disk));
    }
    for (const DiskId disk : before) {
      if (is_among(after, disk)) continue;
      shift.stays_away[disk] += lacking(disk) + moving;
      shift.leaves[disk] += bytes - lacking(disk);
    }
  }
  for (const auto& [id, after] : change.columns) {
    const map::Coding* const coding = map::coding_of(map_, id.group);
    if (coding == nullptr) continue;
    const map::Band* const band =
        map::band_of(map_, source_of(map_, change, id, coding->data).first);
    for (size_t i = 0; band != nullptr && i < std::min(after.size(), band->wanted.size()); ++i) {
      if (after[i] == band->wanted[i]) continue;
      const uint64_t bytes = column_bytes(id.group);
      if (after[i] != band->columns[i]) shift.comes[after[i]] += bytes;
      (band->wanted[i] == band->columns[i] ? shift.leaves : shift.stays_away)[band->wanted[i]] +=
          bytes;
    }
  }
  return shift;
}

uint64_t Forecast::under_way(DiskId disk) const {
  return amount_at(copies_, disk) + amount_at(undoing_, disk) + amount_at(moves_, disk);
}

Status Forecast::judge(const Shift& shift, bool is_relief) {
  highest_percent_ = 0;
  uint64_t percent_max = limits::fill_percent_planned;
  if (is_relief)
    for (const auto& [id, disk] : disks_)
      if (map_.disk_serves(id))
        percent_max =
            std::max(percent_max, (used_on(disk) + under_way(id)) * 100 / capacity_of(disk) + 1);
  for (const auto& [id, comes] : shift.comes) {
    const auto disk = disks_.find(id);
    const uint64_t spared = amount_at(shift.stays_away, id);
    const uint64_t more = less_by(comes, spared + (is_relief ? amount_at(shift.leaves, id) : 0));
    if (disk == disks_.end() || more == 0) continue;
    const uint64_t then = used_on(disk->second) + under_way(id) + more;
    const uint64_t percent = then * 100 / capacity_of(disk->second);
    highest_percent_ = std::max(highest_percent_, percent);
    if (then <= capacity_of(disk->second) / 100 * percent_max) continue;
    const std::string others =
        under_way(id) == 0
            ? ""
            : fmt::format(", counting {} that are on their way there", format_size(under_way(id)));
    return Error(Code::refused, fmt::format("disk {} would be {} % full{}; the limit is {} %", id,
                                            percent, others, limits::fill_percent_planned));
  }
  return {};
}

// Moves of volumes bring data in, so they must not make the cluster empty its trash.
Status Forecast::judge_incoming(const Shift& shift) {
  SP_CHECK(judge(shift, false));
  if (highest_percent_ < limits::fill_percent_beside_trash) return {};
  for (const DiskId id : disks_with_trash(map_, usage_)) {
    const auto disk = disks_.find(id);
    const uint64_t more = amount_at(shift.comes, id);
    if (disk == disks_.end() || more == 0) continue;
    const uint64_t then = used_on(disk->second) + under_way(id) + more;
    const uint64_t limit = capacity_of(disk->second) / 100 * limits::fill_percent_beside_trash;
    if (then > limit)
      return Error(Code::refused,
                   fmt::format("disk {} would be {} % full, which is {} too much; the limit is {} "
                               "% until you empty the trash",
                               id, then * 100 / capacity_of(disk->second),
                               format_size(then - limit), limits::fill_percent_beside_trash));
  }
  return {};
}

Forecast::ByDisk Forecast::objects_under_way() const {
  ByDisk objects, bytes;
  for (const auto& [id, set] : map_.sets) {
    for (const DiskId disk : map::final_target(map_, set)) {
      if (is_among(set.acting, disk)) continue;
      bytes[disk] += amount_at(set_bytes_, id);
      objects[disk] += objects_of(set, amount_at(set_bytes_, id));
    }
  }
  // The disk counts those that have arrived.
  for (auto& [disk, count] : objects) {
    if (const uint64_t left = amount_at(copies_, disk); left < bytes[disk])
      count = count * (left * 100 / bytes[disk]) / 100;
  }
  return objects;
}

// With many small objects, a disk reaches their limit before it is full of bytes.
Status Forecast::judge_objects(const Shift& shift) const {
  const ByDisk on_their_way = objects_under_way();
  for (const auto& [id, more] : shift.objects) {
    const auto disk = disks_.find(id);
    if (disk == disks_.end() || more == 0 || disk->second.objects_total == 0) continue;
    const uint64_t then = disk->second.objects_used + amount_at(on_their_way, id) + more;
    const uint64_t percent = then * 100 / disk->second.objects_total;
    if (percent > limits::fill_percent_planned)
      return Error(Code::refused,
                   fmt::format("disk {} would be {} % full of objects; the limit is {} %", id,
                               percent, limits::fill_percent_planned));
  }
  return {};
}

Status Forecast::check(const Rearrangement& change) {
  const Shift shift = shift_of(change);
  SP_CHECK(judge(shift, false));
  return judge_objects(shift);
}

Status Forecast::check_bytes(const Rearrangement& change) { return judge(shift_of(change), false); }
Status Forecast::check_relief(const Rearrangement& change) { return judge(shift_of(change), true); }

Status Forecast::check_undoing(GroupId group) {
  Shift shift{.comes = undone(group), .stays_away = undoing_};
  return judge(shift, false);
}

Status Forecast::check_move(VolumeId volume, VolumeId parent, GroupId group) {
  const auto row = map_.volumes.find(volume);
  if (row == map_.volumes.end()) return {};
  return judge_incoming({.comes = spread(group, content_of(row->second, parent))});
}

Status Forecast::check_addition(const std::map<GroupId, uint64_t>& bytes) {
  Shift shift;
  for (const auto& [group, count] : bytes)
    for (const auto& [disk, part] : spread(group, count)) shift.comes[disk] += part;
  return judge_incoming(shift);
}

Result<uint64_t> Forecast::allowance(const map::Move& move) {
  const auto copy = map_.volumes.find(move.copy);
  if (copy == map_.volumes.end()) return UINT64_MAX;
  add_moves(move.copy);
  const GroupId group = copy->second.group;
  const Shift rest{.comes = spread(group, left_of(move))};
  const bool is_forced = copy->second.tags.contains(forced_move_tag);
  const Status fits = is_forced ? judge(rest, false) : judge_incoming(rest);
  if (fits.ok()) return UINT64_MAX;
  const uint64_t room = room_of_group(map_, group, disks_, [](DiskId) { return 0; });
  // Two moves may run at a time.
  if (room > 0 && is_forced) return room - room / 2;
  const bool is_in_the_way =
      room == 0 && usage_ != nullptr && amount_at(usage_->held, map::layer_of(map_, move.copy)) > 0;
  return Error(is_in_the_way ? Code::no_space : Code::refused,
               "free space for the rest: " + fits.error().message());
}

DiskUsage Forecast::with_all_copies() const {
  DiskUsage disks = disks_;
  for (auto& [id, disk] : disks) disk.blocks_used += amount_at(copies_, id) / limits::block_bytes;
  return disks;
}

Forecast::ByDisk Forecast::beside_copies() const {
  ByDisk all = undoing_;
  for (const auto& [disk, bytes] : moves_) all[disk] += bytes;
  return all;
}

}  // namespace sp::mgmt
