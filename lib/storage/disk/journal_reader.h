// Finding a journal, and reading the records that its disk needs. Nothing is written.
// The disks outlive a call, or drop their completions. Thread rule: one reactor.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "platform/io/counted_disk.h"
#include "storage/disk/journal_format.h"
#include "storage/disk/superblock.h"

namespace sp::disk::journal {

// The newer of the two. Code::not_found: the device is no journal.
void read_anchor(io::Disk& device, std::function<void(Result<Anchor>)> done);

// Writes one anchor after the other, so that a crash leaves one of them.
void write_anchors(io::Disk& device, const Anchor& anchor, std::function<void(Status)> done);

struct Found {
  std::string path;
  std::shared_ptr<io::Disk> device;
  Anchor anchor;
  std::shared_ptr<const io::DiskCounts> counts{};  // of the device
};
// Opens the first of `paths` whose anchor `check` accepts. Others are not locked meanwhile, because
// they may be the journals of other disks. The error is that of the first path.
void find(io::Host& host, std::vector<std::string> paths, io::OpenOptions::Mode mode,
          std::function<Status(const Anchor&)> check, std::function<void(Result<Found>)> done);

// All records from the tail on, for a disk whose journal is in use. Code::damaged: the journal
// lacks records that were acknowledged, or belongs to another state of the disk.
void read_records(io::Disk& drive, const Superblock& superblock, const Found& journal,
                  std::function<void(Result<std::vector<Record>>)> done);

}  // namespace sp::disk::journal
