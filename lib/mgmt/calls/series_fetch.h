// One question to the series, by HTTP/1.0 over io::Net: the reactor never waits for them.
//
// Bounds: series_fetches_max at a time, series_patience for each, series_bytes_max of an answer.
// Thread rule: the Core's reactor.
#pragma once
#include <chrono>
#include <string>

#include "mgmt/requests/core.h"

namespace sp::mgmt {

constexpr size_t series_fetches_max = 16, series_bytes_max = 4u << 20;
constexpr auto series_patience = std::chrono::seconds(20);

// Gives the body of the answer, whatever its status is. Code::unreachable: nothing listens there.
Task<Result<std::string>> fetch_series(Core& core, io::Address address, std::string target);

}  // namespace sp::mgmt
