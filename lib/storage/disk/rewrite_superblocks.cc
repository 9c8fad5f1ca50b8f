#include "storage/disk/rewrite_superblocks.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/planted.h"

namespace sp::disk {

namespace {

class SuperblockRewrite : public std::enable_shared_from_this<SuperblockRewrite> {
 public:
  SuperblockRewrite(io::Disk& disk, const Superblock& superblock, io::DiskDone done)
      : disk_(disk),
        page_(Buffer::copy_of(encode_superblock(superblock))),
        done_(std::move(done)) {}

  void start() {
    read_superblock_copies(disk_, [self = shared_from_this()](Result<SuperblockCopies> copies) {
      if (!copies.ok()) return self->done_.call_once(std::move(copies).error());
      self->plan(*copies);
      self->write_next();
    });
  }

 private:
  bool is_as_wanted(const Result<Superblock>& copy) const {
    return copy.ok() && std::ranges::equal(encode_superblock(*copy), page_.bytes());
  }

  // The last copy goes where it is looked for, also on a device that has grown.
  void plan(const SuperblockCopies& copies) {
    const uint64_t last = (disk_.size_bytes() / superblock_bytes - 1) * superblock_bytes;
    if (!is_as_wanted(copies.first)) offsets_.push_back(0);
    if (!is_as_wanted(copies.last)) offsets_.push_back(last);
    if (!copies.last.ok() && !SP_PLANTED_BUG(disk_rewrites_whole_superblock_first))
      std::reverse(offsets_.begin(), offsets_.end());
    // The copy at the former end of such a device must not keep the keys of an earlier day.
    const Superblock wanted = decode_superblock(page_.bytes()).value();
    const uint64_t former_last = wanted.layout.device_bytes - superblock_bytes;
    if (wanted.keys.in_use() && former_last != last) offsets_.push_back(former_last);
  }

  void write_next() {
    if (written_ == offsets_.size()) return done_.call_once(Status{});
    const Bytes page = page_.bytes();
    disk_.write_gathered(
        offsets_[written_++], {&page, 1}, io::Durable::yes,
        [self = shared_from_this()](Status status) {
          if (status.ok()) return self->write_next();
          self->done_.call_once(std::move(status).error().with("writing a superblock"));
        });
  }

  io::Disk& disk_;
  Buffer page_;
  io::DiskDone done_;
  std::vector<uint64_t> offsets_;
  size_t written_ = 0;
};

}  // namespace

void rewrite_superblocks(io::Disk& disk, const Superblock& superblock, io::DiskDone done) {
  std::make_shared<SuperblockRewrite>(disk, superblock, std::move(done))->start();
}

}  // namespace sp::disk
