// The name of a disk on an NVMe drive: nvme:SERIAL[:NAMESPACE][/PARTITION]. A plain value.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace sp::nvme {

constexpr std::string_view direct_prefix = "nvme:";
constexpr std::string_view model_prefix = "model:";
constexpr size_t serial_bytes_max = 20;

struct Name {
  std::string serial;
  uint32_t space = 1;
  uint32_t partition = 0;  // 0: the whole namespace

  std::string text() const;
  bool operator==(const Name&) const = default;
};

// A text of a drive without the blanks and zeros around it.
std::string_view unpadded(std::string_view text);

// Code::invalid says what is wrong with it.
Result<Name> parse_name(std::string_view path);

}  // namespace sp::nvme
