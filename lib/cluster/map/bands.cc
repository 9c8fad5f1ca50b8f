#include "cluster/map/bands.h"

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/heal_rules.h"

namespace sp::map {

namespace {

constexpr int nowhere = -1;

class ColumnPlacer {
 public:
  ColumnPlacer(const Map& map, const Coding& coding, const std::vector<PlacementDisk>& disks,
               const std::vector<std::vector<DiskId>>& sets)
      : map_(map),
        coding_(coding),
        data_(coding.data),
        width_(data_ + static_cast<int>(parity_columns)),
        is_new_(band_of(map, {coding.group, 0}) == nullptr),
        rows_(sets.size() / coding.data) {
    for (const PlacementDisk& disk : disks) {
      if (disk.weight == 0) continue;
      const uint64_t unit = (uint64_t{1} << 40) / std::max<uint64_t>(disk.weight >> 16, 1);
      if (disk.id >= index_.size()) index_.resize(size_t{disk.id} + 1, nowhere);
      index_[disk.id] = static_cast<int>(spots_.size());
      spots_.push_back({disk.id, std::max<uint64_t>(unit, 1), disk.node, number_of(disk.fault_set),
                        disk.keeps, is_new_ || map.disk_serves(disk.id)});
    }
    for (size_t index = 0; index < rows_.size(); ++index) rows_[index].resize(width_);
    for (size_t set = 0; set < rows_.size() * data_; ++set) {
      std::vector<int>& copies = rows_[set / data_][set % data_].copies;
      copies.reserve(sets[set].size());
      for (const DiskId disk : sets[set]) copies.push_back(spot_of(disk));
    }
    std::map<std::pair<int, NodeId>, size_t> numbers;
    for (int spot = 0; spot < static_cast<int>(spots_.size()); ++spot) {
      Spot& disk = spots_[spot];
      disk.host = numbers.try_emplace({disk.fault_set, disk.node}, numbers.size()).first->second;
      hosts_.resize(numbers.size());
      if (!disk.keeps) hosts_[disk.host].spots.push_back(spot);
    }
  }

  Leads run(DiskId back, DiskId only_to) {
    only_to_ = only_to;
    if (is_new_) {
      for (Row& row : rows_) match_leaders(row);
      while (even_out(Pass::roles)) {
      }
    } else {
      keep_current(back);
    }
    for (Row& row : rows_) fill(row);
    for (bool moved = coding_.ending == 0; moved;) {
      moved = even_out(Pass::leaders);
      moved = even_out(Pass::parity) || moved;
    }
    return result();
  }

 private:
  struct Spot {  // a disk that may have columns
    DiskId id = 0;
    uint64_t unit = 0;  // how much fuller one column makes it
    NodeId node = 0;
    int fault_set = 0;
    bool keeps = false, serves = false;
    uint64_t leads = 0, columns = 0;
    size_t host = 0;
  };
  using Fill = std::pair<uint64_t, int>;  // how full a spot is, and the spot
  struct Host {                           // the spots of one node that take columns
    std::vector<int> spots;
    // For parity and for data: the emptiest of those that serve, or else of the others.
    std::array<int, 2> emptiest{nowhere, nowhere};  // nowhere: to be found again
  };
  struct Place {              // one column
    int at = nowhere;         // the spot that it is wanted on
    int home = nowhere;       // and the one that it is on
    int held_in = nowhere;    // the fault set that it is in, also where that disk is no spot
    std::vector<int> copies;  // of its set, the leader first; parity has none
  };
  using Row = std::vector<Place>;
  struct Where {
    Row* row = nullptr;
    int position = 0;
  };
  enum class Pass : uint8_t { roles, leaders, parity };

  int number_of(const std::string& fault_set) {
    return fault_sets_.try_emplace(fault_set, static_cast<int>(fault_sets_.size())).first->second;
  }
  int spot_of(DiskId disk) const { return disk < index_.size() ? index_[disk] : nowhere; }

  void put(Row& row, int position, int spot) {
    const uint64_t leads = position < data_ ? 1 : 0;
    int& at = row[position].at;
    if (at != nowhere) --spots_[at].columns, spots_[at].leads -= leads;
    for (const int changed : {at, spot})
      if (changed != nowhere) hosts_[spots_[changed].host].emptiest = {nowhere, nowhere};
    at = spot;
    if (at != nowhere) ++spots_[at].columns, spots_[at].leads += leads;
  }

  uint64_t load(int spot, bool leads) const {
    return leads ? spots_[spot].leads : spots_[spot].columns;
  }
  Fill with_more(int spot, bool leads) const {
    return {(load(spot, leads) + 1) * spots_[spot].unit, spot};
  }
  Fill with_less(int spot, bool leads) const {
    return {(std::max<uint64_t>(load(spot, leads), 1) - 1) * spots_[spot].unit, spot};
  }

  int emptiest_of(Host& host, bool leads) {
    int& known = host.emptiest[leads ? 1 : 0];
    if (known != nowhere) return known;
    std::pair<bool, Fill> least{true, {UINT64_MAX, nowhere}};
    for (const int spot : host.spots)
      least = std::min(least, {!spots_[spot].serves, with_more(spot, leads)});
    return known = least.second.second;
  }

  // Other columns that are wanted in the same fault set; then on the same node; then on the disk.
  int crowding(const Row& row, int position, int spot) const {
    int sum = 0;
    for (int other = 0; other < width_; ++other) {
      if (other == position || row[other].at == nowhere) continue;
      const Spot& there = spots_[row[other].at];
      if (there.fault_set != spots_[spot].fault_set) continue;
      sum += 256 + (there.node == spots_[spot].node ? 16 : 0) + (row[other].at == spot ? 1 : 0);
    }
    return sum;
  }
  // Another column is still in that fault set.
  bool is_held(const Row& row, int position, int spot) const {
    for (int other = 0; other < width_; ++other)
      if (other != position && row[other].held_in == spots_[spot].fault_set) return true;
    return false;
  }
  // How many copies of the column's set move when this disk leads it.
  int copies_moved(const Place& place, int spot) const {
    if (place.copies.empty()) return 0;
    const bool has =
        std::find(place.copies.begin(), place.copies.end(), spot) != place.copies.end();
    const bool leader_stays = place.copies.front() != nowhere;
    if (has) return leader_stays ? 0 : 2;
    const bool beside = std::any_of(place.copies.begin() + 1, place.copies.end(), [&](int copy) {
      return copy != nowhere && spots_[copy].fault_set == spots_[spot].fault_set;
    });
    return beside ? 2 : 1;
  }

  // Leaders stay where they can; the others are found by augmenting paths (Kuhn, 1955).
  void match_leaders(Row& row) {
    for (int position = 0; position < data_; ++position) {
      const int first = row[position].copies.empty() ? nowhere : row[position].copies.front();
      if (first != nowhere && !spots_[first].keeps && crowding(row, position, first) == 0)
        put(row, position, first);
    }
    for (int position = 0; position < data_; ++position) {
      std::vector<bool> tried(fault_sets_.size());
      if (row[position].at == nowhere) augment(row, position, tried);
    }
  }

  bool augment(Row& row, int position, std::vector<bool>& tried) {
    std::vector<std::tuple<bool, uint64_t, int>> order;
    for (const int spot : row[position].copies)
      if (spot != nowhere && !spots_[spot].keeps)
        order.emplace_back(crowding(row, position, spot) > 0,
                           (spots_[spot].leads + 1) * spots_[spot].unit, spot);
    std::sort(order.begin(), order.end());
    for (const auto& [taken, fullness, spot] : order) {
      const int fault_set = spots_[spot].fault_set;
      if (tried[fault_set]) continue;
      tried[fault_set] = true;
      int owner = 0;
      while (owner < data_ && (owner == position || row[owner].at == nowhere ||
                               spots_[row[owner].at].fault_set != fault_set))
        ++owner;
      if (owner < data_ && !augment(row, owner, tried)) continue;
      put(row, position, spot);
      return true;
    }
    return false;
  }

  void keep_current(DiskId back) {
    for (size_t index = 0; index < rows_.size(); ++index) {
      const Band* const band = band_of(map_, {coding_.group, static_cast<uint16_t>(index)});
      if (band == nullptr) continue;
      Row& row = rows_[index];
      for (int position = 0; position < width_; ++position) {
        Place& place = row[position];
        const DiskId held = band->columns[position];
        place.home = spot_of(held);
        if (held != 0)
          place.held_in = place.home != nowhere ? spots_[place.home].fault_set
                                                : number_of(fault_set_of(map_, held));
        const int spot = spot_of(band->wanted[position]);
        if (spot != nowhere && (!spots_[spot].keeps || spot == place.home))
          put(row, position, spot);
      }
      for (int position = 0; position < width_; ++position) {
        const Place& place = row[position];
        if (place.home == nowhere || place.at == nowhere) continue;
        const Spot& home = spots_[place.home];
        const bool stays = home.keeps || home.id == back || is_returning(map_, home.id);
        if (stays && crowding(row, position, place.home) <= crowding(row, position, place.at))
          put(row, position, place.home);
      }
    }
  }

  // Spots of one node differ only in how full they are, unless the band or the set is on them.
  int best_for(const Row& row, int position) {
    const Place& place = row[position];
    const bool leads = position < data_;
    using Rank = std::tuple<int, bool, bool, bool, int, Fill>;
    Rank best{INT32_MAX, true, true, true, 0, {0, nowhere}};
    const auto consider = [&](int spot) {
      if (spot == nowhere || (spots_[spot].keeps && spot != place.home)) return;
      best = std::min(best, Rank(crowding(row, position, spot), spot != place.home,
                                 is_held(row, position, spot), !spots_[spot].serves,
                                 copies_moved(place, spot), with_more(spot, leads)));
    };
    consider(place.home);
    for (const int spot : place.copies) consider(spot);
    const int least_moved = place.copies.empty() ? 0 : 1;
    for (Host& host : hosts_) {
      const int spot = emptiest_of(host, leads);
      if (spot == nowhere ||
          best < Rank(0, true, false, !spots_[spot].serves, least_moved, with_more(spot, leads)))
        continue;
      consider(spot);
      const auto is_there = [spot](const Place& other) { return other.at == spot; };
      if (std::get<0>(best) > 0 && std::any_of(row.begin(), row.end(), is_there))
        for (const int other : host.spots) consider(other);
    }
    return std::get<Fill>(best).second;
  }

  void fill(Row& row) {
    for (int position = 0; position < width_; ++position)
      if (row[position].at == nowhere) put(row, position, best_for(row, position));
    while (move_apart(row, false) || move_apart(row, true)) {
    }
    if (map_.cluster.feature_level >= level_of_untangled_columns)
      for (int position = 0; position < width_; ++position) untangle(row, position);
  }

  // A column that is still in the fault set to which this one goes, and leaves it.
  int leaves_for(const Row& row, int position) const {
    if (row[position].at == nowhere) return nowhere;
    const int goal = spots_[row[position].at].fault_set;
    if (row[position].held_in == goal) return nowhere;
    for (int other = 0; other < width_; ++other)
      if (row[other].held_in == goal && row[other].at != nowhere &&
          spots_[row[other].at].fault_set != goal)
        return other;
    return nowhere;
  }

  // Of columns that wait for each other in a circle, the first to arrive would share a fault set.
  // So each takes the disk that was meant for the one before it, in its own fault set.
  void untangle(Row& row, int first) {
    std::vector<int> circle{first};
    for (int next = leaves_for(row, first); next != first; next = leaves_for(row, next)) {
      if (next == nowhere || std::ssize(circle) == width_) return;
      circle.push_back(next);
    }
    int spot = row[circle.back()].at;
    for (const int position : circle) {
      const int given = std::exchange(spot, row[position].at);
      put(row, position, given);
    }
  }

  // What is on its way anyway goes before what is `at_home`, and parity before data.
  bool move_apart(Row& row, bool at_home) {
    for (int position = width_ - 1; position >= 0; --position) {
      const Place& place = row[position];
      if (place.at == nowhere || (place.at == place.home) != at_home) continue;
      const int now = crowding(row, position, place.at);
      if (now == 0) continue;
      const int spot = best_for(row, position);
      if (crowding(row, position, spot) >= now) continue;
      put(row, position, spot);
      return true;
    }
    return false;
  }

  // The one among these columns that is cheapest to move to the spot.
  std::optional<size_t> movable(const std::vector<Where>& columns, int spot, Pass pass) const {
    std::optional<std::pair<int, size_t>> best;
    for (size_t i = 0; i < columns.size(); ++i) {
      const auto [row, position] = columns[i];
      const Place& place = (*row)[position];
      if (crowding(*row, position, spot) > 0 || is_held(*row, position, spot)) continue;
      const int cost = copies_moved(place, spot) + (place.at == place.home ? 3 : 0);
      if ((pass != Pass::roles || cost == 0) && (!best || cost < best->first)) best = {cost, i};
      if (cost == 0) break;
    }
    return best ? std::optional(best->second) : std::nullopt;
  }

  // By spot. Disks that are away give and get nothing, and a band that lacks a column has other
  // work to do.
  std::vector<std::vector<Where>> columns_that_may_move(Pass pass) {
    std::vector<std::vector<Where>> on(spots_.size());
    const auto is_lost = [](const Place& place) { return place.held_in == nowhere; };
    for (Row& row : rows_) {
      const bool lacks = std::any_of(row.begin(), row.end(), is_lost);
      for (int position = 0; position < width_; ++position)
        if ((position >= data_) == (pass == Pass::parity) && row[position].at != nowhere &&
            (!lacks || is_lost(row[position])))
          on[row[position].at].push_back({&row, position});
    }
    return on;
  }

  bool takes_part(int spot) const {
    return spot != nowhere && spots_[spot].serves && !spots_[spot].keeps;
  }

  // The spots that are worth asking to take one of these columns. `takers` is by fault set. Whether
  // a column may go to a spot depends on the fault set alone, except that a role needs a copy.
  void find_takers(const std::vector<Where>& columns, const std::vector<std::set<Fill>>& takers,
                   Pass pass, std::vector<Fill>& found) const {
    const bool leads = pass != Pass::parity;
    found.clear();
    if (only_to_ != 0) {
      if (takes_part(spot_of(only_to_))) found.push_back(with_more(spot_of(only_to_), leads));
      return;
    }
    bool anywhere = pass != Pass::roles;
    for (size_t i = 0; pass == Pass::roles && i < columns.size(); ++i) {
      const std::vector<int>& copies = (*columns[i].row)[columns[i].position].copies;
      anywhere = anywhere || copies.empty();
      for (const int spot : copies)
        if (takes_part(spot)) found.push_back(with_more(spot, leads));
    }
    for (size_t i = 0; anywhere && i < takers.size(); ++i)
      if (!takers[i].empty()) found.push_back(*takers[i].begin());
  }

  // From the fullest disk to the emptiest one that may have the column, while the first is no
  // emptier then. Leaders count by themselves, as they do the work; parity evens out the rest.
  bool even_out(Pass pass) {
    auto on = columns_that_may_move(pass);
    const bool leads = pass != Pass::parity;
    std::set<Fill, std::greater<>> givers;
    std::vector<std::set<Fill>> takers(fault_sets_.size());
    const auto enter = [&](int spot) {
      givers.insert(with_less(spot, leads));
      takers[spots_[spot].fault_set].insert(with_more(spot, leads));
    };
    for (int spot = 0; spot < static_cast<int>(spots_.size()); ++spot)
      if (takes_part(spot)) enter(spot);
    bool moved = false;
    std::vector<Fill> asked;
    while (!givers.empty()) {
      const uint64_t left = givers.begin()->first;
      const int from = givers.begin()->second;
      givers.erase(givers.begin());
      // A leader takes copies with it: that has to be worth a sixteenth.
      const auto is_too_full = [&](const Fill& fill) {
        return fill.first + (pass == Pass::leaders ? fill.first / 16 : 0) > left;
      };
      const auto is_full = [&](const auto& all) {
        return all.empty() || is_too_full(*all.begin());
      };
      if (std::all_of(takers.begin(), takers.end(), is_full)) break;
      find_takers(on[from], takers, pass, asked);
      std::erase_if(asked, is_too_full);
      while (!asked.empty()) {
        const Fill emptiest = *std::min_element(asked.begin(), asked.end());
        const int to = emptiest.second;
        const auto found = movable(on[from], to, pass);
        if (!found) {
          std::erase(asked, emptiest);
          continue;
        }
        givers.erase(with_less(to, leads));
        for (const int spot : {to, from})
          takers[spots_[spot].fault_set].erase(with_more(spot, leads));
        const Where column = on[from][*found];
        put(*column.row, column.position, to);
        on[from].erase(on[from].begin() + static_cast<ptrdiff_t>(*found));
        on[to].push_back(column);
        enter(from), enter(to);
        moved = true;
        break;
      }
    }
    return moved;
  }

  Leads result() const {
    Leads leads;
    for (const Row& row : rows_) {
      auto& wanted = leads.wanted.emplace_back();
      wanted.reserve(row.size());
      for (int position = 0; position < width_; ++position) {
        const int spot = row[position].at;
        wanted.push_back(spot == nowhere ? DiskId{0} : spots_[spot].id);
        if (leads.warning.empty() && (spot == nowhere || crowding(row, position, spot) > 0))
          leads.warning = "too few fault sets for " + scheme_text(coding_.data) +
                          ": columns of one stripe share a fault set, so it stands fewer losses, "
                          "and nothing more is coded; add disks of other fault sets";
      }
    }
    return leads;
  }

  const Map& map_;
  const Coding& coding_;
  const int data_, width_;
  const bool is_new_;
  DiskId only_to_ = 0;
  std::vector<Spot> spots_;
  std::vector<Host> hosts_;
  std::vector<int> index_;  // by disk id
  std::map<std::string, int> fault_sets_;
  std::vector<Row> rows_;  // by band
};

}  // namespace

Leads lead(const Map& map, const Coding& coding, const std::vector<PlacementDisk>& disks,
           const std::vector<std::vector<DiskId>>& sets, DiskId back, DiskId only_to) {
  return ColumnPlacer(map, coding, disks, sets).run(back, only_to);
}

}  // namespace sp::map
