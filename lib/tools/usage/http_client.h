// The HTTP client for the monitoring services: the store of series, vmalert and Alertmanager.
// It blocks: for commands, not for a reactor.
#pragma once
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "platform/base/result.h"
#include "platform/io/net.h"

namespace sp::usage {

using Form = std::vector<std::pair<std::string, std::string>>;

// Code::unreachable when nobody answers, or the answer stands still for `patience` or breaks off;
// Code::failed with the server's words for a status other than 200.
Result<std::string> post_form(const io::Address& server, const std::string& path, const Form& form,
                              std::chrono::milliseconds patience, const std::string& authorization);

// The body of an answer with status 200. Errors name the server. `authorization` may be empty.
Result<std::string> http_get(const io::Address& server, const std::string& path,
                             std::chrono::milliseconds patience, const std::string& authorization);

}  // namespace sp::usage
