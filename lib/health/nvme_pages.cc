// The health of an NVMe drive, from its pages.
#include <fmt/format.h>
#include <nvme/types.h>

#include <algorithm>

#include "health/reading.h"

namespace sp::health {

namespace {

constexpr int64_t zero_celsius_kelvin = 273, data_unit_bytes = 512'000;

// A counter of 128 bits, times `unit`; what does not fit is the largest number.
int64_t counter_of(const __u8 (&bytes)[16], int64_t unit = 1) {
  Reader in(std::as_bytes(std::span(bytes)));
  const auto low = in.number<uint64_t>(), high = in.number<uint64_t>();
  if (high != 0 || low > static_cast<uint64_t>(INT64_MAX / unit)) return INT64_MAX;
  return static_cast<int64_t>(low) * unit;
}

// 0 and all ones stand for "not told".
Figure celsius_of(uint16_t kelvin) {
  if (kelvin == 0 || kelvin == UINT16_MAX) return std::nullopt;
  return kelvin - zero_celsius_kelvin;
}

std::vector<std::string> nvme_errors(Bytes log) {
  std::vector<nvme_error_log_page> entries;
  for (; !log.empty(); log = log.subspan(sizeof(nvme_error_log_page)))
    if (const auto entry = load<nvme_error_log_page>(log); entry.error_count != 0)
      entries.push_back(entry);
  std::ranges::sort(entries, std::greater(), &nvme_error_log_page::error_count);
  entries.resize(std::min(entries.size(), errors_kept_max));
  std::vector<std::string> lines;
  for (const nvme_error_log_page& entry : entries) {
    const unsigned status = entry.status_field >> 1;  // bit 0 is the phase tag
    lines.push_back(fmt::format(
        "error {}: queue {}, status type {} code {:#04x}, namespace {}, sector {}",
        entry.error_count, entry.sqid, (status >> 8) & 7, status & 0xff, entry.nsid, entry.lba));
  }
  return lines;
}

}  // namespace

Result<Reading> parse_nvme_pages(Bytes identify, Bytes smart_log, Bytes error_log) {
  if (identify.size() != sizeof(nvme_id_ctrl) || smart_log.size() != sizeof(nvme_smart_log) ||
      error_log.size() % sizeof(nvme_error_log_page) != 0)
    return Error(Code::invalid, "its log pages are incomplete");
  const auto is_all = [smart_log](std::byte value) {
    return std::ranges::all_of(smart_log, [value](std::byte byte) { return byte == value; });
  };
  if (is_all(std::byte{0}) || is_all(std::byte{0xff}))
    return Error(Code::invalid, "its SMART log is blank");
  const auto controller = load<nvme_id_ctrl>(identify);
  const auto log = load<nvme_smart_log>(smart_log);
  Reading reading;
  reading.serial = plain_text({controller.sn, sizeof controller.sn});
  reading.model = plain_text({controller.mn, sizeof controller.mn});
  reading.firmware = plain_text({controller.fr, sizeof controller.fr});
  reading.has_cache = controller.vwc & NVME_CTRL_VWC_PRESENT;
  reading.celsius_limit = celsius_of(controller.wctemp);
  reading.celsius = celsius_of(static_cast<uint16_t>(log.temperature[0] | log.temperature[1] << 8));
  reading.critical_warning = log.critical_warning;
  reading.wear_percent = log.percent_used;
  reading.spare_percent = log.avail_spare;
  reading.spare_threshold_percent = log.spare_thresh;
  reading.media_errors = counter_of(log.media_errors);
  reading.written_bytes = counter_of(log.data_units_written, data_unit_bytes);
  reading.unsafe_shutdowns = counter_of(log.unsafe_shutdowns);
  reading.power_on_hours = counter_of(log.power_on_hours);
  reading.errors = nvme_errors(error_log);
  return reading;
}

}  // namespace sp::health
