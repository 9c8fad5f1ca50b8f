#include "storage/disk/large_drives.h"

#include <fmt/format.h>

#include "platform/base/units.h"

namespace sp::disk {

Result<std::vector<Part>> plan_parts(uint64_t device_bytes, uint32_t count) {
  SP_ASSERT(count >= 1 && count <= parts_max);
  constexpr uint64_t unit = 1 << 20;
  const uint64_t units = device_bytes / unit;
  const uint64_t each = units < 2 ? 0 : (units - 2) / count * unit;
  if (each < device_bytes_min) {
    return Error(Code::invalid, fmt::format("{} in {} parts are {} each; a disk needs at least {}",
                                            format_size(device_bytes), count, format_size(each),
                                            format_size(device_bytes_min)));
  }
  std::vector<Part> parts;
  for (uint64_t index = 0; index < count; ++index) parts.push_back({unit + index * each, each});
  return parts;
}

}  // namespace sp::disk
