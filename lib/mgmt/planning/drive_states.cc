#include "mgmt/planning/drive_states.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

namespace sp::mgmt {

namespace {

constexpr uint64_t drive_report_age_max_ms = 60'000;
constexpr size_t drives_shown_max = 5;

// From the best to the worst.
enum class DriveHealth { ok, unknown, hot, worn, failing };

DriveHealth health_of_drive(const wire::DriveNews& news) {
  if (!news.failing.empty()) return DriveHealth::failing;
  if (!news.worn.empty()) return DriveHealth::worn;
  if (!news.hot.empty()) return DriveHealth::hot;
  return news.is_known ? DriveHealth::ok : DriveHealth::unknown;
}

const char* drive_health_word(const wire::DriveNews& news) {
  constexpr const char* words[] = {"ok", "unknown", "hot", "worn", "failing"};
  return words[static_cast<size_t>(health_of_drive(news))];
}

bool is_worse_drive(const wire::DriveNews& a, const wire::DriveNews& b) {
  return std::pair(health_of_drive(a), a.wear_percent) >
         std::pair(health_of_drive(b), b.wear_percent);
}

// "memory" or "model"; empty for a disk that lies on a drive.
std::string_view way_without_drive(const map::Disk& disk) {
  if (disk.device.starts_with("memory:")) return "memory";
  return disk.device.starts_with("model") ? "model" : "";
}

bool asks_for_direct(const map::Disk& disk) { return disk.device.starts_with("nvme:"); }

template <class Number>
void put_if_known(Json& json, std::string_view name, const std::optional<Number>& figure) {
  if (figure)
    json.key(name).number(*figure);
  else
    json.key(name).null();
}

}  // namespace

DriveStates::DriveStates(const map::Map& map, const std::vector<member::ServiceReport>& reports)
    : map_(map) {
  for (const member::ServiceReport& service : reports) {
    if (service.age_ms > drive_report_age_max_ms) continue;
    for (const wire::DriveNews& news : service.report.news.drives.all) {
      for (const DiskId id : news.disks) {
        // One that has moved is in the last report of its old server as well.
        if (!map.disk_serves(id) || map.disks.at(id).server != service.service) continue;
        Drive& drive = drives_[{service.service.node, news.serial}];
        drive.disks.insert(id);
        for (const wire::DriveNews** kept : {&drive.news, &of_disk_[id]})
          if (*kept == nullptr || is_worse_drive(news, **kept)) *kept = &news;
      }
    }
  }
}

void DriveStates::put_drive(Json& json, DiskId disk) const {
  static const wire::DriveNews none;
  const map::Disk& row = map_.disks.at(disk);
  const auto found = of_disk_.find(disk);
  const wire::DriveNews& news = found == of_disk_.end() ? none : *found->second;
  json.key("drive").begin_object();
  if (const std::string_view way = way_without_drive(row); !way.empty())
    json.put("way", way);
  else if (!asks_for_direct(row) || news.way == wire::DriveWay::kernel)
    json.put("way", "kernel");
  else
    json.put("way", news.way == wire::DriveWay::direct ? "direct" : "unknown");
  json.put("serial", news.serial).put("health", drive_health_word(news));
  put_if_known(json, "wearPercent", news.is_known ? news.wear_percent : std::nullopt);
  put_if_known(json, "celsius", news.is_known ? news.celsius : std::nullopt);
  json.end_object();
}

void DriveStates::put_summary(Json& json) const {
  uint64_t direct = 0;
  std::optional<uint16_t> wear;
  std::set<DiskId> unknown;
  for (const auto& [key, drive] : drives_) {
    direct += drive.news->way == wire::DriveWay::direct;
    if (drive.news->is_known)
      wear = std::max(wear, drive.news->wear_percent);
    else
      unknown.insert(drive.disks.begin(), drive.disks.end());
  }
  for (const auto& [id, disk] : map_.disks)
    if (!of_disk_.contains(id) && way_without_drive(disk).empty()) unknown.insert(id);
  json.key("drives").begin_object().put_number("all", drives_.size()).put_number("direct", direct);
  put_if_known(json, "highestWearPercent", wear);
  json.put_number("disksUnknown", unknown.size()).end_object();
}

void DriveStates::find(Findings& findings) const {
  find_ill(FindingCode::drive_failing, &wire::DriveNews::failing, "failing", findings);
  find_ill(FindingCode::drive_worn, &wire::DriveNews::worn, "worn", findings);
  find_ill(FindingCode::drive_hot, &wire::DriveNews::hot, "hot", findings);
  find_by_kernel(findings);
}

void DriveStates::find_ill(FindingCode code, std::string wire::DriveNews::*why, const char* word,
                           Findings& findings) const {
  size_t count = 0;
  std::set<DiskId> unnamed;
  for (const auto& [key, drive] : drives_) {
    if ((drive.news->*why).empty()) continue;
    if (++count > drives_shown_max) {
      unnamed.insert(drive.disks.begin(), drive.disks.end());
      continue;
    }
    findings
        .warn(code, fmt::format("drive {} on node {}, with disk{} {}, is {}: {}", key.second,
                                key.first, drive.disks.size() == 1 ? "" : "s",
                                some_numbers(drive.disks), word, drive.news->*why))
        .of_disks(drive.disks);
  }
  if (count > drives_shown_max)
    findings
        .warn(code,
              fmt::format("{} drives in all are {}: run sp-drive list on the nodes", count, word))
        .of_disks(unnamed);
}

// One finding for each reason.
void DriveStates::find_by_kernel(Findings& findings) const {
  std::map<std::string, std::vector<std::string>> by_reason;
  std::map<std::string, std::set<DiskId>> disks_by_reason;
  const auto is_asked = [this](DiskId id) { return asks_for_direct(map_.disks.at(id)); };
  for (const auto& [key, drive] : drives_) {
    if (drive.news->way != wire::DriveWay::kernel || std::ranges::none_of(drive.disks, is_asked))
      continue;
    // The drive service knows the reason only if the server has asked it since its start.
    std::string why = drive.news->why_kernel;
    if (why.empty()) why = "the log of the server has the reason";
    by_reason[why].push_back(fmt::format("{} on node {}", key.second, key.first));
    disks_by_reason[why].insert(drive.disks.begin(), drive.disks.end());
  }
  for (const auto& [why, drives] : by_reason)
    findings
        .note(FindingCode::drive_by_kernel,
              fmt::format("the kernel drives {}, though sp.toml asks for the direct way: {}",
                          some_of(drives), why))
        .of_disks(disks_by_reason[why]);
}

}  // namespace sp::mgmt
