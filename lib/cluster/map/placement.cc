// Quotas first, then sets. Positions with equal candidates form a class; each disk gets a whole
// number of places per class (its share by weight, held down where a fault set would need more than
// one copy of a set), what is there now is kept up to the quota, and vacancies go to whoever has
// most left, by exchange where fault sets stand in the way. The primary is chosen last, among the
// members of its class: that moves no data. Integers only, so every machine agrees.
#include "cluster/map/placement.h"

#include <algorithm>
#include <array>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "cluster/map/held_places.h"
#include "cluster/map/quotas.h"
#include "platform/base/assert.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"

namespace sp::map {
namespace {

constexpr int none = -1;
constexpr uint64_t one = uint64_t{1} << 40;  // a share of 1 in fixed point

struct Candidate {
  DiskId id = 0;
  uint64_t weight = 0;
  int node = 0, fault_set = 0;
  bool keeps = false;
  int kind = 0;  // disks of one kind conflict with the same others
};

using Members = std::array<int, limits::copies_max>;  // by position: candidate or none

// Positions that draw from the same disks.
struct Class {
  std::vector<int> positions;
  std::vector<int> disks;       // indices of candidates
  std::vector<uint64_t> share;  // by index in `disks`: part of each position, of `one`
  std::vector<int> left;  // by candidate: places of its quota not used yet; negative when over
  std::vector<int> left_of_set;  // by fault set: the same summed
  std::vector<bool> has;         // by candidate
  std::vector<int> held;         // by index in `disks`: places in the current placement
  // By what they have left, once the current placement has been kept.
  Ranking ranked_sets;
  std::vector<Ranking> ranked_disks;  // by fault set
  std::vector<int> rank_of_set, rank_of_disk;
  std::set<int> open_fault_sets, open_nodes;  // that take further copies; only with `spreads`
};

// How near two disks are: no conflict, same fault set, same node, same disk.
int conflict(const Candidate& a, const Candidate& b) {
  if (a.id == b.id) return 3;
  if (a.node == b.node) return 2;
  return a.fault_set == b.fault_set ? 1 : 0;
}

class Placer {
 public:
  explicit Placer(const PlacementRequest& request) : request_(request) {}
  PlacementResult run();
  bool follows_weights();

 private:
  void collect();
  void limit_fault_sets();
  void set_shares(Class& c);
  void set_quotas(Class& c);
  std::vector<HeldPlace> current_places() const;
  void mark_useful(std::vector<HeldPlace>& places, const std::vector<int>& surplus) const;
  bool stands_in_way(uint32_t set, int position, int disk) const;
  void keep(const HeldPlace& place);
  void keep_current();
  void rank(Class& c) const;
  bool fill(uint32_t set, int position);
  int place_to_exchange(uint32_t set, int position, int disk, uint32_t other) const;
  bool exchange(uint32_t set, int position, int disk, uint32_t other);
  bool exchange_anywhere(uint32_t set, int position, int disk);
  bool fill_by_exchange(uint32_t set, int position);
  bool fill_by_displacing(uint32_t set, int position, unsigned fixed);
  int best(uint32_t set, int position, int level, bool within_quota) const;
  int drawn(uint32_t set, int position) const;
  bool has_fault_set(uint32_t set, int position, int fault_set) const;
  int worst_conflict(uint32_t set, int position, int disk) const;
  void put(uint32_t set, int position, int disk);
  void take(uint32_t set, int position);
  void count(Class& c, int disk, int by);
  void level_out();
  std::vector<int> primary_quotas() const;
  void choose_primaries();
  bool shift_primary(int over);
  std::string warning() const;
  uint64_t seed(uint32_t set) const { return mix64(uint64_t{request_.group} << 32 | set); }
  uint64_t hash(uint32_t set, int disk) const { return mix64(seed(set) ^ candidates_[disk].id); }
  int index_of(DiskId id) const { return id < index_.size() ? index_[id] : none; }
  std::vector<Claimant> claimants(const Class& c, const std::vector<int>& held) const;
  bool is_given(int position) const { return position == 0 && !request_.primaries.empty(); }
  Class& class_of(int position) { return classes_[class_of_[position]]; }
  const Class& class_of(int position) const { return classes_[class_of_[position]]; }

  const PlacementRequest& request_;
  int copies_ = 0;
  std::vector<Candidate> candidates_;
  std::vector<Class> classes_;
  std::vector<int> index_;     // by disk id: candidate or none
  std::vector<int> class_of_;  // by position
  std::vector<Members> sets_;
  std::vector<uint32_t> changed_;  // the sets that filling has touched, in that order
  // By position and kinds, of a disk and of the members that keep it out: the length of `changed_`
  // when no set had an exchange for them.
  std::map<std::pair<int, Members>, size_t> no_exchange_;
  struct Role {  // of a candidate as a primary
    int left = 0;
    std::vector<uint32_t> sets;  // that it leads, ascending
    // Of the search for a chain. A disk that was reached in vain leads nowhere later either.
    bool reached = false;
    uint32_t by_set = 0;
    int from = none;
  };
  std::vector<Role> roles_;
  int kinds_ = 0;
  int fault_sets_ = 0;
  int worst_level_ = 0;
  uint32_t unfilled_ = 0;
  uint64_t unusable_percent_ = 0;
};

void Placer::collect() {
  copies_ = static_cast<int>(request_.copies);
  std::vector<const PlacementDisk*> by_id;
  for (const auto* list : {&request_.all, &request_.tail, &request_.head}) {
    for (const PlacementDisk& disk : *list) {
      if (disk.id >= by_id.size()) by_id.resize(size_t{disk.id} + 1);
      if (disk.weight > 0 && by_id[disk.id] == nullptr) by_id[disk.id] = &disk;
    }
  }
  index_.assign(by_id.size(), none);
  std::map<std::string, int> fault_sets;
  std::map<std::pair<int, int>, int> kinds;
  std::map<int, int> fault_set_of_node;
  bool nested = true;  // no node is in two fault sets
  const PlacementDisk* last = nullptr;
  for (const PlacementDisk* disk : by_id) {
    if (disk == nullptr) continue;
    index_[disk->id] = static_cast<int>(candidates_.size());
    const PlacementDisk* const neighbour = std::exchange(last, disk);
    if (neighbour != nullptr && neighbour->node == disk->node &&
        neighbour->fault_set == disk->fault_set) {
      const Candidate& same = candidates_.back();
      candidates_.push_back(
          {disk->id, disk->weight, same.node, same.fault_set, disk->keeps, same.kind});
      continue;
    }
    const int fault_set =
        fault_sets.try_emplace(disk->fault_set, static_cast<int>(fault_sets.size())).first->second;
    const int kind =
        kinds.try_emplace({disk->node, fault_set}, static_cast<int>(kinds.size())).first->second;
    if (fault_set_of_node.try_emplace(disk->node, fault_set).first->second != fault_set)
      nested = false;
    candidates_.push_back({disk->id, disk->weight, disk->node, fault_set, disk->keeps, kind});
  }
  fault_sets_ = static_cast<int>(fault_sets.size());
  kinds_ = static_cast<int>(kinds.size());
  if (nested)
    for (Candidate& disk : candidates_) disk.kind = disk.fault_set;
  for (int position = 0; position < copies_; ++position) {
    const auto& list = position == 0             ? request_.tail
                       : position == copies_ - 1 ? request_.head
                                                 : request_.all;
    Class c;
    for (const PlacementDisk& disk : list)
      if (disk.weight > 0) c.disks.push_back(index_[disk.id]);
    if (!std::is_sorted(c.disks.begin(), c.disks.end())) std::sort(c.disks.begin(), c.disks.end());
    c.disks.erase(std::unique(c.disks.begin(), c.disks.end()), c.disks.end());
    const auto same = std::find_if(classes_.begin(), classes_.end(),
                                   [&c](const Class& other) { return other.disks == c.disks; });
    class_of_.push_back(static_cast<int>(same - classes_.begin()));
    if (same == classes_.end()) classes_.push_back(std::move(c));
    class_of(position).positions.push_back(position);
  }
}

// Shares by weight; then, while some fault set would hold more than one copy of every set, it is
// held to one and the others of the same class take the rest.
void Placer::limit_fault_sets() {
  for (Class& c : classes_) set_shares(c);
  if (fault_sets_ < copies_) return;
  uint64_t moved = 0;
  std::vector<bool> held(static_cast<size_t>(fault_sets_));
  for (int round = 0; round < fault_sets_; ++round) {
    std::vector<uint64_t> load(static_cast<size_t>(fault_sets_));
    for (const Class& c : classes_)
      for (size_t i = 0; i < c.disks.size(); ++i)
        load[candidates_[c.disks[i]].fault_set] += c.share[i] * c.positions.size();
    bool changed = false;
    const std::vector<bool> held_before = held;
    for (int f = 0; f < fault_sets_; ++f)
      if (load[f] > one + one / 4096) held[f] = changed = true;
    if (!changed) break;
    for (Class& c : classes_) {
      uint64_t fixed = 0, open = 0;
      for (size_t i = 0; i < c.disks.size(); ++i) {
        const int f = candidates_[c.disks[i]].fault_set;
        if (held[f] && load[f] > one) {
          const uint64_t less = scaled(c.share[i], one, load[f]);
          moved += held_before[f] ? 0 : (c.share[i] - less) * c.positions.size();
          c.share[i] = less;
        }
        (held[f] ? fixed : open) += c.share[i];
      }
      if (open == 0 || fixed >= one) continue;
      for (size_t i = 0; i < c.disks.size(); ++i)
        if (!held[candidates_[c.disks[i]].fault_set])
          c.share[i] = scaled(c.share[i], one - fixed, open);
    }
  }
  unusable_percent_ = moved * 100 / (one * static_cast<uint64_t>(copies_));
}

// By weight, but for those that keep what they have. A new disk that by weight would not get a
// whole place gets next to nothing where shares are kept: there are more disks than places.
void Placer::set_shares(Class& c) {
  std::vector<int> held(index_.size());
  for (const auto& members : request_.current)
    for (const int position : c.positions)
      if (position < static_cast<int>(members.size()) && members[position] < held.size())
        ++held[members[position]];
  for (const int disk : c.disks) c.held.push_back(held[candidates_[disk].id]);
  const auto count = [&](int disk) { return static_cast<uint64_t>(held[candidates_[disk].id]); };
  const uint64_t places = uint64_t{request_.set_count} * c.positions.size();
  uint64_t open = one, weights = 0;
  c.share.assign(c.disks.size(), 0);
  for (size_t i = 0; i < c.disks.size(); ++i) {
    const Candidate& disk = candidates_[c.disks[i]];
    if (!disk.keeps) weights += disk.weight;
    if (disk.keeps) c.share[i] = scaled(one, count(c.disks[i]), places);
    open -= std::min(open, c.share[i]);
  }
  uint64_t all = 0, left = open;
  for (size_t i = 0; i < c.disks.size(); ++i) {
    const Candidate& disk = candidates_[c.disks[i]];
    if (disk.keeps) continue;
    c.share[i] = scaled(open, disk.weight, weights);
    if (!request_.keep_shares) continue;
    const bool is_new = count(c.disks[i]) == 0 || disk.id == request_.anew;
    if (!is_new) {
      all += count(c.disks[i]);
      continue;
    }
    if (scaled(places, c.share[i], one) == 0) c.share[i] = 1;
    left -= std::min(left, c.share[i]);
  }
  if (all == 0) return;
  for (size_t i = 0; i < c.disks.size(); ++i) {
    const Candidate& disk = candidates_[c.disks[i]];
    if (!disk.keeps && disk.id != request_.anew && count(c.disks[i]) > 0)
      c.share[i] = scaled(left, count(c.disks[i]), all);
  }
}

// `held` is by index in the disks of the class. It also seeds the lots, so that each change of the
// cluster favours other disks.
std::vector<Claimant> Placer::claimants(const Class& c, const std::vector<int>& held) const {
  uint64_t salt = request_.group;
  for (const int places : held) salt = mix64(salt ^ static_cast<uint64_t>(places));
  std::vector<Claimant> out;
  out.reserve(c.disks.size());
  for (size_t i = 0; i < c.disks.size(); ++i) {
    const Candidate& disk = candidates_[c.disks[i]];
    out.push_back({held[i], disk.fault_set, mix64(salt ^ disk.id)});
  }
  return out;
}

void Placer::set_quotas(Class& c) {
  c.left.assign(candidates_.size(), 0);
  c.has.assign(candidates_.size(), false);
  c.left_of_set.assign(static_cast<size_t>(fault_sets_), 0);
  const uint64_t places = uint64_t{request_.set_count} * c.positions.size();
  std::vector<int> quota;
  if (request_.wide) {
    // Shares that are kept are rounded again each time, so the large ones must not be favoured.
    const RoundUp rule = request_.keep_shares ? RoundUp::nearest : RoundUp::least_overfull;
    quota = apportion_evenly(c.share, places, claimants(c, c.held), rule,
                             fault_sets_ >= copies_ ? request_.set_count : places);
  } else {
    quota = apportion(c.share, places);
  }
  for (size_t i = 0; i < c.disks.size(); ++i) {
    c.left[c.disks[i]] = quota[i];
    c.left_of_set[candidates_[c.disks[i]].fault_set] += quota[i];
    c.has[c.disks[i]] = true;
    const Candidate& disk = candidates_[c.disks[i]];
    if (!request_.spreads || fault_sets_ >= copies_ || disk.keeps) continue;
    c.open_fault_sets.insert(disk.fault_set);
    c.open_nodes.insert(disk.node);
  }
}

void Placer::rank(Class& c) const {
  c.ranked_disks.resize(static_cast<size_t>(fault_sets_));
  c.rank_of_set.resize(static_cast<size_t>(fault_sets_));
  c.rank_of_disk.resize(candidates_.size());
  for (const int disk : c.disks)
    c.ranked_disks[candidates_[disk].fault_set].add(disk, c.left[disk]);
  for (int f = 0; f < fault_sets_; ++f) {
    c.ranked_disks[f].sort(c.rank_of_disk);
    if (c.ranked_disks[f].size() > 0) c.ranked_sets.add(f, c.left_of_set[f]);
  }
  c.ranked_sets.sort(c.rank_of_set);
}

void Placer::count(Class& c, int disk, int by) {
  const int fault_set = candidates_[disk].fault_set;
  c.left[disk] += by;
  c.left_of_set[fault_set] += by;
  if (c.ranked_disks.empty()) return;
  c.ranked_disks[fault_set].change(disk, by, c.rank_of_disk);
  c.ranked_sets.change(fault_set, by, c.rank_of_set);
}

void Placer::put(uint32_t set, int position, int disk) {
  sets_[set][position] = disk;
  count(class_of(position), disk, -1);
}

void Placer::take(uint32_t set, int position) {
  count(class_of(position), std::exchange(sets_[set][position], none), 1);
}

bool Placer::has_fault_set(uint32_t set, int position, int fault_set) const {
  for (int other = 0; other < copies_; ++other) {
    const int member = sets_[set][other];
    if (other != position && member != none && candidates_[member].fault_set == fault_set)
      return true;
  }
  return false;
}

int Placer::worst_conflict(uint32_t set, int position, int disk) const {
  int worst = 0;
  for (int other = 0; other < copies_; ++other)
    if (other != position && sets_[set][other] != none)
      worst = std::max(worst, conflict(candidates_[disk], candidates_[sets_[set][other]]));
  return worst;
}

std::vector<HeldPlace> Placer::current_places() const {
  std::vector<HeldPlace> places;
  const auto sets =
      static_cast<uint32_t>(std::min<size_t>(request_.current.size(), request_.set_count));
  places.reserve(size_t{sets} * request_.copies);
  for (uint32_t set = 0; set < sets; ++set) {
    const auto& now = request_.current[set];
    for (uint8_t position = 0; position < copies_ && position < now.size(); ++position)
      if (const int disk = index_of(now[position]); disk != none)
        places.push_back({hash(set, disk), set, static_cast<uint16_t>(disk), position});
  }
  return places;
}

// The places of disks over their quota that a disk below its quota can take.
void Placer::mark_useful(std::vector<HeldPlace>& places, const std::vector<int>& surplus) const {
  std::vector<int> below;  // one of each kind
  std::vector<bool> has_kind(static_cast<size_t>(kinds_));
  for (size_t i = 0; i < candidates_.size(); ++i) {
    if (surplus[i] >= 0 || has_kind[candidates_[i].kind]) continue;
    has_kind[candidates_[i].kind] = true;
    below.push_back(static_cast<int>(i));
  }
  for (HeldPlace& place : places) {
    if (surplus[place.disk] <= 0) continue;
    const auto& members = request_.current[place.set];
    const auto may_enter = [&](int disk) {
      return std::all_of(members.begin(), members.end(), [&](DiskId id) {
        const int member = index_of(id);
        return member == none || member == place.disk ||
               conflict(candidates_[disk], candidates_[member]) == 0;
      });
    };
    if (std::any_of(below.begin(), below.end(), may_enter)) place.turn = HeldPlace::useful;
  }
}

// Whether the other vacancies would be too few for the fault sets or nodes that the set lacks.
bool Placer::stands_in_way(uint32_t set, int position, int disk) const {
  const auto takes_needed_place = [&](const std::set<int>& open, int Candidate::*domain) {
    std::set<int> used;
    size_t vacancies = 0, unused = open.size();
    for (int other = 0; other < copies_; ++other) {
      const int member = sets_[set][other];
      if (member == none)
        ++vacancies;
      else if (used.insert(candidates_[member].*domain).second)
        unused -= open.count(candidates_[member].*domain);
    }
    return used.contains(candidates_[disk].*domain) && unused >= vacancies;
  };
  const Class& c = class_of(position);
  return !c.open_nodes.empty() && (takes_needed_place(c.open_fault_sets, &Candidate::fault_set) ||
                                   takes_needed_place(c.open_nodes, &Candidate::node));
}

void Placer::keep(const HeldPlace& place) {
  const auto fits = [&](int position) {
    const Class& c = class_of(position);
    return sets_[place.set][position] == none && c.has[place.disk] && c.left[place.disk] > 0;
  };
  if (worst_conflict(place.set, none, place.disk) > (fault_sets_ >= copies_ ? 0 : 2)) return;
  int position = fits(place.position) ? place.position : none;
  for (int other = 0; other < copies_ && position == none; ++other)
    if (fits(other)) position = other;
  if (position != none && !stands_in_way(place.set, position, place.disk))
    put(place.set, position, place.disk);
}

// Disks over their quota give up first the sets that a disk below its quota can enter in their
// place, so that few exchanges are needed; among them, in an order drawn from hashes, so that what
// a disk loses is spread over its partners.
void Placer::keep_current() {
  std::vector<HeldPlace> places = current_places();
  std::vector<int> surplus(candidates_.size());
  for (const HeldPlace& place : places) ++surplus[place.disk];
  for (const Class& c : classes_)
    for (const int disk : c.disks) surplus[disk] -= c.left[disk];
  mark_useful(places, surplus);
  for (uint32_t set = 0; set < request_.primaries.size(); ++set)
    if (const int disk = index_of(request_.primaries[set]); disk != none) put(set, 0, disk);
  if (request_.wide) {
    if (!is_given(0)) release_places(places, surplus, copies_);
    // Most places are kept in any order.
    size_t open = 0;
    for (const HeldPlace& place : places) {
      if (surplus[place.disk] <= 0 && place.turn != HeldPlace::released)
        keep(place);
      else
        places[open++] = place;
    }
    places.resize(open);
  }
  sort_places(places);
  for (const HeldPlace& place : places) keep(place);
}

// The candidate for a vacancy with no conflict above `level`: of the fault set with most left, then
// the disk with most left, then by hash.
int Placer::best(uint32_t set, int position, int level, bool within_quota) const {
  const Class& c = class_of(position);
  const uint64_t of_set = seed(set);
  int found = none, found_left = 0;
  uint64_t found_hash = 0;
  for (int at = 0; at < c.ranked_sets.size(); ++at) {
    if (found != none && c.ranked_sets.count(at) < c.ranked_sets.count(at - 1)) break;
    const Ranking& disks = c.ranked_disks[c.ranked_sets.item(at)];
    if (level == 0 && has_fault_set(set, position, c.ranked_sets.item(at))) continue;
    for (int rank = 0; rank < disks.size();) {
      const int left = disks.count(rank);
      if ((left <= 0 && within_quota) || (found != none && left < found_left)) break;
      uint64_t least = found != none && left == found_left ? found_hash : 0;
      for (const int end = disks.end_of_tie(rank); rank < end; ++rank) {
        const int disk = disks.item(rank);
        const uint64_t own = mix64(of_set ^ candidates_[disk].id);
        if (own < least) [[likely]]
          continue;
        if (left <= 0 && candidates_[disk].keeps) continue;
        if (worst_conflict(set, position, disk) > level) continue;
        found = disk, found_left = left, found_hash = least = own;
      }
    }
  }
  return found;
}

// Like `best` within quota and without conflict, but draws among equals instead of comparing them.
// It may miss a candidate where a node is in two fault sets.
int Placer::drawn(uint32_t set, int position) const {
  const Class& c = class_of(position);
  const uint64_t lot = mix64(seed(set) + static_cast<uint64_t>(position));
  const auto below = [](uint64_t bits, int bound) {
    return static_cast<int>((bits & UINT32_MAX) * static_cast<uint64_t>(bound) >> 32);
  };
  for (int start = 0; start < c.ranked_sets.size();) {
    const int end = c.ranked_sets.end_of_tie(start);
    int at = start + below(lot, end - start);
    for (int tries = start; tries < end; ++tries, at = at + 1 < end ? at + 1 : start) {
      const Ranking& disks = c.ranked_disks[c.ranked_sets.item(at)];
      if (disks.count(0) <= 0) continue;
      const int disk = disks.item(below(lot >> 32, disks.end_of_tie(0)));
      if (worst_conflict(set, position, disk) == 0) return disk;
    }
    start = end;
  }
  return none;
}

// The position in `other` whose member can fill the vacancy, and which `disk` can take; or none.
int Placer::place_to_exchange(uint32_t set, int position, int disk, uint32_t other) const {
  if (other == set) return none;
  for (const int place : class_of(position).positions) {
    const int member = is_given(place) ? none : sets_[other][place];
    if (member != none && worst_conflict(set, position, member) == 0 &&
        worst_conflict(other, place, disk) == 0)
      return place;
  }
  return none;
}

bool Placer::exchange(uint32_t set, int position, int disk, uint32_t other) {
  const int place = place_to_exchange(set, position, disk, other);
  if (place == none) return false;
  const int member = sets_[other][place];
  take(other, place);
  put(other, place, disk);
  put(set, position, member);
  changed_.push_back(other);
  return true;
}

// A search in vain is not repeated, but for the sets that have changed since.
bool Placer::exchange_anywhere(uint32_t set, int position, int disk) {
  Members kinds{none, none, none};
  for (int place = 0; place < copies_; ++place)
    if (const int member = place == position ? disk : sets_[set][place]; member != none)
      kinds[place] = candidates_[member].kind;
  const auto known = no_exchange_.find({position, kinds});
  const auto offers = [&](uint32_t other) {
    return place_to_exchange(set, position, disk, other) != none;
  };
  if (known == no_exchange_.end() ||
      std::any_of(changed_.begin() + static_cast<ptrdiff_t>(known->second), changed_.end(),
                  offers)) {
    const uint64_t start = mix64(set);
    for (uint32_t i = 0; i < request_.set_count; ++i)
      if (exchange(set, position, disk, static_cast<uint32_t>((start + i) % request_.set_count)))
        return true;
  }
  no_exchange_[{position, kinds}] = changed_.size();
  return false;
}

// A disk with places left cannot come here; it goes to another set, and a member of that one, whom
// nothing keeps out, comes here.
bool Placer::fill_by_exchange(uint32_t set, int position) {
  const Class& c = class_of(position);
  std::vector<bool> tried(static_cast<size_t>(kinds_));
  for (const int disk : c.disks) {
    if (c.left[disk] <= 0 || tried[candidates_[disk].kind]) continue;
    tried[candidates_[disk].kind] = true;
    // A member that has only just been given its place has no data there that would move.
    for (size_t at = changed_.size(), looked = 0; request_.wide && at-- > 0 && looked < 64;
         ++looked) {
      const uint32_t other = changed_[at];
      const int place = place_to_exchange(set, position, disk, other);
      if (place == none) continue;
      const DiskId member = candidates_[sets_[other][place]].id;
      if (other >= request_.current.size() ||
          std::count(request_.current[other].begin(), request_.current[other].end(), member) == 0)
        return exchange(set, position, disk, other);
    }
    if (exchange_anywhere(set, position, disk)) return true;
  }
  return false;
}

// Searches an augmenting path between positions and fault sets, so it finds a choice without a
// conflict if there is one. `fixed` has a bit for each position on the path.
bool Placer::fill_by_displacing(uint32_t set, int position, unsigned fixed) {
  const auto put_apart = [&](int place) {
    int disk = best(set, place, 0, true);
    if (disk == none) disk = best(set, place, 0, false);
    if (disk != none) put(set, place, disk);
    return disk != none;
  };
  fixed |= 1u << position;
  for (int other = 0; other < copies_; ++other) {
    const int member = sets_[set][other];
    if (member == none || is_given(other) || (fixed >> other & 1) != 0) continue;
    take(set, other);
    if (put_apart(position)) {
      if (put_apart(other) || fill_by_displacing(set, other, fixed)) return true;
      take(set, position);
    }
    put(set, other, member);
  }
  return false;
}

bool Placer::fill(uint32_t set, int position) {
  for (int level = 0; level < 3; ++level) {
    int disk = request_.wide && level == 0 ? drawn(set, position) : none;
    if (disk == none) disk = best(set, position, level, true);
    if (disk == none && level == 0 && fault_sets_ >= copies_ && fill_by_exchange(set, position))
      return true;
    if (disk == none) disk = best(set, position, level, false);
    if (disk == none && level == 0 && request_.displaces && classes_.size() > 1 &&
        fill_by_displacing(set, position, 0))
      return true;
    if (disk == none) continue;
    worst_level_ = std::max(worst_level_, level);
    put(set, position, disk);
    return true;
  }
  return false;
}

// Where a vacancy was filled over quota, moves what fits elsewhere.
void Placer::level_out() {
  for (uint32_t set = 0; set < request_.set_count; ++set) {
    for (int position = 0; position < copies_; ++position) {
      const int disk = sets_[set][position];
      Class& c = class_of(position);
      if (disk == none || c.left[disk] >= 0 || is_given(position)) continue;
      take(set, position);
      const int better = best(set, position, worst_conflict(set, position, disk), true);
      put(set, position, better == none ? disk : better);
    }
  }
}

// Moves the role along a chain of sets from a disk that has too many primaries to one that has too
// few.
bool Placer::shift_primary(int over) {
  const Class& c = class_of(0);
  if (roles_[over].reached) return false;
  std::vector<int> queue{over};
  roles_[over].reached = true;
  int found = none;
  for (size_t at = 0; at < queue.size() && found == none; ++at) {
    const int from = queue[at];
    for (const uint32_t set : roles_[from].sets) {
      for (const int position : c.positions) {
        const int to = sets_[set][position];
        if (to == none || roles_[to].reached || found != none) continue;
        roles_[to].reached = true, roles_[to].by_set = set, roles_[to].from = from;
        queue.push_back(to);
        if (roles_[to].left > 0) found = to;
      }
      if (found != none) break;
    }
  }
  if (found == none) return false;
  for (const int disk : queue) roles_[disk].reached = false;
  for (int to = found; to != over; to = roles_[to].from) {
    Role &taker = roles_[to], &giver = roles_[taker.from];
    const uint32_t set = taker.by_set;
    std::iter_swap(sets_[set].begin(), std::find(sets_[set].begin(), sets_[set].end(), to));
    giver.sets.erase(std::lower_bound(giver.sets.begin(), giver.sets.end(), set));
    taker.sets.insert(std::lower_bound(taker.sets.begin(), taker.sets.end(), set), set);
    --taker.left, ++giver.left;
  }
  return true;
}

// By index in the disks of the class, in proportion to the copies that they have; empty: none has.
std::vector<int> Placer::primary_quotas() const {
  const Class& c = class_of(0);
  std::vector<uint64_t> copies(candidates_.size()), held;
  for (const Members& members : sets_)
    for (const int position : c.positions)
      if (members[position] != none) ++copies[members[position]];
  held.reserve(c.disks.size());
  for (const int disk : c.disks) held.push_back(copies[disk]);
  if (std::accumulate(held.begin(), held.end(), uint64_t{0}) == 0) return {};
  if (!request_.wide) return apportion(held, request_.set_count);
  std::vector<int> led(candidates_.size()), led_in_class;
  for (const auto& members : request_.current)
    if (const int disk = members.empty() ? none : index_of(members[0]); disk != none) ++led[disk];
  led_in_class.reserve(c.disks.size());
  for (const int disk : c.disks) led_in_class.push_back(led[disk]);
  return apportion_evenly(held, request_.set_count, claimants(c, led_in_class), RoundUp::nearest,
                          request_.set_count);
}

void Placer::choose_primaries() {
  const Class& c = class_of(0);
  if (c.positions.size() < 2 || is_given(0)) return;
  const std::vector<int> quota = primary_quotas();
  if (quota.empty()) return;
  roles_.resize(candidates_.size());
  for (size_t i = 0; i < c.disks.size(); ++i) {
    roles_[c.disks[i]].left = quota[i];
    roles_[c.disks[i]].sets.reserve(static_cast<size_t>(quota[i]) + 1);
  }
  for (uint32_t set = 0; set < request_.set_count; ++set) {
    auto& members = sets_[set];
    const bool was = set < request_.current.size() && !request_.current[set].empty() &&
                     members[0] != none && request_.current[set][0] == candidates_[members[0]].id;
    int chosen = 0;
    if (!was || roles_[members[0]].left <= 0) {
      for (const int position : c.positions) {
        if (members[position] == none) continue;
        if (members[chosen] == none ||
            roles_[members[position]].left > roles_[members[chosen]].left)
          chosen = position;
      }
    }
    std::swap(members[0], members[chosen]);
    if (members[0] == none) continue;
    --roles_[members[0]].left;
    roles_[members[0]].sets.push_back(set);
  }
  for (const int disk : c.disks)
    while (roles_[disk].left < 0 && shift_primary(disk)) {
    }
}

std::string Placer::warning() const {
  if (unfilled_ > 0)
    return "too few disks: " + std::to_string(unfilled_) +
           " places of copies are empty; add disks to the placement groups";
  if (worst_level_ == 2 && request_.nodes_are_drives)
    return "too few drives: copies of one object share a drive; add a drive or a node";
  if (worst_level_ == 2)
    return "too few nodes: copies of one object share a node; add disks of other nodes";
  if (worst_level_ == 1)
    return "too few fault sets: copies of one object share a fault set; add disks of other fault "
           "sets";
  if (unusable_percent_ > 10)
    return "fault sets differ too much: " + std::to_string(unusable_percent_) +
           " % of the data cannot be where capacity is, because copies must be in different fault "
           "sets";
  return {};
}

bool Placer::follows_weights() {
  collect();
  limit_fault_sets();
  for (Class& c : classes_) {
    if (c.disks.empty()) continue;  // no set has a copy at its positions
    if (request_.wide) {
      const uint64_t places = uint64_t{request_.set_count} * c.positions.size();
      if (!is_rounded_share(c.share, places, c.held, repetitions(request_.current))) return false;
      continue;
    }
    set_quotas(c);
    for (const auto& members : request_.current)
      for (const int position : c.positions)
        if (position < static_cast<int>(members.size()))
          if (const int disk = index_of(members[position]); disk != none) --c.left[disk];
    if (std::any_of(c.left.begin(), c.left.end(), [](int left) { return left != 0; })) return false;
  }
  return true;
}

PlacementResult Placer::run() {
  SP_ASSERT(request_.set_count > 0);
  SP_ASSERT(request_.copies > 0 && request_.copies <= limits::copies_max);
  PlacementResult result;
  collect();
  sets_.assign(request_.set_count, {none, none, none});
  const bool empty =
      std::any_of(classes_.begin(), classes_.end(), [](const Class& c) { return c.disks.empty(); });
  if (!empty) {
    limit_fault_sets();
    for (Class& c : classes_) set_quotas(c);
    keep_current();
    for (Class& c : classes_) rank(c);
    for (uint32_t set = 0; set < request_.set_count; ++set) {
      for (int position = 0; position < copies_; ++position) {
        if (sets_[set][position] != none) continue;
        if (!fill(set, position)) ++unfilled_;
        changed_.push_back(set);
      }
    }
    level_out();
    choose_primaries();
  } else {
    unfilled_ = request_.set_count * request_.copies;
  }
  result.sets.reserve(sets_.size());
  for (const auto& members : sets_) {
    auto& out = result.sets.emplace_back();
    out.reserve(request_.copies);
    for (const int disk : members)
      if (disk != none) out.push_back(candidates_[disk].id);
  }
  result.warning = warning();
  return result;
}

}  // namespace

PlacementResult place(const PlacementRequest& request) { return Placer(request).run(); }
bool follows_weights(const PlacementRequest& request) { return Placer(request).follows_weights(); }

}  // namespace sp::map
