#include "cluster/meter/tenant_account.h"

#include <algorithm>

namespace sp::meter {

Terms TenantAccount::charge(User user, const map::Rates& rates, const map::Gauges& amounts,
                            io::Instant now) {
  // A report is about the past, and the tenant does not pay for a host or a network that is late.
  constexpr io::Duration lateness = std::chrono::milliseconds(50);
  limiter_.set(rates, now);
  limiter_.pay(amounts, now - lateness);
  Terms terms;
  io::Instant& paid_at = paid_at_.try_emplace(user, now).first->second;
  for (size_t gauge = 0; gauge < map::limit::gauge_count; ++gauge) {
    const io::Instant due = amounts[gauge] == 0 ? now : std::max(limiter_.free_at(gauge), now);
    terms.wait_ns[gauge] = static_cast<uint64_t>((due - now).count());
    paid_at = std::max(paid_at, due);
  }
  std::erase_if(paid_at_, [now](const auto& entry) { return entry.second <= now; });
  terms.users = std::max<uint32_t>(1, static_cast<uint32_t>(paid_at_.size()));
  return terms;
}

}  // namespace sp::meter
