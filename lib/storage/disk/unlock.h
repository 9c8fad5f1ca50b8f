// Unlock: the first step of whoever opens a disk. It reads the superblock, opens the journal if
// there is one, and gives the CipherDisk its key if the disk is encrypted.
// A locked disk is never written to.
// The disk outlives the call, or drops its completions. Thread rule: one reactor.
#pragma once
#include <functional>
#include <optional>

#include "storage/disk/cipher_disk.h"
#include "storage/disk/journal_disk.h"
#include "storage/disk/superblock.h"

namespace sp::disk {

// A drive with all that may lie between it and a store.
std::unique_ptr<CipherDisk> stack_on(io::Host& host, std::unique_ptr<io::Disk> drive);
// Whether a store would miss nothing on this disk: unlock() has opened the journal that it needs.
bool has_its_journal(const io::Disk& disk, const Superblock& superblock);
// Why the disk is open without the journal that it needs. Null: it lacks nothing.
const Error* journal_lack(const io::Disk& disk);

// For writing, it also completes a change of keys or a zone that a crash has interrupted.
// Serving is writing, but a disk whose journal is of no use opens too, and stays unchanged.
enum class UnlockFor { reading, writing, serving };

struct Unlocked {
  std::optional<Superblock> superblock;  // also of a locked disk
  Status status;                         // as of read_superblock and JournalDisk::open;
                                         // Code::not_authorised: locked
};

void unlock(CipherDisk& disk, const Keyring& keys, UnlockFor purpose,
            std::function<void(const Unlocked&)> done);

}  // namespace sp::disk
