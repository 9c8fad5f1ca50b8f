// Reading: what a drive said of its health at one moment, in the same terms for NVMe, SATA and SAS.
// A figure that the drive does not tell is absent, never 0. Plain values; the parsers are pure.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/result.h"

namespace sp::health {

using Figure = std::optional<int64_t>;

struct Reading {
  std::string serial, model, firmware;
  Figure wear_percent;  // of the life that it is made for; may be above 100
  Figure spare_percent, spare_threshold_percent;
  Figure celsius, celsius_limit;
  Figure critical_warning;  // NVMe: the bits of its SMART log
  Figure check_failed;      // SATA, SAS: 1 when the drive predicts its failure
  Figure media_errors;      // reads and writes that it could not correct
  Figure pending_sectors;   // hard disks: unreadable, and not yet remapped
  Figure remapped_sectors, written_bytes, unsafe_shutdowns, power_on_hours;
  Figure has_cache;                 // NVMe: 1 with a volatile write cache
  std::vector<std::string> errors;  // of its error log, for people; the newest first
};

constexpr size_t errors_kept_max = 8, drive_text_max = 200;

// Printable ASCII without blanks around it: drives pad what they tell, and may tell anything.
std::string plain_text(std::string_view text, size_t bytes_max = drive_text_max);

// Of Identify Controller (4096 bytes), the SMART / Health Information log (512 bytes) and any
// number of entries of the Error Information log (64 bytes each): NVMe Base Specification 2.0.
// Code::invalid for other sizes, and for a SMART log of zeros.
Result<Reading> parse_nvme_pages(Bytes identify, Bytes smart_log, Bytes error_log);

// Of the output of `smartctl --json`. Code::transient: the drive sleeps, and was left asleep.
// Code::failed, with the words of smartctl: the output says nothing of the drive's health.
Result<Reading> parse_smartctl(std::string_view json);

}  // namespace sp::health
