// What the calls about the keys of nodes share with those about hosts.
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

std::string_view key_state(const map::NodeKey& row);
int64_t ticket_end_ms(const Context& context, std::optional<int64_t> valid_s);
std::string invitation_json(const map::Map& map, NodeId id, std::string name, int64_t until_ms);
Reply rotate_key_of(Context& context, NodeId id);

}  // namespace sp::mgmt
