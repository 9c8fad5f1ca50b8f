#include <algorithm>

#include "api/calls/volume_members.h"

namespace sp::api {

namespace {

void whole_limit_fields(Schema& v, LimitsWish& wish, size_t first) {
  for (size_t which = first; which < map::limit::count; ++which) {
    const map::LimitKind& kind = map::limit_kinds[which];
    v(kind.member, wish[which], as::io_limit);
    const Fields::Limit given = wish[which].value_or(Fields::Limit());
    if (given.thousandths != 0 || given.whole > kind.max())
      v.check(false, std::string(kind.member) + ": a whole number of at most " +
                         std::to_string(kind.max()) + ", or \"-\" for none");
  }
}

}  // namespace

void LimitsWish::pace_fields(Schema& v) {
  v("iops", iops, as::io_limit);
  v("bw", bandwidth, as::io_limit);
  v("guaranteedIops", guaranteed_iops, as::io_limit | as::range(0, map::guaranteed_iops_max));
  v.check(on({}).iops <= UINT32_MAX,
          "iops: at most 4294967295, with a fraction 4294967; or \"-\" for unlimited");
  v.check(on({}).bytes_per_second <= map::bytes_per_second_max,
          "bw: at most 1 EiB a second, or \"-\" for unlimited");
  v("limitType", type, as::io_limit);
  v.check(!type || type == "total" || type == "perGiB", "limitType: \"total\" or \"perGiB\"");
}

void LimitsWish::fields(Schema& v) {
  pace_fields(v);
  whole_limit_fields(v, *this, map::FineLimits::first_limit);
}

void LimitsWish::tenant_fields(Schema& v) { whole_limit_fields(v, *this, 0); }

bool LimitsWish::has_rates() const {
  return iops || bandwidth || std::ranges::any_of(fine, [](auto one) { return one.has_value(); });
}

map::Limits LimitsWish::on(const map::Limits& before) const {
  const bool per_gib = type ? type == "perGiB" : before.per_gib;
  map::Limits after = per_gib == before.per_gib ? before : map::Limits{.per_gib = per_gib};
  after.guaranteed_iops = guaranteed_iops.value_or(before.guaranteed_iops);
  if (iops) {
    after.iops_in_thousandths = iops->thousandths != 0;
    after.iops = after.iops_in_thousandths ? iops->whole * 1000 + iops->thousandths : iops->whole;
  }
  if (bandwidth) after.bytes_per_second = bandwidth->whole + (bandwidth->thousandths != 0 ? 1 : 0);
  for (size_t i = 0; i < fine.size(); ++i)
    if (fine[i]) after.fine.values[i] = fine[i]->whole;
  after.drop_idle_bursts();
  return after;
}

map::Rates LimitsWish::on_rates(const map::Rates& before) const {
  return on(map::Limits::of(before)).for_size(0);
}

Status LimitsWish::check_bursts(const map::Limits& after) const {
  for (size_t i = 0; i < fine.size(); ++i) {
    if (!fine[i] || fine[i]->whole == after.fine.values[i]) continue;
    return Error(Code::invalid,
                 std::string(map::limit_kinds[map::FineLimits::first_limit + i].member) +
                     ": a burst needs a time, and a rate above a limit of the same unit, as in "
                     "--iops 1000 --burst-iops 3000 --burst-time 1m");
  }
  return {};
}

}  // namespace sp::api
