// A point in time as people type it. Pure.
#pragma once
#include <cstdint>
#include <string_view>

#include "platform/base/result.h"

namespace sp::audit {

// A duration before `now_ms` ("2h"), or RFC 3339, in which the time of day, the seconds and the
// zone may be missing. The default zone is UTC. Milliseconds since 1970, or Code::invalid.
Result<int64_t> parse_moment(std::string_view text, int64_t now_ms);

}  // namespace sp::audit
