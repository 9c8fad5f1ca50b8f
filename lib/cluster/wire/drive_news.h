// What a server says of the drives below its disks with its reports (wire/member_messages.h), as
// sp-drive(8) has read them. Plain values. Texts come from the drives: they are data, not markup.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::wire {

constexpr uint32_t report_drives_max = 64, drive_serial_max = 80;

enum class DriveWay : uint8_t { unknown, kernel, direct };

struct DriveNews {
  std::string serial;         // unique on its node
  std::vector<DiskId> disks;  // of this server
  DriveWay way = DriveWay::unknown;
  bool is_known = false;  // its health was read lately. Else the two figures are absent
  std::optional<uint16_t> wear_percent;
  std::optional<int16_t> celsius;
  std::string worn, failing, hot;  // why it is so, for people; empty: it is not known to be
  std::string why_kernel;          // why a drive that was asked for directly is the kernel's
};
struct DrivesNews {
  std::vector<DriveNews> all;
};

}  // namespace sp::wire
