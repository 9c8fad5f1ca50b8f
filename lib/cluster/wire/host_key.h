// The secrets of NVMe hosts as people have them: "DHHC-1:0N:BASE64:" (Base 2.2, 8.3.4.5.8). Pure.
#pragma once
#include "cluster/wire/secrets.h"
#include "platform/base/result.h"

namespace sp::wire {

struct HostKey {
  Secret key;
  uint8_t transformation = 0;  // none, or by SHA-256, SHA-384, SHA-512
};
// Code::invalid says what is wrong with its form, its length or its CRC-32, and never quotes it.
Result<HostKey> parse_host_key(std::string_view secret);

}  // namespace sp::wire
