// Names of disks on drives, and the texts that drives tell.
#pragma once
#include "platform/io/drive_name.h"

namespace sp::nvme {

using Name = io::DriveName;
constexpr size_t serial_bytes_max = io::drive_serial_bytes_max;

// Without the blanks and zeros around it.
inline std::string_view unpadded(std::string_view text) {
  text = text.substr(0, text.find('\0'));
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

}  // namespace sp::nvme
