#include "tools/drive/direct_service.h"

namespace sp::cli {

namespace {

constexpr io::Duration look_period = std::chrono::milliseconds(500);
// NVM Express Base Specification 2.0, section 5.16.1. Byte 262 of Identify Controller says how many
// errors a drive keeps, counted from 0.
constexpr uint8_t error_page = 1, smart_page = 2;
constexpr uint32_t smart_bytes = 512, error_entry_bytes = 64, error_entries_max = 8;
constexpr size_t error_entries_offset = 262;

}  // namespace

Result<std::unique_ptr<DirectService>> DirectService::start(io::RealHost& real, ClusterId cluster,
                                                            const health::ServiceOptions& health,
                                                            const nvme::ServiceOptions& options) {
  SP_TRY(auto listener,
         nvme::SocketListener::open(real.host().reactor, real.watcher(), nvme::service_folder()));
  return std::make_unique<DirectService>(real, std::move(listener), cluster, health, options);
}

DirectService::DirectService(io::RealHost& real, std::unique_ptr<nvme::SocketListener> listener,
                             ClusterId cluster, const health::ServiceOptions& health,
                             const nvme::ServiceOptions& options)
    : host_(real.host()),
      interval_(health.pace.interval),
      listener_(std::move(listener)),
      bus_(real, nvme::service_folder(), cluster, {.sys = health.sysfs}),
      service_(host_, bus_, options),
      timer_(host_.reactor) {
  listener_->listen([this](std::unique_ptr<nvme::Link> link) { service_.accept(std::move(link)); });
  look();
}

void DirectService::changed() {
  if (on_change) on_change();
}

void DirectService::look() {
  timer_.arm(look_period, [this] { look(); });
  const std::vector<nvme::DriveFacts> before = std::exchange(seen_, service_.drives());
  for (const nvme::DriveFacts& drive : seen_) {
    Logs& logs = logs_[drive.serial];
    if (logs.reading) continue;
    if (drive.identity.empty())
      logs = {};
    else if (host_.clock.now() >= logs.due_at)
      read_logs(drive);
  }
  if (before != seen_) changed();
}

void DirectService::read_logs(const nvme::DriveFacts& drive) {
  using Page = Result<std::vector<std::byte>>;
  Logs& logs = logs_[drive.serial];
  logs.reading = true;
  logs.due_at = host_.clock.now() + interval_;
  const uint32_t entries =
      std::min(static_cast<uint32_t>(drive.identity[error_entries_offset]) + 1, error_entries_max);
  service_.read_log(drive.serial, error_page, entries * error_entry_bytes, [&logs](Page page) {
    if (page.ok()) logs.errors = std::move(page).value();
  });
  service_.read_log(drive.serial, smart_page, smart_bytes, [this, &logs](Page page) {
    logs.reading = false;
    logs.trouble = page.ok() ? "" : page.error().message();
    if (page.ok()) {
      logs.smart = std::move(page).value();
      logs.read_at = host_.clock.now();
    }
    changed();
  });
}

std::vector<health::DirectDrive> DirectService::drives() const {
  std::vector<health::DirectDrive> list;
  for (nvme::DriveFacts& facts : service_.drives()) {
    if (!facts.direct && facts.why_not.empty()) continue;
    health::DirectDrive& drive = list.emplace_back();
    drive.serial = facts.serial;
    drive.pci = bus_.address_of(facts.serial);
    drive.why_not_direct = std::move(facts.why_not);
    drive.identify = std::move(facts.identity);
    drive.resets = facts.resets;
    for (const nvme::Name& disk : facts.seats) drive.seats.push_back(disk.text());
    const auto logs = logs_.find(facts.serial);
    if (logs == logs_.end() || drive.identify.empty()) continue;
    drive.smart_log = logs->second.smart;
    drive.error_log = logs->second.errors;
    drive.age = host_.clock.now() - logs->second.read_at;
    drive.trouble = logs->second.trouble;
  }
  return list;
}

}  // namespace sp::cli
