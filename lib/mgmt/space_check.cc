#include "mgmt/space_check.h"

#include <fmt/format.h>

#include <memory>

#include "platform/base/limits.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

struct Checking {
  ContextPtr context;
  SpaceCheck check;
  std::function<void()> then;
  Forecast::Reports reports;
  std::optional<Usage> usage;
};
using CheckingPtr = std::shared_ptr<Checking>;

void with_turn(Context& context, std::function<void()> work) {
  context.has_turn() ? work() : context.in_turn(std::move(work));
}

// True: the request goes on, or has failed. False: sizes do not tell, and it has to be counted.
bool conclude(const Checking& checking) {
  Context& context = *checking.context;
  const map::Map& map = context.map();
  const Usage* const usage = checking.usage ? &*checking.usage : nullptr;
  if (usage == nullptr && !Forecast::is_at_rest(map)) return false;
  Forecast forecast(map, checking.reports, usage);
  const Status fits = checking.check.judge(forecast, map);
  const bool empties_trash =
      forecast.highest_percent() >= limits::fill_percent_warning && !map.trash.empty();
  if (usage == nullptr && (!fits.ok() || empties_trash)) return false;
  if (!fits.ok() && fits.error().code() != Code::refused) {
    context.fail(fits.error());
  } else if (!fits.ok()) {
    context.fail(names::refused,
                 fmt::format("{}: {}{}", checking.check.refusal, fits.error().message(),
                             checking.check.may_be_forced
                                 ? "; add disks, delete volumes or snapshots, or use force"
                                 : ""));
  } else {
    if (empties_trash)
      context.note(
          fmt::format("a disk will be {} % full; from {} % on, the trash is emptied to "
                      "make room",
                      forecast.highest_percent(), limits::fill_percent_warning));
    checking.then();
  }
  return true;
}

void with_reports(const CheckingPtr& checking, void (*next)(const CheckingPtr&)) {
  checking->context->reports([checking, next](Context::Reports reports) {
    if (!reports.ok()) return checking->context->fail_command(reports.error());
    checking->reports = std::move(reports).value();
    with_turn(*checking->context, [checking, next] { next(checking); });
  });
}

void count_and_conclude(const CheckingPtr& checking) {
  checking->context->count_usage([checking](const Usage& usage) {
    if (checking->check.needs_all && !usage.missing.empty())
      return checking->context->fail(names::try_again,
                                     "it is not known whether there is room: " + usage.missing);
    checking->usage = usage;
    with_reports(checking, [](const CheckingPtr& counted) { conclude(*counted); });
  });
}

}  // namespace

void check_space(const ContextPtr& context, SpaceCheck check, std::function<void()> then) {
  const bool is_spared = check.spares_drivers && !context->careful();
  if (check.force || is_spared || context->map().volumes.empty() ||
      SP_PLANTED_BUG(space_is_not_checked))
    return with_turn(*context, std::move(then));
  const auto checking =
      std::make_shared<Checking>(Checking{context, std::move(check), std::move(then), {}, {}});
  if (!checking->check.sizes_may_do) return count_and_conclude(checking);
  with_reports(checking, [](const CheckingPtr& by_sizes) {
    if (!conclude(*by_sizes)) count_and_conclude(by_sizes);
  });
}

SpaceCheck check_of_move(VolumeId volume, VolumeId parent, const std::string& template_name,
                         bool force) {
  const auto judge = [=](Forecast& forecast, const map::Map& map) -> Status {
    const auto row = map.templates.find(template_name);
    if (row == map.templates.end()) return {};
    return forecast.check_move(volume, parent, row->second.group);
  };
  return {
      .refusal = fmt::format("template '{}' has no room for a copy of the volume", template_name),
      .judge = judge,
      .force = force,
      .sizes_may_do = true,
      .spares_drivers = true};
}

}  // namespace sp::api
