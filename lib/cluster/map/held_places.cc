#include "cluster/map/held_places.h"

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <tuple>

#include "platform/base/limits.h"

namespace sp::map {

// Orders are hashes, so their first bits do most of the work.
void sort_places(std::vector<HeldPlace>& places) {
  const int bits = static_cast<int>(std::bit_width(places.size() / 4 + 1));
  const auto bucket = [bits](const HeldPlace& place) {
    return size_t{place.turn} << bits | place.order >> (64 - bits);
  };
  std::vector<uint32_t> next((size_t{HeldPlace::released + 1} << bits) + 1);
  for (const HeldPlace& place : places) ++next[bucket(place) + 1];
  std::partial_sum(next.begin(), next.end(), next.begin());
  std::vector<HeldPlace> sorted(places.size());
  for (const HeldPlace& place : places) {
    const size_t own = bucket(place);
    sorted[next[own]++] = place;
  }
  uint32_t start = 0;
  for (const uint32_t end : next) {
    if (end > start + 1)
      std::sort(sorted.begin() + start, sorted.begin() + end, [](const auto& a, const auto& b) {
        return std::tie(a.order, a.set, a.position) < std::tie(b.order, b.set, b.position);
      });
    start = end;
  }
  places = std::move(sorted);
}

void release_places(std::vector<HeldPlace>& places, std::vector<int>& surplus, int copies) {
  if (places.empty()) return;
  constexpr int16_t nobody = -1;
  std::vector<std::array<int16_t, limits::copies_max>> members(size_t{places.back().set} + 1,
                                                               {nobody, nobody, nobody});
  std::vector<uint32_t> next(surplus.size() + 1);  // by disk, into `by_disk`
  for (const HeldPlace& place : places) {
    members[place.set][place.position] = static_cast<int16_t>(place.disk);
    if (surplus[place.disk] > 0) ++next[place.disk + 1];
  }
  std::partial_sum(next.begin(), next.end(), next.begin());
  std::vector<uint32_t> by_disk(next.back());
  for (uint32_t index = 0; index < places.size(); ++index)
    if (surplus[places[index].disk] > 0) by_disk[next[places[index].disk]++] = index;

  std::vector<std::pair<size_t, int>> met(surplus.size());  // by which disk, and how often
  std::vector<std::tuple<int, uint64_t, uint32_t>> order;
  for (size_t disk = 0, at = 0; disk < surplus.size(); ++disk) {
    for (order.clear(); at < next[disk]; ++at) {
      const HeldPlace& place = places[by_disk[at]];
      int repeated = 0, present = 0;
      for (const int16_t partner : members[place.set]) {
        if (partner == nobody) continue;
        ++present;
        if (met[partner].first != disk) met[partner] = {disk, 0};
        if (partner != place.disk) repeated += met[partner].second++;
      }
      if (place.turn == HeldPlace::useful && present == copies)
        order.emplace_back(-repeated, place.order, by_disk[at]);
    }
    const auto end = order.begin() + std::clamp<ptrdiff_t>(surplus[disk], 0, std::ssize(order));
    std::partial_sort(order.begin(), end, order.end());
    for (auto chosen = order.begin(); chosen != end; ++chosen) {
      HeldPlace& place = places[std::get<2>(*chosen)];
      place.turn = HeldPlace::released;
      members[place.set][place.position] = nobody;
      --surplus[disk];
    }
  }
}

uint32_t repetitions(const std::vector<std::vector<DiskId>>& sets) {
  const auto alike = [](const auto& a, const auto& b) {
    return std::is_permutation(a.begin(), a.end(), b.begin(), b.end());
  };
  uint32_t times = 1;
  for (auto period = std::ssize(sets); period > 0 && period % 2 == 0; period /= 2, times *= 2)
    if (!std::equal(sets.begin(), sets.begin() + period / 2, sets.begin() + period / 2, alike))
      break;
  return times;
}

}  // namespace sp::map
