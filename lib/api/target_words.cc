#include "api/target_words.h"

#include <fmt/format.h>

#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "cluster/wire/host_key.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

// Takes the IP from the front of a portal.
std::string_view take_ip(std::string_view& rest) {
  const std::string_view all = rest;
  if (const size_t end = all.find(']'); all.starts_with('[') && end != all.npos) {
    rest.remove_prefix(end + 1);
    return all.substr(1, end - 1);
  }
  const std::string_view head = all.substr(0, all.find('/'));
  const bool has_port = head.find(':') == head.rfind(':');
  const std::string_view ip = has_port ? head.substr(0, head.find(':')) : head;
  rest.remove_prefix(ip.size());
  return ip;
}

}  // namespace

Result<PortalWords> parse_portal(std::string_view text) {
  const auto wrong = [text](const std::string& why) {
    return Error(Code::invalid,
                 fmt::format("'{}' is no address: {}; write it like 10.0.0.5/24:4420 or "
                             "[fd00::5]/64:4420",
                             text.substr(0, 80), why));
  };
  std::string_view rest = text;
  const std::string_view ip = take_ip(rest);
  const auto network = ip.find('/') == ip.npos ? map::Network::parse(ip) : std::nullopt;
  if (!network) return wrong("it does not begin with an IP");
  if (!network->can_be_a_host()) return wrong("no host can have this IP");
  PortalWords words{network->ip()};
  if (rest.starts_with('/')) {
    const std::string_view digits = rest.substr(1, rest.find(':') - 1);
    const auto prefix = parse_number(digits, network->bits());
    if (!prefix.ok() || *prefix == 0)
      return wrong(fmt::format("its prefix is not from 1 to {}", network->bits()));
    words.prefix = static_cast<uint8_t>(*prefix);
    rest.remove_prefix(1 + digits.size());
  }
  if (rest.empty()) return words;
  const auto port = parse_number(rest.substr(1), UINT16_MAX);
  if (!rest.starts_with(':') || !port.ok() || *port == 0)
    return wrong("it does not end with a port from 1 to 65535");
  words.port = static_cast<uint16_t>(*port);
  return words;
}

Result<ServiceWords> parse_service(std::string_view text) {
  constexpr uint8_t instances = map::targets_per_node_max(map::Protocol::nvmf);
  const size_t dot = text.find('.');
  const auto node = parse_number(text.substr(0, dot), limits::nodes_max);
  const auto instance = parse_number(dot == text.npos ? "0" : text.substr(dot + 1), instances);
  if (node.ok() && *node != 0 && instance.ok() && (*instance != 0 || dot == text.npos))
    return ServiceWords{static_cast<NodeId>(*node), static_cast<uint8_t>(*instance)};
  return Error(Code::invalid,
               fmt::format("'{}' is no service: write the number of a node, or NODE.K with K from "
                           "1 to {}",
                           text.substr(0, 80), instances));
}

Status check_nvme_secret(std::string_view secret) {
  SP_CHECK(wire::parse_host_key(secret));
  return {};
}

}  // namespace sp::api
