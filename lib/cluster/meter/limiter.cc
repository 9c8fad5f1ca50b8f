#include "cluster/meter/limiter.h"

#include <algorithm>

namespace sp::meter {

namespace {

io::Duration bounded_ns(double ns) {
  return io::Duration(static_cast<int64_t>(std::min(ns, 1e17)));
}

// The moment runs ahead by this much while a burst lasts.
io::Duration credit_of(const map::Rates& rates, size_t gauge) {
  const uint64_t rate = rates[gauge], burst = rates[map::burst_of(gauge)];
  if (rate == 0 || burst <= rate) return {};
  return bounded_ns(1e9 * static_cast<double>(rates[map::limit::burst_s]) *
                    static_cast<double>(burst - rate) / static_cast<double>(rate));
}

void move_on(io::Instant& paid, io::Duration cost, io::Instant since) {
  constexpr io::Duration ahead_max(int64_t{1} << 59);
  paid = std::min(std::max(paid, since) + cost, since + ahead_max);
}

}  // namespace

map::Gauges amounts_of(bool is_read, uint64_t bytes) {
  map::Gauges amounts{{1, bytes}};
  amounts[is_read ? map::limit::read_iops : map::limit::write_iops] = 1;
  amounts[is_read ? map::limit::read_bytes : map::limit::write_bytes] = bytes;
  return amounts;
}

io::Duration cost_of(uint64_t amount, uint64_t per_second) {
  return bounded_ns(static_cast<double>(amount) * 1e9 / static_cast<double>(per_second));
}

void Limiter::set(const map::Rates& rates, io::Instant now) {
  if (rates == rates_) return;
  rates_ = rates;
  for (size_t i = 0; i < gauges_.size(); ++i) {
    Gauge& gauge = gauges_[i];
    const auto ns = [](io::Duration length) { return static_cast<double>(length.count()); };
    const double used = gauge.credit > io::Duration() && gauge.paid > now
                            ? std::min(ns(gauge.paid - now) / ns(gauge.credit), 1.0)
                            : 0;
    const io::Duration credit = credit_of(rates, i);
    gauge = {now + bounded_ns(used * ns(credit)), now, credit};
  }
}

io::Instant Limiter::free_at(size_t gauge) const {
  if (rates_[gauge] == 0) return always;
  const Gauge& one = gauges_[gauge];
  return std::max(one.paid - one.credit, one.burst_paid) - tolerance;
}

void Limiter::pay(size_t gauge, uint64_t amount, io::Instant since) {
  if (rates_[gauge] == 0 || amount == 0) return;
  Gauge& one = gauges_[gauge];
  move_on(one.paid, cost_of(amount, rates_[gauge]), since);
  if (one.credit > io::Duration())
    move_on(one.burst_paid, cost_of(amount, rates_[map::burst_of(gauge)]), since);
}

void Limiter::pay(const map::Gauges& amounts, io::Instant since) {
  for (size_t gauge = 0; gauge < gauges_.size(); ++gauge) pay(gauge, amounts[gauge], since);
}

}  // namespace sp::meter
