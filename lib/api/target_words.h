// How people write portals, services and secrets (sp-target(8)). Pure. The command checks by these
// before it asks, and the API before it proposes. Errors are Code::invalid, and quote no secret.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/map/target.h"
#include "platform/base/result.h"

namespace sp::api {

constexpr uint16_t default_port(map::Protocol protocol) {
  return protocol == map::Protocol::iscsi ? 3260 : 4420;
}

struct PortalWords {
  std::string ip;      // in the one form that rows have
  uint8_t prefix = 0;  // 0, here and below: not given
  uint16_t port = 0;
};
// "IP[/PREFIX][:PORT]". IPv6 stands in brackets, which only a port makes necessary.
Result<PortalWords> parse_portal(std::string_view text);

struct ServiceWords {
  NodeId node = 0;
  uint8_t instance = 0;  // 0: not given
};
Result<ServiceWords> parse_service(std::string_view text);  // "NODE[.K]"

// Whether wire::parse_host_key takes it.
Status check_nvme_secret(std::string_view secret);

}  // namespace sp::api
