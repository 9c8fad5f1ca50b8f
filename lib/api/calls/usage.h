// The call for the usage history of a tenant (sp-usage(8)).
#pragma once
#include "api/call.h"

namespace sp::api {

struct SpTenantUsage {
  static constexpr CallInfo call{"GET", "SpTenantUsage",
                                 "Return the space and I/O that a tenant used in a period.",
                                 needs(Role::viewer, Scope::tenants)};
  static constexpr size_t period_bytes_max = 80;
  std::string name{};  // empty: the tenant of the token
  std::string day{}, month{}, from{}, to{}, by{};
  void fields(Schema& v) {
    v("name", name, as::optional);
    v("day", day, as::optional);
    v("month", month, as::optional);
    v("from", from, as::optional);
    v("to", to, as::optional);
    v("by", by, as::optional | as::choice("tenant volume template"));
    v.check(day.empty() || month.empty(), "give either day or month");
    v.check(day.size() + month.size() + from.size() + to.size() <= period_bytes_max,
            "write a day as 2026-12-24, a month as 2026-12, and a time as 2026-12-24T14:30");
  }
};

}  // namespace sp::api
