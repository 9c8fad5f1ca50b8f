// Init: makes a device or file a disk of a cluster, and refuses what holds something, or is in use,
// unless that was named.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "storage/disk/probe.h"

namespace sp::disk {

struct InitRequest {
  std::string path;
  ClusterId cluster = 0;
  DiskId disk = 0;
  std::optional<uint64_t> create_bytes;  // make this file; it must not exist
  bool write_in_full = true;
  bool dry_run = false;     // everything but writing
  bool clear_only = false;  // check it and remove the marks of others, but make no disk: for parts
  std::vector<std::string> overwrite;  // names of Holdings that may be lost
  std::function<void(uint64_t done, uint64_t total)> progress;
  std::optional<KeyHolders> encrypt_for{};
  JournalBinding journal{};  // of the new disk
  // Make a journal instead: for `disk`, or a spare one if that is 0. Of the superblock that is
  // yielded, only the cluster, the disk, the size and the uuid of the journal are set.
  bool as_journal = false;
};

// Code::refused names what the device holds and the words that allow losing it; Code::exists,
// Code::not_found: the file. With dry_run, the superblock that would have been written (its uuid
// 0). A device with more room than a disk can use gets a warning in the log.
void initialise(io::Host& host, const InitRequest& request,
                Callback<void(Result<Superblock>)> done);

// Why this device must not be formatted, if so. Pure.
Status may_overwrite(const std::string& path, const std::vector<Holding>& holds,
                     const std::vector<std::string>& allowed);

}  // namespace sp::disk
