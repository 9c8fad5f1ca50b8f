// The answer to SendTargets (RFC 7143, appendix C). Pure.
#pragma once
#include "access/iscsi/login.h"

namespace sp::iscsi {

// Of the targets that the session's host may use from where it is: all, the one named, or with an
// empty value the session's own. A normal session learns only of its own.
std::string send_targets(const target::View& view, const Terms& terms, std::string_view value);

}  // namespace sp::iscsi
