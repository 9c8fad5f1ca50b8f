#include "access/client/throttle.h"

#include <algorithm>

namespace sp::client {

namespace {

map::Rates without_burst(map::Rates rates) {
  rates[map::limit::burst_s] = 0;
  return rates;
}

bool may_pass(const Throttle::Operation& operation, size_t gauge) {
  return operation.lane == Throttle::small_reads && map::counts_bytes(gauge);
}

}  // namespace

bool Throttle::set(const map::Rates& rates, const map::Rates& tenant_rates, io::Instant now) {
  if (rates == own_.rates() && tenant_rates == debt_.rates()) return false;
  is_on_ = !rates.empty() || !tenant_rates.empty();
  own_.set(rates, now);
  debt_.set(tenant_rates);
  for (Bypass* const bypass : {&of_urgent_, &of_small_reads_}) {
    bypass->own.set(without_burst(rates), now);
    bypass->tenant.set(without_burst(tenant_rates), now);
  }
  return true;
}

Throttle::Wait Throttle::wait_of(const Operation& operation) const {
  Wait wait;
  for (uint8_t gauge = 0; gauge < map::limit::gauge_count; ++gauge) {
    if (operation.amounts[gauge] == 0) continue;
    const bool is_urgent = operation.lane == urgent;
    io::Instant own = is_urgent ? of_urgent_.own.free_at(gauge) : own_.free_at(gauge);
    io::Instant tenant = is_urgent ? of_urgent_.tenant.free_at(gauge) : debt_.free_at(gauge);
    if (may_pass(operation, gauge)) {
      own = std::min(own, of_small_reads_.own.free_at(gauge));
      tenant = std::min(tenant, of_small_reads_.tenant.free_at(gauge));
    }
    if (own > wait.until) wait = {own, gauge, false};
    if (tenant > wait.until) wait = {tenant, gauge, true};
  }
  return wait;
}

// Paying twice at a bypass leaves half of the limit to the others.
std::optional<TenantDebt::Report> Throttle::begin(const Operation& operation, bool others_wait,
                                                  io::Instant now) {
  const auto turn = std::ranges::find(turns_, operation.lane);
  if (operation.lane != urgent) std::rotate(turn, turn + 1, turns_.end());
  map::Gauges owed = operation.amounts;
  for (size_t gauge = 0; gauge < map::limit::gauge_count; ++gauge) {
    const uint64_t amount = operation.amounts[gauge], tenant_amount = 2 * amount * debt_.users();
    if (operation.lane == urgent) {
      of_urgent_.own.pay(gauge, others_wait ? 2 * amount : amount, operation.since);
      of_urgent_.tenant.pay(gauge, tenant_amount, operation.since);
      owed[gauge] = 0;
    } else if (may_pass(operation, gauge)) {
      if (own_.free_at(gauge) > now) of_small_reads_.own.pay(gauge, 2 * amount, operation.since);
      if (debt_.free_at(gauge) <= now) continue;
      of_small_reads_.tenant.pay(gauge, tenant_amount, operation.since);
      // In the window, a stream of small reads could hold the other lanes back for ever.
      owed[gauge] = 0;
    }
  }
  own_.pay(operation.amounts, operation.since);
  return debt_.add(operation.amounts, owed, now);
}

}  // namespace sp::client
