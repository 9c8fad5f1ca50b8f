// The call that turns erasure coding of a template on, pauses it, and undoes it.
#include <fmt/format.h>

#include "api/calls/templates.h"
#include "cluster/map/band_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/requests/space_check.h"

namespace sp::mgmt {

namespace {

SpaceCheck check_of_undoing(GroupId group, bool force) {
  const auto judge = [group](Forecast& forecast, const map::Map&) -> Status {
    const auto figures = forecast.codings().find(group);
    if (figures == forecast.codings().end()) return {};
    if (figures->second.known) return forecast.check_undoing(group);
    return Error(Code::transient,
                 "it is not known whether three copies would fit: not all disk sets have said how "
                 "much of them is coded; see sp-status");
  };
  return {"three copies of what is coded would not fit", judge, force};
}

Reply template_erasure(Context& context, SpTemplateErasure request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Template* row, template_named(context, request.name));
  const std::string& scheme = request.scheme;
  const map::Coding* const coding = map::coding_of(context.map(), row->group);
  if (!faults.has("scheme") && coding == nullptr)
    faults.fault(fmt::format("template '{}' is not coded: name a scheme", row->name));
  SP_CO_CHECK(faults.finish());
  if (coding == nullptr && scheme == "none") co_return context.ok();

  map::SetCoding command{row->group};
  const bool codes = coding != nullptr && coding->ending == 0;
  if (coding != nullptr)
    command = {coding->group, codes ? coding->data : uint8_t{0}, coding->after_ms,
               coding->bytes_per_second};
  if (!scheme.empty()) command.data = scheme == "none" ? 0 : static_cast<uint8_t>(scheme[0] - '0');
  command.after_ms = request.after_ms.value_or(command.after_ms);
  command.bytes_per_second = request.rate.value_or(command.bytes_per_second);
  if (codes && command.data == 0)
    SP_AWAIT_CHECK(check_space(context, check_of_undoing(command.group, request.force)));
  SP_AWAIT_RETURN(context.commit_and_confirm(command));
}

}  // namespace

CallRows erasure_calls() { return {template_erasure}; }

}  // namespace sp::mgmt
