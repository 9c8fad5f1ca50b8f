// Finding a node by what people call it.
#pragma once
#include <string>

#include "mgmt/calls.h"

namespace sp::api {

// By number or name; null: the request has failed, also where that fits several nodes.
const map::Node* node_named(Context& context, const std::string& given);

}  // namespace sp::api
