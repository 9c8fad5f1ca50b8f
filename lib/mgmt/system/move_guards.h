// A move to another member keeps the machine, the owner and the protection of its volumes. The
// source describes them in the step "check", and the destination compares. Pure.
#pragma once
#include "mgmt/system/move_steps.h"

namespace sp::mgmt {

// The step has its manifest. `counts_acting`: copies that are out of sync count as missing.
void add_guards(CheckStep& step, const map::Map& map, const map::Departure& departure,
                bool counts_acting);
// The templates of the manifest exist. Returns the warnings, or a refusal that names its ways out.
Result<std::vector<std::string>> check_guards(const map::Map& map, const CheckStep& step,
                                              const std::string& source);

// At the source, for requests/safeguard_log.h: the warnings or the refusal in the answer, if any.
std::string guards_text(const map::Map& map, const map::Departure& departure,
                        const CheckStep::Answer& answer);

}  // namespace sp::mgmt
