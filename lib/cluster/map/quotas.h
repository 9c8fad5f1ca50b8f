// Quotas of placement (map/placement.h): how shares are rounded to whole places, and who has most
// places left. Pure values. Integers only, so every machine agrees.
#pragma once
#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

namespace sp::map {

// value * numerator / denominator, rounded down, without overflow in between.
inline uint64_t scaled(uint64_t value, uint64_t numerator, uint64_t denominator) {
  __extension__ using Wide = unsigned __int128;
  return static_cast<uint64_t>(Wide{value} * numerator / denominator);
}

// Whole places by largest remainder. Of equal shares the first ones are rounded up.
std::vector<int> apportion(const std::vector<uint64_t>& share, uint64_t places);

// What apportion_evenly knows of the owner of a share.
struct Claimant {
  int held = 0;  // places that it has now
  int fault_set = 0;
  uint64_t lot = 0;  // decides between equals
};
enum class RoundUp : uint8_t {
  nearest,         // those that lack least of a whole place, in eighths of a place
  least_overfull,  // those that the additional place takes least above their share, in percent
};

// Whole places, each share rounded up or down. Of equal shares those are rounded up that hold the
// place already. Rounding takes no fault set above `fault_set_max` places while another can take
// them.
std::vector<int> apportion_evenly(const std::vector<uint64_t>& share, uint64_t places,
                                  const std::vector<Claimant>& claimants, RoundUp rule,
                                  uint64_t fault_set_max);

// Whether each count is less than `unit` away from its share of the places. If the counts do not
// add up to the places, a count may also be lower by any amount.
bool is_rounded_share(const std::vector<uint64_t>& share, uint64_t places,
                      const std::vector<int>& counts, uint32_t unit);

// Items in descending order of a count that changes by one at a time. The order among equal counts
// follows from the calls alone. The caller keeps `rank_of`, by item, so that several rankings can
// share it.
class Ranking {
 public:
  void add(int item, int count) { items_.push_back(item), counts_.push_back(count); }
  // Once, after the last `add`.
  void sort(std::vector<int>& rank_of);
  // `by` is 1 or -1.
  void change(int item, int by, std::vector<int>& rank_of) {
    const int from = rank_of[item];
    const int to = by < 0 ? end_of_tie(from) - 1 : start_of_tie(from);
    std::swap(items_[from], items_[to]);
    rank_of[items_[from]] = from;
    rank_of[item] = to;
    counts_[to] += by;
  }

  int size() const { return static_cast<int>(items_.size()); }
  int item(int rank) const { return items_[rank]; }
  int count(int rank) const { return counts_[rank]; }
  // The first rank with a lower count, or size().
  int end_of_tie(int rank) const {
    const int tied = counts_[rank];
    // No branch depends on the counts: the processor could not predict it.
    for (int span = size() - rank; span > 1; span -= span / 2)
      rank += counts_[rank + span / 2] == tied ? span / 2 : 0;
    return rank + 1;
  }

 private:
  int start_of_tie(int rank) const {
    const auto first = counts_.begin();
    return static_cast<int>(std::lower_bound(first, first + rank, counts_[rank], std::greater<>()) -
                            first);
  }

  std::vector<int> items_, counts_;  // by rank
};

}  // namespace sp::map
