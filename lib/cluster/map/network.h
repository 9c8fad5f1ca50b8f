// IP addresses and networks as values, for the rows of map/target.h. Pure.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sp::map {

struct Network {
  std::array<uint8_t, 16> bytes{};  // of IPv4 the first four
  bool v6 = false;
  uint8_t prefix = 0;

  // "10.0.0.1", "fd00::1", "10.0.0.0/24". Without a prefix: that address alone. An IPv4 address
  // that is written as one of IPv6 ("::ffff:10.0.0.1") is taken for what it is.
  static std::optional<Network> parse(std::string_view text);
  uint8_t bits() const { return v6 ? 128 : 32; }
  std::string ip() const;  // in the one form that rows have
  std::string text() const { return ip() + '/' + std::to_string(prefix); }
  bool contains(const Network& address) const;
  bool can_be_a_host() const;  // neither 0.0.0.0 nor ::, nor multicast or broadcast
};

// "10.0.0.1:4420", "[fd00::1]:4420".
std::string address_text(const std::string& ip, uint16_t port);
// The IP of such a text, without brackets.
std::string_view ip_of(std::string_view address);

}  // namespace sp::map
