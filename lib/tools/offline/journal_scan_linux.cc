#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "platform/io/drive_name.h"
#include "platform/io/linux/file_lock.h"
#include "storage/disk/discover.h"
#include "storage/disk/journal_format.h"
#include "tools/offline/journal_scan.h"

namespace sp {

namespace {

// Without a lock, which a server would have. Both anchors name the same disk.
Result<disk::journal::Anchor> anchor_at(const std::string& path) {
  const io::OwnedFd fd(open(io::file_below(path).c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (fd.get() < 0) return io::system_error(path, "open", errno);
  posix_fadvise(fd.get(), 0, 0, POSIX_FADV_DONTNEED);  // servers write past the cache
  for (const uint64_t offset : disk::journal::anchor_offsets) {
    std::array<std::byte, disk::journal::page_bytes> page{};
    if (pread(fd.get(), page.data(), page.size(), static_cast<off_t>(offset)) != std::ssize(page))
      continue;
    if (const auto anchor = disk::journal::decode_anchor(page)) return *anchor;
  }
  return Error(Code::not_found, path + " is no journal");
}

}  // namespace

Status list_journals(std::vector<std::string> paths, const cli::OutputOptions& output) {
  const bool are_named = !paths.empty();
  if (!are_named) {
    SP_TRY(const auto devices, disk::discover_devices());
    for (const disk::Device& device : devices) paths.push_back(device.path);
  }
  cli::Table table(
      {{"device", "DEVICE"}, {"disk", "DISK"}, {"cluster", "CLUSTER"}, {"size", "SIZE"}});
  Status outcome;
  bool has_found = false;
  for (const std::string& path : paths) {
    const auto anchor = anchor_at(path);
    if (!anchor.ok()) {
      if (are_named && outcome.ok()) outcome = anchor.error();
      continue;
    }
    has_found = true;
    table.add({path, uint64_t{anchor->disk}, fmt::format("{:016x}", anchor->cluster),
               cli::Bytes64{anchor->ring_pages * disk::journal::page_bytes}});
  }
  table.print(output);
  if (outcome.ok() && !has_found) return Error(Code::not_found, "there is no journal");
  return outcome;
}

}  // namespace sp
