#include "access/nfs/content.h"

#include <algorithm>
#include <cstring>

#include "platform/base/limits.h"

namespace sp::share {

namespace {

constexpr uint64_t xfs_magic = 0x58465342, ext_magic = 0xef53;
constexpr size_t ext_superblock = 1024;
constexpr uint64_t ext_has_journal = 0x4, ext_64bit = 0x80;

uint64_t little(Bytes block, size_t at, size_t size) {
  uint64_t value = 0;
  while (size > 0) value = value << 8 | std::to_integer<uint64_t>(block[at + --size]);
  return value;
}

uint64_t big(Bytes block, size_t at, size_t size) {
  uint64_t value = 0;
  for (size_t i = 0; i < size; ++i) value = value << 8 | std::to_integer<uint64_t>(block[at + i]);
  return value;
}

// A GPT has such an entry too. Whoever makes a partition table may leave an old superblock behind.
bool has_partitions(Bytes block) {
  if (big(block, 510, 2) != 0x55aa) return false;
  for (size_t entry = 446; entry < 510; entry += 16)
    if (big(block, entry + 4, 1) != 0) return true;
  return false;
}

}  // namespace

Buffer mark_of(const std::string& share_id) {
  const std::string text = "sp-nfs is making a file system here, for share " + share_id + "\n";
  Buffer mark = Buffer::zeroed(limits::block_bytes);
  std::memcpy(mark.data(), text.data(), std::min(text.size(), mark.size()));
  return mark;
}

Content content_of(Bytes block, const std::string& share_id) {
  using Kind = Content::Kind;
  if (std::ranges::equal(block, mark_of(share_id).bytes())) return {Kind::marked};
  if (has_partitions(block)) return {Kind::partitions};
  if (big(block, 0, 4) == xfs_magic && big(block, 4, 4) >= 512)
    return {Kind::xfs, static_cast<uint32_t>(big(block, 4, 4)), big(block, 8, 8),
            static_cast<uint8_t>(big(block, 127, 1))};
  const Bytes ext = block.subspan(ext_superblock);
  const uint64_t shift = little(ext, 0x18, 4);
  if (little(ext, 0x38, 2) != ext_magic || shift > 6) return {Kind::other};
  if ((little(ext, 0x5c, 4) & ext_has_journal) == 0) return {Kind::ext2};
  const uint64_t high = (little(ext, 0x60, 4) & ext_64bit) != 0 ? little(ext, 0x150, 4) : 0;
  return {Kind::ext4, 1024u << shift, high << 32 | little(ext, 4, 4)};
}

Status check_usable(Content::Kind kind) {
  const std::string or_erase = ", or create the share with --erase, which destroys what is there";
  switch (kind) {
    case Content::Kind::ext2:
      return Error(Code::refused,
                   "the file system of its volume has no journal, so it would not survive the "
                   "death of a node; add one with 'tune2fs -j'" +
                       or_erase);
    case Content::Kind::partitions:
      return Error(Code::refused,
                   "its volume has a partition table; share one that is a file system as a whole" +
                       or_erase);
    case Content::Kind::other:
      return Error(
          Code::refused,
          "its volume holds data that are neither ext4 nor XFS; share another one" + or_erase);
    default: return {};
  }
}

Inspection::Inspection(client::BlockDevice& device, std::string share_id,
                       Callback<void(Result<Content>)> found)
    : device_(device),
      share_id_(std::move(share_id)),
      found_(std::move(found)),
      objects_(static_cast<uint32_t>((device.size_bytes() - 1) / limits::object_bytes + 1)),
      first_(Buffer::allocate(limits::block_bytes)) {
  device_.read(0, first_.mutable_bytes(), [this](Status status) {
    if (!status.ok()) return found_.call_once(std::move(status).error());
    first_read();
  });
}

void Inspection::first_read() {
  const Content content = content_of(first_.bytes(), share_id_);
  if (content.kind != Content::Kind::other || device_.inventory() == nullptr)
    return found_.call_once(content);
  survey_ = std::make_shared<client::Survey>(*device_.inventory(), 0, objects_, 0);
  survey_->run([this](Status status) {
    if (!status.ok()) return found_.call_once(std::move(status).error());
    look_from(0);
  });
}

void Inspection::look_from(uint32_t object) {
  if (object < objects_) object = survey_->next(object);
  if (object >= objects_) return found_.call_once(Content{Content::Kind::blank});
  device_.inventory()->look_up(object, 0, blocks_, [this, object](Status status) {
    if (!status.ok()) return found_.call_once(std::move(status).error());
    if (blocks_.content.any()) return found_.call_once(Content{Content::Kind::other});
    look_from(object + 1);
  });
}

}  // namespace sp::share
