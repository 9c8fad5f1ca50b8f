#include "health/service_linux.h"

#include <algorithm>
#include <thread>

#include "health/probes_linux.h"
#include "health/sheet_file_linux.h"
#include "health/sysfs_linux.h"

namespace sp::health {

namespace {

constexpr std::chrono::milliseconds collect_interval{50};

Sources real_sources(const ServiceOptions& options) {
  return {
      .disks = options.disks,
      .find = [sysfs = options.sysfs](const auto& disks) { return find_drives(sysfs, disks); },
      .numa_node = [sysfs = options.sysfs](const auto& pci) { return numa_node_of(sysfs, pci); },
      .ask =
          [smartctl = options.smartctl](const Place& place) {
            return place.kind == "nvme" ? ask_by_libnvme(place.asked_at)
                                        : ask_by_smartctl(smartctl, place.asked_at);
          },
      .direct = options.direct};
}

Sheet look_once(const ServiceOptions& options, const Sheet& earlier, bool ask) {
  if (!ask) {
    Sheet sheet;
    const std::vector<NamedDisk> disks = options.disks();
    for (Place& place : find_drives(options.sysfs, disks)) {
      add_disks_named_by_serial(place, disks);
      sheet.drives.push_back({std::move(place)});
    }
    return sheet;
  }
  Watch watch(real_sources(options), options.pace, earlier);
  watch.survey(boot_ms());
  while (watch.is_asking()) {
    std::this_thread::sleep_for(collect_interval);
    watch.collect(boot_ms());
  }
  return watch.sheet(boot_ms());
}

}  // namespace

Service::Service(io::Host& host, const ServiceOptions& options)
    : host_(host),
      path_(options.sheet_path),
      pace_(options.pace),
      watch_(real_sources(options), options.pace, read_sheet(options.sheet_path)),
      survey_timer_(host.reactor),
      collect_timer_(host.reactor) {}

Result<std::unique_ptr<Service>> Service::start(io::Host& host, ServiceOptions options) {
  std::unique_ptr<Service> service(new Service(host, options));
  // The same process drives the direct drives, which must not wait for space in /run.
  if (Status first = service->survey(); !first.ok() && first.error().code() != Code::no_space)
    return std::move(first).error();
  return service;
}

void Service::refresh() {
  survey_timer_.arm(io::Duration(0), [this] { (void)survey(); });
}

Status Service::survey() {
  survey_timer_.arm(pace_.interval, [this] { (void)survey(); });
  watch_.survey(boot_ms());
  if (watch_.is_asking()) collect_timer_.arm(collect_interval, [this] { collect(); });
  return publish();
}

void Service::collect() {
  if (watch_.collect(boot_ms())) (void)publish();
  if (watch_.is_asking()) collect_timer_.arm(collect_interval, [this] { collect(); });
}

Status Service::publish() {
  const Sheet sheet = watch_.sheet(boot_ms());
  log_changes(sheet);
  Status written = write_sheet(path_, sheet);
  if (std::exchange(could_write_, written.ok()) && !written.ok())
    host_.log.error("the health of the drives cannot be told",
                    {{"why", written.error().message()}});
  return written;
}

void Service::log_changes(const Sheet& sheet) {
  std::map<std::string, std::string> logged;
  for (const Drive& drive : sheet.drives) {
    const Verdict verdict = judge(sheet, drive, sheet.written_ms);
    if (!verdict.is_known && drive.trouble.empty()) continue;  // its first answer is to come
    const std::string word = verdict.word();
    const std::string& state = logged[drive.serial] = word + verdict.why_unknown;
    if (logged_[drive.serial] == state) continue;
    std::string why;
    for (const auto* text : {&verdict.failing, &verdict.worn, &verdict.hot, &verdict.why_unknown})
      if (!text->empty()) why += (why.empty() ? "" : "; ") + *text;
    if (why.empty())
      host_.log.info("drive is healthy", {{"serial", drive.serial}});
    else
      host_.log.warning("drive is not known to be healthy",
                        {{"serial", drive.serial}, {"health", word}, {"why", why}});
  }
  logged_ = std::move(logged);
}

Sheet look_at_drives(const ServiceOptions& options, bool ask) {
  Sheet earlier = options.sheet_path.empty() ? Sheet() : read_sheet(options.sheet_path);
  if (earlier.is_current(boot_ms())) return earlier;
  Sheet sheet = look_once(options, earlier, ask);
  // Servers go on with their direct drives without the service, and only it can ask those.
  for (Drive& drive : earlier.drives) {
    if (drive.way != Way::direct || std::ranges::count(sheet.drives, drive.serial, &Drive::serial))
      continue;
    drive.way = Way::unknown;
    drive.seats.clear();
    drive.valid_until_ms = 0;
    drive.trouble = "it was driven directly, and sp-drive serve does not run";
    sheet.drives.push_back(std::move(drive));
  }
  return sheet;
}

}  // namespace sp::health
