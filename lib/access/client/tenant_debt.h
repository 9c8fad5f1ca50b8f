// TenantDebt: what one attachment has begun, and the limits of its tenant have not paid for yet.
//
// An operation asks nobody before it begins. The attachment reports its I/O afterwards, in
// *charges*, and the tenant's account (cluster/meter/tenant_account.h) answers when each one is
// paid. An attachment waits only while it owes a whole *window*. So the tenant exceeds a limit by
// at most the windows of its attachments, and busy attachments get equal shares.
//
// A charge without an answer counts as paid at the pace of an equal share. So no wait depends on
// the account. Plain values.
#pragma once
#include <optional>
#include <vector>

#include "cluster/meter/tenant_account.h"

namespace sp::client {

class TenantDebt {
 public:
  struct Report {
    uint64_t id = 0;
    map::Gauges amounts;
  };

  const map::Rates& rates() const { return rates_; }
  uint32_t users() const { return users_; }
  void set(const map::Rates& rates);  // other rates forgive the debt
  io::Instant free_at(size_t gauge) const;
  // `owed` is the part of `amounts` that counts for the window. The caller sends the report.
  std::optional<Report> add(const map::Gauges& amounts, const map::Gauges& owed, io::Instant now);
  void settle(uint64_t id, const std::optional<meter::Terms>& terms, io::Instant now);

 private:
  static constexpr uint32_t users_at_first = 16;  // so that many who start together owe little
  static constexpr size_t charges_max = 64;       // more are added to the newest one

  struct Charge {
    uint64_t id = 0;
    map::Gauges owed;
    std::array<io::Instant, map::limit::gauge_count> due{};
    bool is_settled = false;
  };
  double window(size_t gauge) const;
  Report charge(io::Instant now);

  map::Rates rates_;
  uint32_t users_ = users_at_first;
  map::Gauges unreported_, unreported_owed_;
  std::vector<Charge> charges_;  // the oldest first
  uint64_t id_last_ = 0;
};

}  // namespace sp::client
