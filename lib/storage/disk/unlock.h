// Unlock: the first step of whoever opens a disk. It reads the superblock and, if the disk is
// encrypted, gives the CipherDisk its key. A locked disk is never written to.
// The disk outlives the call, or drops its completions. Thread rule: one reactor.
#pragma once
#include <functional>
#include <optional>

#include "storage/disk/cipher_disk.h"
#include "storage/disk/superblock.h"

namespace sp::disk {

// For writing, it also completes a change of keys or a zone that a crash has interrupted.
enum class UnlockFor { reading, writing };

struct Unlocked {
  std::optional<Superblock> superblock;  // also of a locked disk
  Status status;                         // as of read_superblock; Code::not_authorised: locked
};

void unlock(CipherDisk& disk, const Keyring& keys, UnlockFor purpose,
            std::function<void(const Unlocked&)> done);

}  // namespace sp::disk
