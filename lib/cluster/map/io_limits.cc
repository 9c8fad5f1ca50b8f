#include "cluster/map/io_limits.h"

#include <algorithm>

namespace sp::map {

Limits Limits::of(const Rates& rates) {
  Limits all{.iops = rates[limit::iops], .bytes_per_second = rates[limit::bytes]};
  for (size_t i = FineLimits::first_limit; i < limit::count; ++i) all.fine[i] = rates[i];
  return all;
}

Rates Limits::for_size(uint64_t size_bytes) const {
  const double times = per_gib ? static_cast<double>(size_bytes) / (1u << 30) : 1;
  const auto total = [&](uint64_t each, double parts = 1) -> uint64_t {
    if (each == 0 || (!per_gib && parts == 1)) return each;
    const double wanted = static_cast<double>(each) * times / parts;
    return static_cast<uint64_t>(std::clamp<double>(wanted, 1, bytes_per_second_max));
  };
  Rates rates{{total(iops, iops_in_thousandths ? 1000 : 1), total(bytes_per_second)}};
  for (size_t i = FineLimits::first_limit; i < limit::burst_s; ++i) rates[i] = total(fine[i]);
  rates[limit::burst_s] = fine[limit::burst_s];
  return rates;
}

Limits Limits::or_else(const Limits& other) const {
  const bool unlimited = iops == 0 && bytes_per_second == 0 && !per_gib;
  const bool alike = per_gib == other.per_gib;
  Limits all = unlimited ? other : *this;
  if (!unlimited && alike && iops == 0) all.iops = other.iops;
  if (!unlimited && alike && bytes_per_second == 0) all.bytes_per_second = other.bytes_per_second;
  all.guaranteed_iops = guaranteed_iops != 0 ? guaranteed_iops : other.guaranteed_iops;
  return all;
}

void Limits::drop_idle_bursts() {
  const Rates rates = for_size(uint64_t{1} << 30);
  fine[limit::burst_iops] = fine[limit::burst_bytes] = fine[limit::burst_s] = 0;
  for (size_t gauge = 0; gauge < limit::gauge_count; ++gauge) {
    const size_t burst = burst_of(gauge);
    if (rates[gauge] == 0 || rates[gauge] >= rates[burst] || rates[limit::burst_s] == 0) continue;
    fine[burst] = rates[burst];
    fine[limit::burst_s] = rates[limit::burst_s];
  }
}

}  // namespace sp::map
