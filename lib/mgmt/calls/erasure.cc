// The call that turns erasure coding of a template on, pauses it, and undoes it.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/band_rules.h"
#include "mgmt/calls.h"
#include "mgmt/erasure.h"
#include "mgmt/space_check.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

constexpr uint64_t erasure_after_ms_max = uint64_t{3650} * 24 * 3600 * 1000;
constexpr uint64_t erasure_rate_min = 64u << 10, erasure_rate_max = uint64_t{1} << 40;

void undo_erasure(const ContextPtr& context, const map::SetCoding& command, bool force) {
  const auto judge = [group = command.group](Forecast& forecast, const map::Map&) -> Status {
    const auto figures = forecast.codings().find(group);
    if (figures == forecast.codings().end()) return {};
    if (figures->second.known) return forecast.check_undoing(group);
    return Error(Code::transient,
                 "it is not known whether three copies would fit: not all disk sets have said how "
                 "much of them is coded; see sp-status");
  };
  check_space(context, {"three copies of what is coded would not fit", judge, force},
              [context, command] { context->command_and_confirm(command); });
}

void template_erasure(const ContextPtr& context) {
  context->in_turn([context] {
    const map::Map& map = context->map();
    const auto row = map.templates.find(context->argument(0));
    if (row == map.templates.end())
      return context->fail(names::does_not_exist, fmt::format("template '{}' does not exist",
                                                              context->argument(0).substr(0, 200)));
    Fields fields(context->json());
    const std::string scheme = fields.choice("scheme", {"2+2", "4+2", "8+2", "none"});
    const auto after_ms = fields.number("afterMs", 0, INT64_MAX);
    if (after_ms && *after_ms > erasure_after_ms_max)
      fields.fault("the age at which data are coded (afterMs) is ten years at the most");
    const auto rate = fields.number("rate", 0, INT64_MAX);
    if (rate && *rate != 0 && (*rate < erasure_rate_min || *rate > erasure_rate_max))
      fields.fault(fmt::format("rate is in bytes a second: {} to {}, or 0 to pause",
                               format_size(erasure_rate_min), format_size(erasure_rate_max)));
    const bool force = read_force(fields);
    const map::Coding* const coding = map::coding_of(map, row->second.group);
    if (!fields.has("scheme") && coding == nullptr)
      fields.fault(fmt::format("template '{}' is not coded: name a scheme", row->first));
    if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
    if (coding == nullptr && scheme == "none") return context->reply_ok();

    map::SetCoding command{row->second.group};
    const bool codes = coding != nullptr && coding->ending == 0;
    if (coding != nullptr)
      command = {coding->group, codes ? coding->data : uint8_t{0}, coding->after_ms,
                 coding->bytes_per_second};
    if (!scheme.empty())
      command.data = scheme == "none" ? 0 : static_cast<uint8_t>(scheme[0] - '0');
    command.after_ms = after_ms.value_or(command.after_ms);
    command.bytes_per_second = rate.value_or(command.bytes_per_second);
    if (codes && command.data == 0) return undo_erasure(context, command, force);
    context->command_and_confirm(command);
  });
}

}  // namespace

CallRows erasure_calls() {
  static constexpr Call rows[] = {
      {"POST", "SpTemplateErasure/{template}", template_erasure,
       "Set the erasure coding of a template; see sp-erasure(7).", needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
