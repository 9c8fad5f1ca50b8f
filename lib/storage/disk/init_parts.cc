#include "storage/disk/init_parts.h"

#include <fmt/format.h>

#include "platform/base/limits.h"
#include "storage/disk/whole_drive.h"

namespace sp::disk {

namespace {

Result<std::vector<MadeDisk>> plan_disks(const InitRequest& request, const WholeDrive& drive,
                                         const std::vector<Part>& parts) {
  const uint64_t each = parts.front().size_bytes;
  auto layout = plan_layout(each);
  if (!layout.ok()) {
    return Error(layout.error().code(),
                 fmt::format("{} in {} parts: {}: give --parts {}", request.path, parts.size(),
                             layout.error().message(), parts_advised(drive.size_bytes())));
  }
  std::vector<MadeDisk> disks;
  for (size_t index = 0; index < parts.size(); ++index) {
    const auto id = static_cast<DiskId>(request.disk + index);
    disks.push_back(
        {drive.part_path(index), {.cluster = request.cluster, .disk = id, .layout = *layout}});
  }
  return disks;
}

Status initialise_each(InitRequest request, bool dry_run, std::vector<MadeDisk>& disks,
                       const InitialiseNow& initialise_now) {
  request.dry_run = dry_run;
  for (MadeDisk& disk : disks) {
    request.path = disk.path;
    request.disk = disk.superblock.disk;
    SP_TRY(disk.superblock, initialise_now(request));
  }
  return {};
}

}  // namespace

Result<std::vector<MadeDisk>> initialise_parts(const InitRequest& request, uint32_t count,
                                               const InitialiseNow& initialise_now) {
  if (request.disk + count > limits::disks_max) {
    return Error(Code::invalid, fmt::format("{} parts from id {} on go beyond the last id, {}",
                                            count, request.disk, limits::disks_max - 1));
  }
  SP_TRY(WholeDrive drive, WholeDrive::open(request.path));
  SP_CHECK(drive.check_part_count(count));
  SP_TRY(const std::vector<Part> parts, plan_parts(drive.size_bytes(), count));
  SP_TRY(std::vector<MadeDisk> disks, plan_disks(request, drive, parts));

  const bool has_parts = drive.has(parts);
  if (!has_parts) {
    InitRequest whole = request;
    whole.clear_only = true;
    SP_CHECK(initialise_now(whole));
    if (request.dry_run) return disks;
  }
  if (!request.dry_run) SP_CHECK(drive.lock());
  if (!has_parts) SP_CHECK(drive.write_table(parts));
  SP_CHECK(initialise_each(request, true, disks, initialise_now));
  if (!request.dry_run) SP_CHECK(initialise_each(request, false, disks, initialise_now));
  return disks;
}

}  // namespace sp::disk
