// How StoreImpl raises a disk of format 1.2 to 1.3 while it serves. What a disk of 1.2 holds is
// valid in 1.3, so only the superblocks change. Nothing of the new format is written before both
// of them are durable.
#include "platform/base/probe.h"
#include "storage/disk/rewrite_superblocks.h"
#include "storage/store/store_impl.h"

namespace sp::store {

void StoreImpl::raise_format() {
  if (superblock_.minor != disk::index_minor_least || raise_ != Raise::no) return;
  if (options_.verify_only || options_.disk_minor_newest < caps_minor_least) return;
  raise_ = Raise::wanted;
  wake();
}

// Between two rounds. True: the superblocks are being written, and calls wait for that.
bool StoreImpl::raises_now() {
  if (raise_ != Raise::wanted) return raise_ == Raise::writing;
  if (!reclaimer_.is_idle() || saver_.active() || saved_.whole) return false;
  raise_ = Raise::writing;
  disk::Superblock raised = superblock_;
  raised.minor = caps_minor_least;
  disk::rewrite_superblocks(*disk_, raised, [this](Status status) {
    if (failure_) return;
    if (!status.ok()) return fail(std::move(status).error().with("raising the format of the disk"));
    SP_PROBE(store_format_raised);
    raise_ = Raise::no;
    adopt_format_3();
    host_.log.info("disk has format 1.3", {{"disk", superblock_.disk}});
    pump();
  });
  return true;
}

// The next round is sealed, since no lanes are named yet.
void StoreImpl::adopt_format_3() {
  superblock_.minor = caps_minor_least;
  state_.table().use_owned_bits();
}

}  // namespace sp::store
