// What the calls about nodes, their keys and hosts share.
#pragma once
#include <string>

#include "api/fields.h"
#include "mgmt/calls.h"

namespace sp::api {

// By number or name; null: the request has failed, also where that fits several nodes.
const map::Node* node_named(Context& context, const std::string& given);

std::string_view key_state(const map::NodeKey& row);
// By the argument validSeconds.
int64_t ticket_end_ms(Context& context, Fields& fields);
// A host or a guest has no cluster key, so it can talk only to services that have node keys.
Status check_keys_of_nodes(const map::Map& map);

}  // namespace sp::api
