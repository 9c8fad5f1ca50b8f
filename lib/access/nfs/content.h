// What a volume holds, as far as its first block says, and whether it holds anything at all.
//
// A file system is made only on a volume that begins with the share's *mark*. The mark is written
// on a blank volume, or on one that was given up in so many words; the file system's first block
// replaces it when all others are there. So any node can go on after an interrupted mkfs.
#pragma once
#include <cstdint>
#include <memory>
#include <string>

#include "access/client/block_device.h"
#include "access/client/survey.h"
#include "platform/base/buffer.h"
#include "platform/base/callback.h"

namespace sp::share {

struct Content {
  enum class Kind : uint8_t { blank, marked, ext4, xfs, ext2, partitions, other };
  Kind kind = Kind::other;
  uint32_t block_bytes = 0;  // these of a file system
  uint64_t blocks = 0;
  uint8_t inodes_percent = 0;  // XFS
};

Buffer mark_of(const std::string& share_id);  // one block
// Never Kind::blank: one block cannot say that.
Content content_of(Bytes first_block, const std::string& share_id);
// Code::refused, with what to do, unless it can be served or made a file system.
Status check_usable(Content::Kind kind);

// Reads the first block, and asks the servers whether any block has content. The device goes first.
class Inspection {
 public:
  // `found` runs in a later turn, or never when the device goes before.
  Inspection(client::BlockDevice& device, std::string share_id,
             Callback<void(Result<Content>)> found);

 private:
  void first_read();
  void look_from(uint32_t object);

  client::BlockDevice& device_;
  std::string share_id_;
  Callback<void(Result<Content>)> found_;
  uint32_t objects_;
  Buffer first_;
  std::shared_ptr<client::Survey> survey_;
  client::ObjectBlocks blocks_;
};

}  // namespace sp::share
