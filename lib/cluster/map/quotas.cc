#include "cluster/map/quotas.h"

#include <numeric>
#include <tuple>
#include <utility>

namespace sp::map {
namespace {

constexpr uint64_t whole_place = 1 << 16;

// In parts of whole_place. All shares are 0 if only empty disks with a paused drain are left.
std::vector<uint64_t> exact_places(const std::vector<uint64_t>& share, uint64_t places) {
  const uint64_t total = std::accumulate(share.begin(), share.end(), uint64_t{0});
  std::vector<uint64_t> exact;
  exact.reserve(share.size());
  for (const uint64_t part : share)
    exact.push_back(total == 0 ? places * whole_place / share.size()
                               : scaled(places * whole_place, part, total));
  return exact;
}

}  // namespace

std::vector<int> apportion(const std::vector<uint64_t>& share, uint64_t places) {
  std::vector<int> whole;
  std::vector<std::pair<uint64_t, size_t>> rest;
  uint64_t given = 0;
  for (const uint64_t exact : exact_places(share, places)) {
    rest.emplace_back(exact % whole_place, whole.size());
    whole.push_back(static_cast<int>(exact / whole_place));
    given += exact / whole_place;
  }
  std::stable_sort(rest.begin(), rest.end(),
                   [](const auto& a, const auto& b) { return a.first > b.first; });
  for (size_t i = 0; given < places; ++given, ++i) ++whole[rest[i % rest.size()].second];
  return whole;
}

std::vector<int> apportion_evenly(const std::vector<uint64_t>& share, uint64_t places,
                                  const std::vector<Claimant>& claimants, RoundUp rule,
                                  uint64_t fault_set_max) {
  const std::vector<uint64_t> exact = exact_places(share, places);
  std::vector<int> whole(share.size());
  std::vector<uint64_t> of_fault_set;
  std::vector<std::tuple<uint64_t, bool, uint64_t, size_t>> order;
  uint64_t given = 0;
  for (size_t i = 0; i < share.size(); ++i) {
    const auto fault_set = static_cast<size_t>(claimants[i].fault_set);
    of_fault_set.resize(std::max(of_fault_set.size(), fault_set + 1));
    whole[i] = static_cast<int>(exact[i] / whole_place);
    of_fault_set[fault_set] += exact[i] / whole_place;
    given += exact[i] / whole_place;
    const uint64_t excess = whole_place - exact[i] % whole_place;
    if (excess == whole_place) continue;
    const uint64_t cost =
        rule == RoundUp::least_overfull ? (excess << 32) / exact[i] : excess * 8 / whole_place;
    order.emplace_back(cost, claimants[i].held <= whole[i], claimants[i].lot, i);
  }
  std::sort(order.begin(), order.end());
  std::vector<size_t> passed_over;
  for (size_t rank = 0; rank < order.size() && given < places; ++rank) {
    const size_t i = std::get<3>(order[rank]);
    uint64_t& sum = of_fault_set[claimants[i].fault_set];
    if (sum < fault_set_max)
      ++sum, ++whole[i], ++given;
    else
      passed_over.push_back(i);
  }
  for (const size_t i : passed_over)
    if (given < places) ++whole[i], ++given;
  return whole;
}

bool is_rounded_share(const std::vector<uint64_t>& share, uint64_t places,
                      const std::vector<int>& counts, uint32_t unit) {
  const std::vector<uint64_t> exact = exact_places(share, places);
  const bool lacks = std::accumulate(counts.begin(), counts.end(), uint64_t{0}) < places;
  for (size_t i = 0; i < share.size(); ++i) {
    const uint64_t count = static_cast<uint64_t>(counts[i]) * whole_place;
    if (count >= exact[i] + unit * whole_place) return false;
    if (!lacks && exact[i] >= count + unit * whole_place) return false;
  }
  return true;
}

void Ranking::sort(std::vector<int>& rank_of) {
  std::vector<std::pair<int, int>> order;
  order.reserve(items_.size());
  for (int rank = 0; rank < size(); ++rank) order.emplace_back(-counts_[rank], items_[rank]);
  std::sort(order.begin(), order.end());
  for (int rank = 0; rank < size(); ++rank) {
    counts_[rank] = -order[rank].first;
    items_[rank] = order[rank].second;
    rank_of[items_[rank]] = rank;
  }
}

}  // namespace sp::map
