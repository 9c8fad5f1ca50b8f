#include "api/target_words.h"

#include <fmt/format.h>

#include "base/limits.h"
#include "base/units.h"
#include "map/network.h"
#include "map/target_rules.h"
#include "wire/secrets.h"

namespace sp::api {

namespace {

// That of zlib. A key has at most 64 bytes.
uint32_t crc32_of_key(Bytes key) {
  uint32_t crc = ~0u;
  for (const std::byte byte : key) {
    crc ^= static_cast<uint8_t>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ ((crc & 1) != 0 ? 0xedb88320u : 0);
  }
  return ~crc;
}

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
  const auto wrong = [](std::string_view why) {
    return Error(Code::invalid,
                 fmt::format("the secret {}; 'nvme gen-dhchap-key' makes one for NVMe", why));
  };
  constexpr size_t head_bytes = 10, crc_bytes = 4;
  if (secret.size() <= head_bytes || !secret.starts_with("DHHC-1:0") || secret[8] < '0' ||
      secret[8] > '3' || secret[9] != ':' || !secret.ends_with(':'))
    return wrong("has not the form DHHC-1:0N:BASE64: with N from 0 to 3");
  const auto bytes = wire::from_base64(secret.substr(head_bytes, secret.size() - head_bytes - 1));
  if (!bytes) return wrong("is not in base64");
  const size_t size = bytes->size() - std::min(bytes->size(), crc_bytes);
  if (size != 32 && size != 48 && size != 64) return wrong("has no key of 32, 48 or 64 bytes");
  uint32_t crc = 0;
  for (size_t i = 0; i < crc_bytes; ++i) crc |= static_cast<uint32_t>((*bytes)[size + i]) << 8 * i;
  if (crc != crc32_of_key({bytes->data(), size}))
    return wrong("does not match its CRC-32, so it was not copied right");
  return {};
}

}  // namespace sp::api
