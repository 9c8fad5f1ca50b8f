// What the files of JournalDisk share. For journal_*.cc only.
#pragma once
#include "storage/disk/journal_disk.h"

namespace sp::disk {

// A write, a flush, or a read that the hard disk cannot answer alone.
struct JournalDisk::Call {
  uint64_t offset = 0;
  std::vector<Bytes> pieces;
  io::Durable durable = io::Durable::no;
  io::Instant asked;
  // Its pages that have yet to go into a record, the first one last.
  std::vector<std::pair<uint64_t, const std::byte*>> unrecorded;
  uint32_t parts_open = 0;
  Status status;
  MutableBytes into;
  std::vector<journal::Page> newer;  // of a read
  io::DiskDone done;
};

struct JournalDisk::Batch {
  uint64_t end = 0;  // it has the records before this position
  io::Instant begun;
  std::vector<journal::Page> pages;
  size_t given = 0, written = 0;
  uint32_t commands_open = 0;
  std::optional<uint64_t> awaits_flushes_up_to;
};

// Goes with each completion that a device or the reactor holds. If that drops it, the completions
// of the callers are dropped too, because they may hold the owner of this disk.
class JournalDisk::Ticket {
 public:
  Ticket(JournalDisk& disk, bool is_for_flash)
      : disk_(is_for_flash ? disk.flash_self_ : disk.self_) {
    if (!is_for_flash) disk.tickets_++;
  }
  Ticket(Ticket&&) noexcept = default;
  Ticket& operator=(Ticket&&) = delete;
  ~Ticket() {
    if (JournalDisk* const disk = take()) disk->drop_calls();
  }
  JournalDisk* take() {  // null: the disk is gone, or has closed the flash that this is for
    const auto disk = std::exchange(disk_, {}).lock();
    if (disk && disk == (*disk)->self_) (*disk)->tickets_--;
    return disk ? *disk : nullptr;
  }

 private:
  std::weak_ptr<JournalDisk*> disk_;
};

template <class Function>
io::DiskDone JournalDisk::ticket(Function function, bool is_for_flash) {
  return [ticket = Ticket(*this, is_for_flash),
          function = std::move(function)](const Status& status) mutable {
    if (ticket.take() != nullptr) function(status);
  };
}

}  // namespace sp::disk
