// The drives of this node, of the part local.
#include "tools/stats/parts.h"

namespace sp::stats {

namespace {

void add_drive_reading(Samples& out, const Labels& labels, const health::Reading& reading) {
  const auto add = [&](Metric metric, const health::Figure& figure) {
    if (figure) out.add(metric, labels, *figure);
  };
  const auto add_ratio = [&](Metric metric, const health::Figure& percent) {
    if (percent) out.add(metric, labels, static_cast<double>(*percent) / 100);
  };
  add_ratio(Metric::drive_wear_ratio, reading.wear_percent);
  add_ratio(Metric::drive_spare_ratio, reading.spare_percent);
  add(Metric::drive_temperature_celsius, reading.celsius);
  add(Metric::drive_critical_warning, reading.critical_warning);
  add(Metric::drive_media_errors, reading.media_errors);
  add(Metric::drive_written_bytes, reading.written_bytes);
  add(Metric::drive_unsafe_shutdowns, reading.unsafe_shutdowns);
}

}  // namespace

void add_drives(Samples& out, const Labels& labels, const health::Sheet& sheet, int64_t now_ms) {
  for (const health::Drive& drive : sheet.drives) {
    const health::Verdict verdict = health::judge(sheet, drive, now_ms);
    const Labels own = labels.with("serial", drive.serial);
    out.add(Metric::drive_info,
            own.with("model", drive.model)
                .with("kind", drive.kind)
                .with("way", health::way_text(verdict.way)),
            1);
    for (const std::string& device : drive.devices)
      out.add(Metric::drive_device, own.with("device", device), 1);
    out.add(Metric::drive_disks, own, drive.disks.size());
    out.add(Metric::drive_known, own, verdict.is_known);
    out.add(Metric::drive_resets, own, drive.history.resets);
    for (const auto& [code, why] : {std::pair("DRIVE-WORN", &verdict.worn),
                                    {"DRIVE-FAILING", &verdict.failing},
                                    {"DRIVE-HOT", &verdict.hot}})
      if (!why->empty()) out.add(Metric::drive_finding, own.with("code", code), 1);
    if (drive.reading)
      out.add(Metric::drive_reading_age_seconds, own, (now_ms - drive.read_ms) / 1000);
    if (verdict.is_known) add_drive_reading(out, own, *drive.reading);
  }
}

}  // namespace sp::stats
