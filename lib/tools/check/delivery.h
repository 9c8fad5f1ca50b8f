// Whether Alertmanager gets its messages out, judged by its counters. Pure; plain values.
//
// The counters only rise, so they are compared with a baseline: what they were when something was
// last seen delivered. The baseline is a text of the same form, which the caller keeps between
// runs.
#pragma once
#include <string>
#include <string_view>

#include "tools/check/verdict.h"

namespace sp::check {

// `metrics`: Alertmanager's answer at /metrics. `baseline`: what the last call gave, or empty. Adds
// an item for each way that fails, and gives the next baseline.
std::string judge_delivery(std::string_view metrics, std::string_view baseline, Verdict& verdict);

}  // namespace sp::check
