// The line that the log gets for each change that was asked of the API: who asked, what, and the
// outcome. It holds no secret, no control character, and a bounded number of bytes.
#pragma once
#include <cstdint>
#include <string_view>

#include "api/value.h"
#include "mgmt/requests/api.h"
#include "platform/base/log.h"

namespace sp::mgmt {

// `json`: the arguments, parsed. `outcome`: "ok", or the name of the error. `generation`: of the
// map. `token`: its name.
void audit_change(Log& log, const Request& request, const Value& json, std::string_view outcome,
                  uint64_t generation, std::string_view token = "unknown");

std::string arguments_without_secrets(const Request& request, const Value& json);

}  // namespace sp::mgmt
