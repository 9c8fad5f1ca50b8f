#include "health/sheet_file_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <filesystem>

#include "health/sheet_json.h"
#include "platform/io/linux/file_lock.h"
#include "platform/os/replace_file_linux.h"

namespace sp::health {

namespace {

constexpr int64_t look_interval_ms = 1000;

// Also one from the future, which is of another boot.
bool is_forgotten(const Sheet& sheet, int64_t now_ms) {
  return sheet.written_ms > now_ms || now_ms - sheet.written_ms > day_ms;
}

}  // namespace

int64_t boot_ms() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return int64_t{now.tv_sec} * 1000 + now.tv_nsec / 1'000'000;
}

std::string drives_folder() {
  const char* const folder = std::getenv("SP_DRIVES_DIR");
  return folder != nullptr && *folder != '\0' ? folder : "/run/sp/drives";
}

std::string sheet_path(ClusterId cluster, NodeId node) {
  return fmt::format("{}/health-{:016x}-{}.json", drives_folder(), cluster, node);
}

Status write_sheet(const std::string& path, const Sheet& sheet) {
  std::error_code ignored;  // the write says what is wrong
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
  return os::replace_file(path, sheet_json(sheet),
                          {.mode = 0644, .durability = os::Durability::cached});
}

Sheet read_sheet(const std::string& path) {
  const io::OwnedFd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  struct stat status {};
  if (file.get() < 0 || ::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode) ||
      status.st_size > off_t{sheet_bytes_max})
    return {};
  std::string text(static_cast<size_t>(status.st_size), '\0');
  if (::read(file.get(), text.data(), text.size()) != status.st_size) return {};
  Result<Sheet> sheet = parse_sheet(text);
  return sheet.ok() && !is_forgotten(*sheet, boot_ms()) ? std::move(*sheet) : Sheet();
}

void Reporter::add_to(wire::Report& report, const map::Map& map) {
  if (boot_ms() >= next_look_ms_) {
    next_look_ms_ = boot_ms() + look_interval_ms;
    struct stat status {};
    ::stat(path_.c_str(), &status);  // a file that is missing has the version 0
    const std::pair<uint64_t, int64_t> version{
        status.st_ino, int64_t{status.st_ctim.tv_sec} * 1'000'000'000 + status.st_ctim.tv_nsec};
    if (std::exchange(version_, version) != version) sheet_ = read_sheet(path_);
  }
  const int64_t now_ms = boot_ms();
  if (sheet_.drives.empty() || is_forgotten(sheet_, now_ms)) return;
  std::vector<HeldDisk> disks;
  for (const wire::DiskReport& disk : report.disks)
    if (const auto row = map.disks.find(disk.disk); row != map.disks.end())
      disks.push_back({disk.disk, row->second.device, row->second.serial});
  report.news.drives = news_of(sheet_, disks, now_ms);
}

}  // namespace sp::health
