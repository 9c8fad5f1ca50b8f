#include "mgmt/status/client_warnings.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "platform/base/client_id.h"

namespace sp::api {

std::vector<std::string> attached_to(const map::Map& map, NodeId node) {
  std::vector<std::string> names;
  for (const auto& [key, row] : map.attachments) {
    const auto volume = map.volumes.find(row.volume);
    if (row.client == client_of(node, 1) && volume != map.volumes.end())
      names.push_back(shown_name(map, volume->second));
  }
  return names;
}

// Those on a node that is down have ended with it.
void client_warnings(const map::Map& map, Findings& findings) {
  for (const auto& [id, node] : map.nodes) {
    const auto client = map.services.find({ServiceKind::client, id, 1});
    if (!node.up || (client != map.services.end() && client->second.up)) continue;
    const std::vector<std::string> names = attached_to(map, id);
    if (names.empty()) continue;
    const bool one = names.size() == 1;
    findings.critical(
        FindingCode::client_down,
        fmt::format("client on node {} is down; {} {} attached there and {} users wait: start "
                    "sp-block, or give them errors by 'sp-block --release'",
                    id, some_of(names), one ? "is" : "are", one ? "its" : "their"));
  }
}

}  // namespace sp::api
