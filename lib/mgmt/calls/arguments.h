// What many calls begin with: finding the object that the path names, and counting what is stored.
// The errors are ready to be returned. A pointer into the map is valid until the next wait.
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

Result<DiskId> disk_named(const map::Map& map, const std::string& given);
Result<ClientId> client_named(const map::Map& map, const std::string& given);
// By number or name. Code::refused if that fits several nodes.
Result<const map::Node*> node_named(const map::Map& map, const std::string& given);
// Finds only templates that the caller may use.
Result<const map::Template*> template_named(const Context& context, const std::string& given);

// For a call without a declaration, which would otherwise ignore its body.
Status check_no_members(const Context& context);

// Fails while a disk set cannot be counted, because a part would be taken for the whole.
Task<Result<Usage>> count_all_usage(Context& context);

}  // namespace sp::mgmt
