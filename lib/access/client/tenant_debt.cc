#include "access/client/tenant_debt.h"

#include <algorithm>
#include <utility>

namespace sp::client {

namespace {

// The windows of all users hold so much of a limit. Few users get no more than a quarter each.
constexpr double all_windows_s = 0.16;
constexpr uint32_t windows_least = 4;
constexpr double charges_per_window = 4;  // so that a busy user never waits for an answer

}  // namespace

void TenantDebt::set(const map::Rates& rates) {
  if (rates == rates_) return;
  rates_ = rates;
  users_ = users_at_first;
  unreported_ = unreported_owed_ = {};
  charges_.clear();
}

double TenantDebt::window(size_t gauge) const {
  const uint64_t fastest = std::max(rates_[gauge], rates_[map::burst_of(gauge)]);
  return static_cast<double>(fastest) * all_windows_s / std::max(users_, windows_least);
}

io::Instant TenantDebt::free_at(size_t gauge) const {
  if (rates_[gauge] == 0) return meter::Limiter::always;
  const double most = window(gauge);
  uint64_t owed = unreported_owed_[gauge];
  for (auto at = charges_.rbegin(); at != charges_.rend(); ++at) {
    owed += at->owed[gauge];
    if (at->owed[gauge] != 0 && static_cast<double>(owed) >= most) return at->due[gauge];
  }
  return meter::Limiter::always;
}

auto TenantDebt::add(const map::Gauges& amounts, const map::Gauges& owed, io::Instant now)
    -> std::optional<Report> {
  bool is_due = false;
  for (size_t gauge = 0; gauge < map::limit::gauge_count; ++gauge) {
    if (rates_[gauge] == 0) continue;
    unreported_[gauge] += amounts[gauge];
    unreported_owed_[gauge] += owed[gauge];
    is_due |= static_cast<double>(unreported_[gauge]) * charges_per_window >= window(gauge);
  }
  return is_due ? std::optional(charge(now)) : std::nullopt;
}

auto TenantDebt::charge(io::Instant now) -> Report {
  // A late answer may still prolong a charge, so that one stays while there is room.
  const bool is_full = charges_.size() == charges_max;
  std::erase_if(charges_, [now, is_full](const Charge& old) {
    return (old.is_settled || is_full) && std::ranges::max(old.due) <= now;
  });
  Charge next{.id = ++id_last_, .owed = std::exchange(unreported_owed_, {})};
  for (size_t gauge = 0; gauge < map::limit::gauge_count; ++gauge) {
    next.due[gauge] = now;
    if (rates_[gauge] == 0) continue;
    for (const Charge& old : charges_) next.due[gauge] = std::max(next.due[gauge], old.due[gauge]);
    next.due[gauge] = next.due[gauge] + meter::cost_of(unreported_[gauge] * users_, rates_[gauge]);
    if (charges_.size() == charges_max) next.owed[gauge] += charges_.back().owed[gauge];
  }
  if (charges_.size() == charges_max) charges_.pop_back();
  charges_.push_back(next);
  return {next.id, std::exchange(unreported_, {})};
}

void TenantDebt::settle(uint64_t id, const std::optional<meter::Terms>& terms, io::Instant now) {
  const auto found = std::ranges::find(charges_, id, &Charge::id);
  if (found == charges_.end()) return;
  found->is_settled = true;
  if (!terms) return;
  users_ = terms->users;
  for (size_t gauge = 0; gauge < map::limit::gauge_count; ++gauge)
    found->due[gauge] = now + io::Duration(terms->wait_ns[gauge]);
}

}  // namespace sp::client
