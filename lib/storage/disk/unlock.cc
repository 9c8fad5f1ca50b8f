#include "storage/disk/unlock.h"

#include "storage/disk/conversion.h"
#include "storage/disk/journal_disk.h"
#include "storage/disk/rewrite_superblocks.h"

namespace sp::disk {

namespace {

class Unlocking : public std::enable_shared_from_this<Unlocking> {
 public:
  Unlocking(CipherDisk& disk, Keyring keys, UnlockFor purpose,
            std::function<void(const Unlocked&)> done)
      : disk_(disk), keys_(std::move(keys)), purpose_(purpose), done_(std::move(done)) {}

  void start() {
    read_superblock_copies(disk_, [self = shared_from_this()](Result<SuperblockCopies> copies) {
      if (!copies.ok()) return self->end(std::move(copies).error());
      self->take_key(*copies);
    });
  }

 private:
  ConversionDone then(void (Unlocking::*next)()) {
    return [self = shared_from_this(), next](Status status) {
      if (!status.ok()) return self->end(std::move(status));
      ((*self).*next)();
    };
  }

  void take_key(const SuperblockCopies& copies) {
    auto chosen = choose_superblock(copies, disk_.size_bytes());
    if (!chosen.ok()) return end(std::move(chosen).error());
    superblock_ = *chosen;
    if (Status known = check_minor(*chosen, Versions().disk_minor_newest);
        !known.ok() && (chosen->keys.in_use() || chosen->journal.uuid != 0))
      return end(std::move(known));
    if (chosen->keys.in_use()) {
      auto key = unseal_disk_key(*chosen, keys_);
      if (!key.ok()) return end(std::move(key).error());
      key_ = *key;
    }
    copies_differ_ = copies.first.ok() && copies.last.ok() &&
                     copies.first->keys.generation != copies.last->keys.generation;
    if (disk_.journal() == nullptr) return use_key();
    disk_.journal()->open(*chosen, keys_.journals, purpose_ == UnlockFor::writing,
                          then(&Unlocking::use_key));
  }

  void use_key() {
    if (!superblock_->keys.in_use()) return succeed();
    if (superblock_->keys.converting != 0)
      return resume_conversion(disk_, *superblock_, key_, purpose_ == UnlockFor::writing,
                               then(&Unlocking::repair_superblocks));
    disk_.use_key(key_, last_boundary(superblock_->layout));
    repair_superblocks();
  }

  // Nothing may be encrypted while a copy, even one that is unreadable now, says that nothing is.
  void repair_superblocks() {
    if (purpose_ == UnlockFor::reading) return succeed();
    if (!copies_differ_ && disk_.boundary() != first_boundary) return complete_zone();
    rewrite_superblocks(disk_.device(), *superblock_, then(&Unlocking::complete_zone));
  }

  void complete_zone() {
    if (disk_.zone_sums().empty()) return succeed();
    convert_zone(disk_, *superblock_, zone_bytes_max, then(&Unlocking::succeed));
  }

  void succeed() { end({}); }
  void end(Status status) { done_({superblock_, std::move(status)}); }

  CipherDisk& disk_;
  Keyring keys_;
  UnlockFor purpose_;
  std::function<void(const Unlocked&)> done_;
  std::optional<Superblock> superblock_;
  crypto::Key key_{};
  bool copies_differ_ = false;
};

}  // namespace

std::unique_ptr<CipherDisk> stack_on(io::Host& host, std::unique_ptr<io::Disk> drive) {
  return std::make_unique<CipherDisk>(host.reactor,
                                      std::make_unique<JournalDisk>(host, std::move(drive)));
}

bool has_its_journal(const io::Disk& disk, const Superblock& superblock) {
  if (!superblock.journal.is_in_use()) return true;
  const auto* const top = dynamic_cast<const CipherDisk*>(&disk);
  return top != nullptr && top->journal() != nullptr && top->journal()->is_open();
}

void unlock(CipherDisk& disk, const Keyring& keys, UnlockFor purpose,
            std::function<void(const Unlocked&)> done) {
  std::make_shared<Unlocking>(disk, keys, purpose, std::move(done))->start();
}

}  // namespace sp::disk
