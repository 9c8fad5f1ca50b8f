// The name of a disk on an NVMe drive: nvme:SERIAL[:NAMESPACE][/PARTITION]. A plain value.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "platform/base/result.h"

namespace sp::io {

constexpr std::string_view direct_prefix = "nvme:";
constexpr std::string_view model_prefix = "model:";
// Files in memory with the timing of a drive (timed_disk.h).
constexpr std::string_view model_hard_disk_prefix = "model-hdd:",
                           model_flash_prefix = "model-flash:";
constexpr size_t drive_serial_bytes_max = 20;

struct DriveName {
  std::string serial;
  uint32_t space = 1;
  uint32_t partition = 0;  // 0: the whole namespace

  std::string text() const;
  bool operator==(const DriveName&) const = default;
};

// The path without a prefix that says how its file is used.
inline std::string file_below(std::string_view path) {
  for (const std::string_view prefix :
       {std::string_view("memory:"), model_prefix, model_hard_disk_prefix, model_flash_prefix})
    if (path.starts_with(prefix)) return std::string(path.substr(prefix.size()));
  return std::string(path);
}

// Code::invalid says what is wrong with it.
Result<DriveName> parse_drive_name(std::string_view path);

}  // namespace sp::io
