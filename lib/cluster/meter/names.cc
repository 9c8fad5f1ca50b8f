#include "cluster/meter/names.h"

#include "cluster/map/target_rules.h"
#include "platform/base/client_id.h"

namespace sp::meter {

ServiceName name_of(ServiceId service, bool is_target) {
  const auto numbered = [](const std::string& kind, int number) {
    return ServiceName{kind, kind + "-" + std::to_string(number)};
  };
  if (service.kind == ServiceKind::beacon) return {"beacon", "beacon"};
  if (service.kind == ServiceKind::mgmt) return {"mgmt", "mgmt"};
  if (service.kind == ServiceKind::server) return numbered("server", service.instance);
  if (service.instance == 1) return {"block", "block"};
  constexpr std::pair<map::Protocol, const char*> targets[] = {
      {map::Protocol::nvmf, "nvmf"}, {map::Protocol::iscsi, "iscsi"}, {map::Protocol::nfs, "nfs"}};
  for (const auto& [protocol, kind] : targets) {
    const uint8_t number = map::target_number(protocol, client_of(service.node, service.instance));
    if (is_target && number != 0) return numbered(kind, number);
  }
  return numbered("attach", service.instance);
}

}  // namespace sp::meter
