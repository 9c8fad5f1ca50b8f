// Makes a device a journal (journal_disk.h) that no disk has used yet.
#pragma once
#include <functional>

#include "platform/io/disk.h"
#include "storage/disk/journal_format.h"

namespace sp::disk::journal {

// Code::invalid names the smallest size.
Status check_size(uint64_t device_bytes);

// Also clears the ring, and the places of a disk's superblocks. The device outlives the call.
void format(io::Disk& device, const Anchor& anchor, std::function<void(Status)> done);

}  // namespace sp::disk::journal
