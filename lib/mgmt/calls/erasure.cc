// The call that turns erasure coding of a template on, pauses it, and undoes it.
#include "mgmt/calls/erasure.h"

#include <fmt/format.h>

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

// Settings that are not given stay as they are.
map::SetCoding coding_with(const map::Map& map, GroupId group, const ErasureSettings& wanted) {
  map::SetCoding command{group};
  if (const map::Coding* const coding = map::coding_of(map, group))
    command = {group, coding->ending == 0 ? coding->data : uint8_t{0}, coding->after_ms,
               coding->bytes_per_second};
  const std::string& scheme = wanted.scheme;
  if (!scheme.empty()) command.data = scheme == "none" ? 0 : static_cast<uint8_t>(scheme[0] - '0');
  command.after_ms = wanted.after_ms.value_or(command.after_ms);
  command.bytes_per_second = wanted.rate.value_or(command.bytes_per_second);
  return command;
}

Reply template_erasure(Context& context, SpTemplateErasure request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Template* row, template_named(context, request.name));
  if (!faults.has("scheme")) check_has_scheme(context.map(), *row, request.settings, faults);
  SP_CO_CHECK(faults.finish());
  SP_AWAIT_RETURN(set_erasure(context, row->group, request.settings, request.force));
}

}  // namespace

void check_has_scheme(const map::Map& map, const map::Template& row, const ErasureSettings& wanted,
                      Fields& faults) {
  if (wanted.scheme.empty() && map::coding_of(map, row.group) == nullptr)
    faults.fault(fmt::format("template '{}' is not coded: name a scheme", row.name));
}

Reply set_erasure(Context& context, GroupId group, ErasureSettings wanted, bool force) {
  if (!context.has_turn()) SP_AWAIT_DONE(context.take_turn());
  const map::SetCoding command = coding_with(context.map(), group, wanted);
  if (map::coding_of(context.map(), group) == nullptr && command.data == 0) co_return context.ok();
  if (command.data == 0 && coding_with(context.map(), group, {}).data != 0)
    SP_AWAIT_CHECK(check_space(context, check_of_undoing(group, force)));
  SP_AWAIT_RETURN(context.commit_and_confirm(command));
}

void compare_erasure(const map::Map& map, GroupId group, const ErasureSettings& wanted,
                     Differences& differences) {
  const auto put = [](Json& json, const map::SetCoding& coding) {
    json.begin_object().key("erasure").begin_object();
    json.put("scheme", coding.data == 0 ? "none" : map::scheme_text(coding.data));
    if (coding.data != 0)
      json.put_number("afterMs", coding.after_ms).put_number("rate", coding.bytes_per_second);
    json.end_object().end_object();
  };
  differences.add_rows(coding_with(map, group, {}), coding_with(map, group, wanted), put);
}

CallRows erasure_calls() { return {template_erasure}; }

}  // namespace sp::mgmt
