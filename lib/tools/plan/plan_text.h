// What sp-plan prints. For people the schemes are side by side; for programs each is a row. Pure.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/output.h"
#include "tools/plan/capacity.h"

namespace sp::plan {

std::string plan_text(const Hardware& hardware, const std::vector<SchemePlan>& plans,
                      const cli::OutputOptions& output);

}  // namespace sp::plan
