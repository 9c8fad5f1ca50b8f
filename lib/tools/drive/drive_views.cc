#include "tools/drive/drive_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "health/sheet_json.h"
#include "platform/base/units.h"

namespace sp::cli {

namespace {

using health::Drive;
using health::Figure;
using health::Reading;
using health::Verdict;

std::string or_dash(const std::string& text) { return text.empty() ? "-" : text; }

// Units are for people.
std::string figure_text(const Figure& figure, const char* unit, const OutputOptions& output) {
  if (!figure) return "-";
  return fmt::format("{}{}", *figure, output.format == Format::table ? unit : "");
}

std::string size_text(const Figure& bytes, const OutputOptions& output) {
  if (!bytes) return "-";
  return cell_text(Bytes64{static_cast<uint64_t>(*bytes)},
                   output.exact || output.format != Format::table);
}

std::string cache_text(const Drive& drive) {
  return !drive.has_cache ? "-" : *drive.has_cache != 0 ? "volatile" : "none";
}

std::string devices_text(const Drive& drive) {
  return or_dash(fmt::format("{}", fmt::join(drive.devices, ",")));
}

std::string servers_text(const Drive& drive) {
  std::set<int> servers;
  for (const health::NamedDisk& disk : drive.disks) servers.insert(disk.server);
  return or_dash(fmt::format("{}", fmt::join(servers, ",")));
}

std::string why_not_direct(const Drive& drive) {
  if (!drive.why_kernel.empty()) return drive.why_kernel;
  if (drive.kind != "nvme") return "it is no NVMe drive";
  const auto is_asked = [](const auto& disk) { return disk.path.starts_with("nvme:"); };
  if (std::ranges::any_of(drive.disks, is_asked))
    return "no server has asked the running drive service for it";
  return "sp.toml names no disk on it by nvme:" + drive.serial;
}

void add_reading(Table& table, const Reading& reading, const OutputOptions& output) {
  const auto add = [&](const char* field, const Figure& figure, const char* unit = "") {
    if (figure) table.add({std::string(field), figure_text(figure, unit, output)});
  };
  table.add({std::string("firmware"), or_dash(reading.firmware)});
  add("wearPercent", reading.wear_percent, " %");
  add("sparePercent", reading.spare_percent, " %");
  add("spareThresholdPercent", reading.spare_threshold_percent, " %");
  add("celsius", reading.celsius, " C");
  add("celsiusLimit", reading.celsius_limit, " C");
  add("criticalWarning", reading.critical_warning);
  add("checkFailed", reading.check_failed);
  add("mediaErrors", reading.media_errors);
  add("pendingSectors", reading.pending_sectors);
  add("remappedSectors", reading.remapped_sectors);
  if (reading.written_bytes)
    table.add({std::string("writtenBytes"), size_text(reading.written_bytes, output)});
  add("unsafeShutdowns", reading.unsafe_shutdowns);
  add("powerOnHours", reading.power_on_hours);
  for (const std::string& error : reading.errors) table.add({std::string("errorLog"), error});
}

std::string drive_fields(const Drive& drive, const Verdict& verdict, int64_t now_ms,
                         OutputOptions output) {
  Table table({{"field", "FIELD"}, {"value", "VALUE"}});
  const auto add = [&table](const char* field, const std::string& text) {
    if (!text.empty()) table.add({std::string(field), text});
  };
  add("serial", drive.serial);
  add("model", or_dash(drive.model));
  add("kind", drive.kind);
  add("devices", devices_text(drive));
  add("pci", or_dash(drive.pci));
  add("numaNode", figure_text(drive.numa_node, "", output));
  add("cache", cache_text(drive));
  add("preferredWriteBytes", size_text(drive.preferred_write_bytes, output));
  for (const health::NamedDisk& disk : drive.disks)
    add("disk", fmt::format("{} of server {}", disk.path, disk.server));
  add("way", health::way_text(verdict.way));
  if (verdict.way == health::Way::kernel) add("whyKernel", why_not_direct(drive));
  for (const std::string& seat : drive.seats) add("seat", seat);
  add("resets", std::to_string(drive.history.resets));
  add("health", verdict.word());
  add("failing", verdict.failing);
  add("worn", verdict.worn);
  add("hot", verdict.hot);
  add("whyUnknown", verdict.why_unknown);
  if (verdict.is_known) {
    add("readingAge", format_duration(std::chrono::milliseconds(now_ms - drive.read_ms)));
    add_reading(table, *drive.reading, output);
  }
  if (output.format == Format::table) output.no_header = true;
  return table.format(output);
}

const Drive* drive_named(const health::Sheet& sheet, const std::string& name) {
  const auto found = std::ranges::find(sheet.drives, name, &Drive::serial);
  if (found != sheet.drives.end()) return &*found;
  for (const Drive& drive : sheet.drives)
    for (const std::string& device : drive.devices)
      if (name == device || name == "/dev/" + device) return &drive;
  return nullptr;
}

}  // namespace

std::string drives_listed(const health::Sheet& sheet, int64_t now_ms, const OutputOptions& output) {
  if (output.format == Format::json) {
    api::Json json;
    json.begin_array();
    for (const Drive& drive : sheet.drives) health::put_judged(json, sheet, drive, now_ms);
    return json.end_array().take() + "\n";
  }
  Table table({{"serial", "SERIAL"},
               {"model", "MODEL"},
               {"kind", "KIND"},
               {"devices", "DEVICE"},
               {"pci", "PCI"},
               {"numaNode", "NUMA"},
               {"way", "WAY"},
               {"disks", "DISKS"},
               {"servers", "SERVERS"},
               {"cache", "CACHE"},
               {"wearPercent", "WEAR"},
               {"celsius", "TEMP"},
               {"health", "HEALTH"}});
  for (const Drive& drive : sheet.drives) {
    const Verdict verdict = health::judge(sheet, drive, now_ms);
    const auto read = [&](Figure Reading::*figure, const char* unit) {
      return verdict.is_known ? figure_text((*drive.reading).*figure, unit, output) : "unknown";
    };
    table.add({drive.serial, or_dash(drive.model), drive.kind, devices_text(drive),
               or_dash(drive.pci), figure_text(drive.numa_node, "", output),
               std::string(health::way_text(verdict.way)), uint64_t{drive.disks.size()},
               servers_text(drive), cache_text(drive), read(&Reading::wear_percent, " %"),
               read(&Reading::celsius, " C"), std::string(verdict.word())});
  }
  return table.format(output);
}

Result<std::string> drive_shown(const health::Sheet& sheet, const std::string& name, int64_t now_ms,
                                const OutputOptions& output) {
  const Drive* const drive = drive_named(sheet, name);
  if (drive == nullptr)
    return Error(Code::not_found, fmt::format("this node has no drive '{}': run sp-drive list",
                                              health::plain_text(name)));
  if (output.format != Format::json)
    return drive_fields(*drive, health::judge(sheet, *drive, now_ms), now_ms, output);
  api::Json json;
  health::put_judged(json, sheet, *drive, now_ms);
  return json.take() + "\n";
}

std::string advice_listed(const std::vector<health::Advice>& advice, const OutputOptions& output) {
  if (output.format == Format::table) return health::advice_text(advice);
  Table table({{"topic", ""}, {"subject", ""}, {"found", ""}, {"cure", ""}});
  for (const health::Advice& one : advice) table.add({one.topic, one.subject, one.found, one.cure});
  return table.format(output);
}

}  // namespace sp::cli
