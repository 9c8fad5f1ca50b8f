#include "storage/upkeep/metadata_scrub.h"

#include "storage/disk/rewrite_superblocks.h"
#include "storage/upkeep/encrypter.h"

namespace sp::upkeep {

void count_errors(LocalDisk& disk, uint64_t count) {
  disk::DiskNotes notes = disk.keeper->notes();
  notes.errors += count;
  disk.keeper->note(notes);
}

void MetadataScrub::restart() {
  next_ = Next::superblocks;
  place_ = {};
}

void MetadataScrub::step(uint32_t pages, std::function<void()> done) {
  done_ = std::move(done);
  switch (next_) {
    case Next::superblocks: next_ = Next::state_copy; return verify_superblocks();
    case Next::state_copy:
      next_ = Next::store;
      return disk_.keeper->verify(lifetime_.guard([this](bool is_intact) {
        if (!is_intact) note_damaged("the copy of the agreed state");
        end_step();
      }));
    case Next::store:
      return store::scrub_metadata(*disk_.store, place_, pages,
                                   lifetime_.guard([this](store::ScrubPlace next) {
                                     place_ = next;
                                     end_step();
                                   }));
  }
}

// The store writes both superblocks when it raises format 1.2, and a busy Encrypter does so when it
// ends. A repair must not overtake these writes.
void MetadataScrub::verify_superblocks() {
  if (disk_.store->format_minor() == disk::index_minor_least ||
      (encrypter_ != nullptr && !encrypter_->hold()))
    return end_step();
  disk::read_superblock_copies(
      disk_.store->device(), lifetime_.guard([this](const Result<disk::SuperblockCopies>& copies) {
        take_superblocks(copies);
      }));
}

void MetadataScrub::take_superblocks(const Result<disk::SuperblockCopies>& copies) {
  if (!copies.ok() || (copies->first.ok() && copies->last.ok())) return release_superblocks();
  note_damaged("a superblock");
  // If neither is ours, somebody else has written to the device.
  const Result<disk::Superblock>& intact = copies->first.ok() ? copies->first : copies->last;
  if (!intact.ok() || intact->uuid != disk_.uuid) return release_superblocks();
  disk::rewrite_superblocks(disk_.store->device(), *intact,
                            lifetime_.guard([this](const Status&) { release_superblocks(); }));
}

void MetadataScrub::release_superblocks() {
  if (encrypter_ != nullptr) encrypter_->release();
  end_step();
}

void MetadataScrub::note_damaged(const char* what) {
  count_errors(disk_, 1);
  context_.host.log.warning("damaged metadata found", {{"disk", disk_.id}, {"what", what}});
}

}  // namespace sp::upkeep
