// Throttle: when an operation of one attachment may begin, under the limits of its volume and of
// its tenant.
//
// Operations wait in *lanes*, each in its own order. A large operation leaves a gauge of bytes in
// debt for long. A small read may pass such a gauge, with up to half of its rate. It still pays
// there, so the limit holds and the others wait longer. Urgent operations (urgency.h) pass all
// gauges in the same way. Plain values.
#pragma once
#include "access/client/tenant_debt.h"

namespace sp::client {

class Throttle {
 public:
  enum Lane : uint8_t { urgent, small_reads, large_reads, changes };
  static constexpr size_t lane_count = 4;
  static constexpr uint64_t small_bytes_max = 32 << 10;

  struct Operation {
    Lane lane = changes;
    map::Gauges amounts;
    io::Instant since;  // when it was asked for
  };
  struct Wait {
    io::Instant until = meter::Limiter::always;
    uint8_t gauge = 0;  // that holds the operation back longest
    bool is_of_tenant = false;
  };

  bool is_on() const { return is_on_; }
  const map::Rates& rates() const { return own_.rates(); }
  const map::Rates& tenant_rates() const { return debt_.rates(); }
  // False: they are the same as before.
  bool set(const map::Rates& rates, const map::Rates& tenant_rates, io::Instant now);
  // After the urgent one, the lane that was served longest ago comes first.
  const std::array<Lane, lane_count>& turns() const { return turns_; }
  Wait wait_of(const Operation& operation) const;
  // The caller sends the report to the tenant's account, and passes the outcome to settle().
  std::optional<TenantDebt::Report> begin(const Operation& operation, bool others_wait,
                                          io::Instant now);
  void settle(uint64_t id, const std::optional<meter::Terms>& terms, io::Instant now) {
    debt_.settle(id, terms, now);
  }

 private:
  struct Bypass {  // the same rates without bursts
    meter::Limiter own, tenant;
  };

  bool is_on_ = false;
  std::array<Lane, lane_count> turns_{urgent, small_reads, large_reads, changes};
  meter::Limiter own_;
  TenantDebt debt_;
  Bypass of_urgent_, of_small_reads_;
};

}  // namespace sp::client
