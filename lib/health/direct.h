// What the direct driver tells of its drives, which the kernel does not see. It is asked before
// each sheet, and answers from memory: it reads the log pages in its own time, about every 10 s.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "platform/io/clock.h"

namespace sp::health {

struct DirectDrive {
  std::string serial;  // without the blanks around it
  std::string pci;     // "0000:3b:00.0"
  // Not empty: a server asked for the drive, and the kernel keeps it. Then all below is ignored.
  std::string why_not_direct;  // "there is no IOMMU"
  // As parse_nvme_pages() takes them. The SMART log is empty before it was first read.
  std::vector<std::byte> identify, smart_log, error_log;
  io::Duration age{0};             // of the SMART log
  std::string trouble;             // why the last attempt to read it has failed; empty: it has not
  std::vector<std::string> seats;  // a line each, for people: "seat 1: process 4711, partition 2"
  std::optional<uint64_t> resets = 0;  // since it was taken; none: not known at present
};

using DirectDrives = std::function<std::vector<DirectDrive>()>;

}  // namespace sp::health
