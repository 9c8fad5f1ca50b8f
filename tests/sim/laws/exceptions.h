// The cases that may fail: exceptions.tsv.
#pragma once
#include <string>

namespace sp::sim::laws {

bool may_fail(const std::string& name);

}  // namespace sp::sim::laws
