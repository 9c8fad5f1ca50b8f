#include "storage/disk/unlock.h"

#include "storage/disk/conversion.h"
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
    if (!chosen->keys.in_use()) return succeed();
    if (Status known = check_minor(*chosen, Versions().disk_minor_newest); !known.ok())
      return end(std::move(known));
    auto key = unseal_disk_key(*chosen, keys_);
    if (!key.ok()) return end(std::move(key).error());
    copies_differ_ = copies.first.ok() && copies.last.ok() &&
                     copies.first->keys.generation != copies.last->keys.generation;
    if (chosen->keys.converting != 0)
      return resume_conversion(disk_, *chosen, *key, purpose_ == UnlockFor::writing,
                               then(&Unlocking::repair_superblocks));
    disk_.use_key(*key, last_boundary(chosen->layout));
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
  bool copies_differ_ = false;
};

}  // namespace

void unlock(CipherDisk& disk, const Keyring& keys, UnlockFor purpose,
            std::function<void(const Unlocked&)> done) {
  std::make_shared<Unlocking>(disk, keys, purpose, std::move(done))->start();
}

}  // namespace sp::disk
