#include "mgmt/calls/volume_limits.h"

#include <fmt/format.h>

#include "backup/volumecare/point.h"
#include "cluster/map/limit_rules.h"
#include "mgmt/planning/scope.h"
#include "mgmt/requests/permits.h"

namespace sp::mgmt {

namespace {

// Clouds send their classes whether or not they mean anything here, so this is no refusal.
const map::Template* requested_class(Context& context, const Schema::Tags& tags) {
  const map::Template* const row = map::class_of(context.map(), tags);
  if (const auto tag = tags.find(map::class_tag);
      row == nullptr && tag != tags.end() && !tag->second.empty())
    context.note(
        fmt::format("the tag qc={} names no template, so it counts as no tag", tag->second));
  return row;
}

Error may_not_choose_class() {
  return error_named(names::forbidden,
                     "the tag qc chooses I/O limits, and the tenant may not set limits: leave the "
                     "tag out, or see 'sp-tenant update --set-limits'");
}

// A burst would let a flooding guest go on, so temporary limits have one only on request.
Result<map::TemporaryLimits> temporary_limits(Context& context, const VolumeUpdate& request,
                                              map::Rates usual) {
  if (request.limits_for_s == 0) return map::TemporaryLimits{};
  usual[map::limit::burst_iops] = usual[map::limit::burst_bytes] = 0;
  const map::Rates rates = request.limits.on_rates(usual);
  SP_CHECK(request.limits.check_bursts(map::Limits::of(rates)));
  const uint32_t length_s = *request.limits_for_s;
  return map::TemporaryLimits{rates, context.time_ms() + int64_t{length_s} * 1000, length_s};
}

}  // namespace

Status settle_new_limits(Context& context, const LimitsWish& wish, const std::string& home,
                         const Schema::Tags& tags, map::Limits& limits) {
  // A restored volume takes the place of the original, with its limits.
  const map::Template* const row =
      tags.contains(care::tag::id) ? nullptr : requested_class(context, tags);
  if (row != nullptr) {
    const map::Limits of_class = wish.on(row->limits);
    if (row->name != home && of_class != limits && !may_set_limits(context.map(), context.caller()))
      return may_not_choose_class();
    limits = of_class;
  }
  return wish.check_bursts(limits);
}

Status settle_limits(Context& context, const VolumeUpdate& request, const map::Volume& volume,
                     const std::string& home, map::UpdateVolume& update) {
  const map::Map& map = context.map();
  if (request.tags.contains(map::class_tag)) {
    const auto own = map.templates.find(home);
    const auto or_own = [&](const map::Template* row) {
      return row != nullptr || own == map.templates.end() ? row : &own->second;
    };
    const map::Template* const before = map::class_of(map, volume.tags);
    const map::Template* const asked = requested_class(context, request.tags);
    const map::Template* const after = or_own(asked);
    const bool may_set = may_set_limits(map, context.caller());
    // A volume that has moved names its own template to get the limits of that.
    if (after != nullptr &&
        (after != or_own(before) || (asked != before && asked != nullptr && may_set))) {
      if (!may_set) return may_not_choose_class();
      update.limits = after->limits;
      if (context.careful())
        context.note(fmt::format("the volume gets the limits of template '{}'", after->name));
    }
  }
  const map::Limits usual = update.limits.value_or(volume.limits);
  if (request.limits_for_s) {
    const uint64_t size_bytes = update.size_bytes.value_or(volume.size_bytes);
    const bool has_some = volume.temporary.length_s != 0;
    SP_TRY(update.temporary,
           temporary_limits(context, request,
                            has_some ? volume.temporary.rates : usual.for_size(size_bytes)));
    if (has_some && request.limits_for_s != 0)
      context.note("the earlier temporary limits now end together with these");
    return {};
  }
  if (!request.limits.empty()) update.limits = request.limits.on(usual);
  if (!update.limits) return {};
  if (volume.temporary.length_s != 0)
    context.note("temporary limits hold until they end; 'sp-volume update --for 0' ends them");
  return request.limits.check_bursts(*update.limits);
}

}  // namespace sp::mgmt
