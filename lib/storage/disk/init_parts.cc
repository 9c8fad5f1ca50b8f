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
    const auto id = static_cast<DiskId>(request.as_journal ? 0 : request.disk + index);
    disks.push_back(
        {drive.part_path(index), {.cluster = request.cluster, .disk = id, .layout = *layout}});
  }
  return disks;
}

// Before the table is written: a refusal then leaves the drive as it was.
Status check_future_parts(const InitRequest& request, const WholeDrive& drive,
                          const std::vector<Part>& parts) {
  for (size_t index = 0; index < parts.size(); ++index) {
    SP_TRY(const auto holds, drive.holdings_of(parts[index]));
    SP_CHECK(may_overwrite(fmt::format("the place of part {} on {}", index + 1, request.path),
                           holds, request.overwrite));
  }
  return {};
}

// The first parts, if an interrupted run has made them and they are not to be overwritten.
Result<std::vector<Superblock>> made_earlier(const InitRequest& request, const WholeDrive& drive,
                                             const std::vector<Part>& parts) {
  std::vector<Superblock> made;
  for (const Part& part : parts) {
    SP_TRY(const auto holds, drive.holdings_of(part));
    if (may_overwrite(request.path, holds, request.overwrite).ok()) return made;
    const Superblock& there = holds.front().superblock;
    if (there.cluster != request.cluster || there.disk != request.disk + made.size() ||
        there.keys.in_use() != request.encrypt_for.has_value())
      return made;
    made.push_back(there);
  }
  return std::vector<Superblock>();  // that run was complete
}

Status initialise_each(InitRequest request, bool dry_run, std::span<MadeDisk> disks,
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
    whole.dry_run = true;
    SP_CHECK(initialise_now(whole));
    SP_CHECK(check_future_parts(request, drive, parts));
    if (request.dry_run) return disks;
    whole.dry_run = false;
    SP_CHECK(initialise_now(whole));
  }
  if (!request.dry_run) SP_CHECK(drive.lock());
  if (!has_parts) SP_CHECK(drive.write_table(parts));
  SP_TRY(const std::vector<Superblock> kept, made_earlier(request, drive, parts));
  for (size_t index = 0; index < kept.size(); ++index) disks[index].superblock = kept[index];
  const std::span rest = std::span(disks).subspan(kept.size());
  SP_CHECK(initialise_each(request, true, rest, initialise_now));
  if (request.dry_run) return disks;
  Status formatted = initialise_each(request, false, rest, initialise_now);
  drive.announce(parts.size());
  SP_CHECK(std::move(formatted));
  return disks;
}

}  // namespace sp::disk
