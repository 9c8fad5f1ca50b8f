// TenantAccount: the I/O of one tenant on all hosts, as one server counts it (map::accountant_of).
//
// The *users*, which are the attachments of the tenant's volumes, report what they have begun. The
// account says when the tenant's limits will have paid for that (access/client/tenant_debt.h).
// Nothing is reserved for a user, so one that fails or falls idle takes nothing from the others.
// Nothing is stored: a new account begins without debt, and with full bursts. Plain values.
#pragma once
#include <map>
#include <utility>

#include "cluster/meter/limiter.h"

namespace sp::meter {

struct Terms {
  map::Gauges wait_ns;  // until each gauge has paid
  uint32_t users = 1;   // that are in debt, or 1
};

class TenantAccount {
 public:
  using User = std::pair<VolumeId, ClientId>;
  Terms charge(User user, const map::Rates& rates, const map::Gauges& amounts, io::Instant now);

 private:
  Limiter limiter_;
  std::map<User, io::Instant> paid_at_;
};

}  // namespace sp::meter
