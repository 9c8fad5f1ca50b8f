#include "tools/csi/format_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "access/nfs/file_system_linux.h"
#include "cluster/map/share_options.h"
#include "platform/base/limits.h"
#include "tools/csi/tool_linux.h"

namespace sp::csi {

namespace {

using Kind = share::Content::Kind;
constexpr uint64_t block_bytes = limits::block_bytes, piece_bytes = 1 << 20;
// The same for all volumes, so that the clone of a half formatted volume is usable too.
constexpr char mark_owner[] = "of sp-csi";
constexpr char image_name[] = "the image of the new file system";

struct Extent {
  uint64_t offset = 0, size = 0;
};

struct Image {
  os::Fd file;
  std::vector<Extent> extents;  // all blocks but the first that are not zero
};

bool has_only_zeros(Bytes bytes) {
  return bytes[0] == std::byte{0} &&
         std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0;
}

Error holds_data(std::string_view what) {
  return {
      Code::refused,
      fmt::format(
          "the volume holds {}, so it is not formatted; see TROUBLESHOOTING in sp-kubernetes(7)",
          what)};
}

Status check_zeros(const Device& device, Extent extent) {
  for (uint64_t done = 0; done < extent.size; done += piece_bytes) {
    SP_TRY(const Buffer piece,
           device.read(extent.offset + done, std::min(piece_bytes, extent.size - done)));
    if (!has_only_zeros(piece.bytes())) return holds_data("data that is neither ext4 nor XFS");
  }
  return {};
}

// Memory is the second choice, because mkfs.xfs fills up to 2 GiB of it with zeros. But a file on
// ext4 cannot have 16 TiB.
Result<os::Fd> sparse_file(const std::string& folder, uint64_t size_bytes) {
  const auto size = static_cast<off_t>(size_bytes);
  os::Fd file(::open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  if (file && ::ftruncate(file.number(), size) == 0) return file;
  file = os::Fd(::memfd_create("image", MFD_CLOEXEC));
  if (file && ::ftruncate(file.number(), size) == 0) return file;
  return os::system_error(fmt::format("create {}", image_name), errno);
}

Status find_extents(Image& image, uint64_t size_bytes) {
  // Pages that are read ahead would count as data.
  (void)::posix_fadvise(image.file.number(), 0, 0, POSIX_FADV_RANDOM);
  for (uint64_t offset = block_bytes; offset < size_bytes; offset += block_bytes) {
    const off_t data = ::lseek(image.file.number(), static_cast<off_t>(offset), SEEK_DATA);
    if (data < 0) return errno == ENXIO ? Status() : os::system_error(image_name, errno);
    offset = data / block_bytes * block_bytes;
    SP_TRY(const Buffer block, read_at(image.file, image_name, offset, block_bytes));
    if (has_only_zeros(block.bytes())) continue;
    Extent* const last = image.extents.empty() ? nullptr : &image.extents.back();
    if (last != nullptr && last->offset + last->size == offset && last->size < piece_bytes)
      last->size += block_bytes;
    else
      image.extents.push_back({offset, block_bytes});
  }
  return {};
}

Result<Image> make_image(const FormatWish& wish, uint64_t size_bytes) {
  const bool xfs = wish.type.empty() ? size_bytes >= map::xfs_bytes_min : wish.type == "xfs";
  Image image;
  SP_TRY(image.file, sparse_file(wish.scratch_folder, size_bytes));
  // After its discard, mkfs.ext4 knows that nobody has to fill the inode tables with zeros.
  SP_TRY(auto command, share::mkfs_command(xfs, true, "/proc/self/fd/0"));
  SP_CHECK(run_tool(std::move(command), image.file.number()));
  SP_CHECK(find_extents(image, size_bytes));
  return image;
}

Status copy_and_flush(const Image& image, const std::vector<Extent>& extents,
                      const Device& device) {
  for (const Extent& extent : extents) {
    SP_TRY(const Buffer piece, read_at(image.file, image_name, extent.offset, extent.size));
    SP_CHECK(device.write(extent.offset, piece.bytes()));
  }
  return device.flush();
}

Status format_if_empty(const std::string& link, const FormatWish& wish, Log& log) {
  SP_TRY(const Device device, Device::open(link, O_RDWR | O_EXCL));
  SP_TRY(const uint64_t device_bytes, device.size_bytes());
  SP_TRY(const share::Content content, read_content(device));
  if (device_bytes < map::share_bytes_min)
    return Error(Code::refused, "a file system needs a volume of at least 16 MiB");
  const bool is_marked = content.kind == Kind::marked;
  const bool is_reported = wish.empty_bytes != 0 && wish.empty_bytes <= device_bytes;
  if (!is_marked) {
    SP_CHECK(check_zeros(device, {0, piece_bytes}));
    SP_CHECK(check_zeros(device, {device_bytes - piece_bytes, piece_bytes}));
  }
  if (!is_marked && !is_reported) {
    log.info("reading the whole volume to see whether it is empty", {{"device", link}});
    SP_CHECK(check_zeros(device, {0, device_bytes}));
  }

  // With the reported size, the metadata is at the same places even if the volume has grown since.
  SP_TRY(const Image image, make_image(wish, is_reported ? wish.empty_bytes : device_bytes));
  if (is_marked) {
    SP_CHECK(device.discard(block_bytes, device_bytes - block_bytes));
  } else {
    for (const Extent& extent : image.extents) SP_CHECK(check_zeros(device, extent));
    SP_CHECK(device.write(0, share::mark_of(mark_owner).bytes()));
  }
  SP_CHECK(device.flush());
  log.info("creating a file system", {{"device", link}});
  SP_CHECK(copy_and_flush(image, image.extents, device));
  return copy_and_flush(image, {{0, block_bytes}}, device);
}

}  // namespace

Result<share::Content> read_content(const Device& device) {
  SP_TRY(const Buffer first, device.read(0, block_bytes));
  return share::content_of(first.bytes(), mark_owner);
}

std::string type_of(const share::Content& content) {
  return content.kind == Kind::xfs ? "xfs" : content.kind == Kind::ext4 ? "ext4" : "";
}

Result<share::Content> have_file_system(const Device& device, const FormatWish& wish, Log& log) {
  SP_TRY(const share::Content content, read_content(device));
  if (content.kind == Kind::partitions) return holds_data("a partition table");
  if (content.kind == Kind::ext2) return holds_data("a file system without a journal");
  if (const std::string type = type_of(content); !type.empty()) {
    if (wish.type.empty() || wish.type == type) return content;
    return holds_data(type + " instead of " + wish.type);
  }
  if (wish.read_only)
    return Error(Code::refused, "the volume is read-only, and has no file system");
  SP_CHECK(format_if_empty(device.link(), wish, log));
  return read_content(device);
}

}  // namespace sp::csi
