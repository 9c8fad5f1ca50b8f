#include "cluster/wire/host_key.h"

#include <fmt/format.h>

namespace sp::wire {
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

}  // namespace

Result<HostKey> parse_host_key(std::string_view secret) {
  const auto wrong = [](std::string_view why) {
    return Error(Code::invalid,
                 fmt::format("the secret {}; 'nvme gen-dhchap-key' makes one for NVMe", why));
  };
  constexpr size_t head_bytes = 10, crc_bytes = 4;
  if (secret.size() <= head_bytes || !secret.starts_with("DHHC-1:0") || secret[8] < '0' ||
      secret[8] > '3' || secret[9] != ':' || !secret.ends_with(':'))
    return wrong("has not the form DHHC-1:0N:BASE64: with N from 0 to 3");
  auto bytes = from_base64(secret.substr(head_bytes, secret.size() - head_bytes - 1));
  if (!bytes) return wrong("is not in base64");
  const size_t size = bytes->size() - std::min(bytes->size(), crc_bytes);
  if (size != 32 && size != 48 && size != 64) return wrong("has no key of 32, 48 or 64 bytes");
  uint32_t crc = 0;
  for (size_t i = 0; i < crc_bytes; ++i) crc |= static_cast<uint32_t>((*bytes)[size + i]) << 8 * i;
  if (crc != crc32_of_key({bytes->data(), size}))
    return wrong("does not match its CRC-32, so it was not copied right");
  bytes->resize(size);
  return HostKey{std::move(*bytes), static_cast<uint8_t>(secret[8] - '0')};
}

}  // namespace sp::wire
