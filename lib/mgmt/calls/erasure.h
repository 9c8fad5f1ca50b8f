// The erasure coding of a template, for the calls that create and change templates.
// Thread rule: one reactor.
#pragma once
#include "api/calls/templates.h"
#include "mgmt/calls/existing.h"

namespace sp::mgmt {

// A template that is not coded needs one. The row may be of a template that is still to be created.
void check_has_scheme(const map::Map& map, const map::Template& row, const ErasureSettings& wanted,
                      Fields& faults);
// Answers when every server has the settings in force.
Reply set_erasure(Context& context, GroupId group, ErasureSettings wanted, bool force);
void compare_erasure(const map::Map& map, GroupId group, const ErasureSettings& wanted,
                     Differences& differences);

}  // namespace sp::mgmt
