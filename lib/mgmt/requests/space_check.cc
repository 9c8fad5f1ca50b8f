#include "mgmt/requests/space_check.h"

#include <fmt/format.h>

#include "platform/base/limits.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

Task<> ensure_turn(Context& context) {
  if (context.has_turn()) return Nothing{};
  return context.take_turn();
}

// Without `usage` it judges by the sizes of volumes, and yields false if these do not tell.
Task<Result<bool>> judge_space(Context& context, SpaceCheck check, const Usage* usage) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  if (!reports.ok()) co_return context.explain(reports.error());
  SP_AWAIT_DONE(ensure_turn(context));
  const map::Map& map = context.map();
  if (usage == nullptr && !Forecast::is_at_rest(map)) co_return false;
  Forecast forecast(map, *reports, usage);
  const Status fits = check.judge(forecast, map);
  const bool empties_trash =
      forecast.highest_percent() >= limits::fill_percent_warning && !map.trash.empty();
  if (usage == nullptr) co_return fits.ok() && !empties_trash;
  if (!fits.ok()) {
    if (fits.error().code() != Code::refused) co_return fits.error();
    std::string advice =
        check.may_be_forced ? "; add disks, delete volumes or snapshots, or use force" : "";
    if (!map.trash.empty()) advice += ". The trash counts too: see 'sp-volume deleted'";
    co_return Error(Code::refused, fits.error().message() + advice).with(check.refusal);
  }
  if (empties_trash)
    context.note(
        fmt::format("a disk will be {} % full; from {} % on, the trash is emptied to free space",
                    forecast.highest_percent(), limits::fill_percent_warning));
  co_return true;
}

}  // namespace

Task<Status> check_space(Context& context, SpaceCheck check) {
  const bool is_spared = check.spares_drivers && !context.careful();
  if (check.force || is_spared || context.map().volumes.empty() ||
      SP_PLANTED_BUG(space_is_not_checked)) {
    SP_AWAIT_DONE(ensure_turn(context));
    co_return {};
  }
  if (check.sizes_may_do) {
    SP_AWAIT(const bool fits, judge_space(context, check, nullptr));
    if (fits) co_return {};
  }
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  if (check.needs_all && !usage.missing.empty())
    co_return Error(Code::transient,
                    "it is not known whether there is free space: " + usage.missing);
  SP_AWAIT_CHECK(judge_space(context, check, &usage));
  co_return {};
}

SpaceCheck check_of_move(VolumeId volume, VolumeId parent, const std::string& template_name,
                         bool force) {
  const auto judge = [=](Forecast& forecast, const map::Map& map) -> Status {
    const auto row = map.templates.find(template_name);
    if (row == map.templates.end()) return {};
    return forecast.check_move(volume, parent, row->second.group);
  };
  return {.refusal = fmt::format("template '{}' has no free space for a copy of the volume",
                                 template_name),
          .judge = judge,
          .force = force,
          .sizes_may_do = true,
          .spares_drivers = true};
}

}  // namespace sp::mgmt
