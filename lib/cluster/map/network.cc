#include "cluster/map/network.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

namespace sp::map {

std::optional<Network> Network::parse(std::string_view text) {
  const size_t slash = text.find('/');
  const std::string ip(text.substr(0, slash));
  Network network;
  network.v6 = ip.find(':') != std::string::npos;
  if (ip.find('\0') != std::string::npos ||
      inet_pton(network.v6 ? AF_INET6 : AF_INET, ip.c_str(), network.bytes.data()) != 1)
    return std::nullopt;
  if (slash == std::string_view::npos) {
    constexpr std::array<uint8_t, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    const auto all = network.bytes;
    if (network.v6 && std::equal(mapped.begin(), mapped.end(), all.begin()))
      network = {{all[12], all[13], all[14], all[15]}, false, 0};
    network.prefix = network.bits();
    return network;
  }
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data() + slash + 1, end, network.prefix);
  if (error != std::errc{} || stop != end || network.prefix > network.bits()) return std::nullopt;
  return network;
}

std::string Network::ip() const {
  std::array<char, INET6_ADDRSTRLEN> text{};
  return inet_ntop(v6 ? AF_INET6 : AF_INET, bytes.data(), text.data(), text.size());
}

bool Network::contains(const Network& address) const {
  if (v6 != address.v6) return false;
  const size_t whole = prefix / 8u;
  if (!std::equal(bytes.begin(), bytes.begin() + whole, address.bytes.begin())) return false;
  return prefix % 8 == 0 || (bytes[whole] ^ address.bytes[whole]) >> (8 - prefix % 8) == 0;
}

bool Network::can_be_a_host() const {
  if (bytes == std::array<uint8_t, 16>{}) return false;
  return v6 ? bytes[0] != 0xff : bytes[0] < 224;
}

std::string address_text(const std::string& ip, uint16_t port) {
  const bool v6 = ip.find(':') != std::string::npos;
  return (v6 ? '[' + ip + ']' : ip) + ':' + std::to_string(port);
}

std::string_view ip_of(std::string_view address) {
  const std::string_view ip = address.substr(0, address.rfind(':'));
  return ip.size() >= 2 && ip.front() == '[' ? ip.substr(1, ip.size() - 2) : ip;
}

}  // namespace sp::map
