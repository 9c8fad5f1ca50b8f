#include "tools/backup/image_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "backup/stream/damage_map.h"
#include "platform/base/units.h"

namespace sp::backup {

namespace {

// Each record of the progress waits for the disk.
constexpr uint64_t bytes_between_progress = 256U << 20;
// As the base of a token. Its offset is then the stamp of the published file.
constexpr char published_mark[] = "published";

Status check_absent(const std::string& path) {
  if (faccessat(AT_FDCWD, path.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) != 0) return {};
  return Error(Code::exists, path + " exists: remove it, or choose another directory");
}

// Changes when the file is written or replaced.
uint64_t stamp_of(const struct stat& file) {
  const auto changed_ns =
      static_cast<uint64_t>(file.st_mtim.tv_sec * 1'000'000'000 + file.st_mtim.tv_nsec);
  return (changed_ns + file.st_ino) % limits::volume_bytes_max;
}

replicate::DamageMap map_of_losses(stores::Extents lost, uint64_t size_bytes) {
  using Kind = replicate::DamageMap::Kind;
  std::ranges::sort(lost, {}, &stores::Extent::offset);
  replicate::DamageMap map;
  uint64_t at = 0;
  for (const stores::Extent& range : lost) {
    const uint64_t begin = std::clamp(range.offset, at, size_bytes);
    const uint64_t end = std::clamp(range.end(), begin, size_bytes);
    map.add(Kind::there, begin - at);
    map.add(Kind::lost, end - begin);
    at = end;
  }
  map.add(Kind::there, size_bytes - at);
  return map;
}

}  // namespace

ImageFile::ImageFile(std::string stem, const stores::Chain& chain, std::string point_id,
                     bool skips_damage)
    : stem_(std::move(stem)),
      partial_path_(stem_ + ".raw.partial"),
      progress_path_(std::string(stem_).insert(stem_.rfind('/') + 1, ".") + ".raw.progress"),
      chain_(chain),
      point_id_(std::move(point_id)),
      skips_damage_(skips_damage),
      size_bytes_(chain.back().size_bytes) {}

ImageFile::~ImageFile() {
  if (fd_ && !has_progress_) unlink(partial_path_.c_str());
}

std::string ImageFile::path() const { return stem_ + (lost_.empty() ? ".raw" : ".damaged.raw"); }

std::optional<replicate::Token> ImageFile::read_progress() const {
  const auto text = os::read_small_file(progress_path_);
  const auto token = replicate::Token::parse(text.ok() ? *text : "");
  return token.ok() && token->snapshot == point_id_ ? std::optional(*token) : std::nullopt;
}

// A token has a checksum, so a torn file only lets the image begin again.
Status ImageFile::write_progress(const std::string& base, uint64_t offset) {
  const std::string text = replicate::Token{point_id_, base, offset}.text();
  const os::Fd fd(
      ::open(progress_path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd || pwrite(fd.number(), text.data(), text.size(), 0) < 0 || fsync(fd.number()) != 0)
    return os::system_error("write " + progress_path_, errno);
  return {};
}

void ImageFile::discard_progress() {
  unlink(progress_path_.c_str());
  has_progress_ = false;
}

Status ImageFile::create() {
  const auto progress = read_progress();
  struct stat file {};
  is_published_ = progress && progress->base == published_mark &&
                  lstat(path().c_str(), &file) == 0 && stamp_of(file) == progress->offset;
  if (is_published_) return {};
  SP_CHECK(check_absent(path()));
  if (skips_damage_) SP_CHECK(check_absent(stem_ + ".damaged.raw"));
  os::Fd fd(::open(partial_path_.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd) return os::system_error("create " + partial_path_, errno);
  if (flock(fd.number(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return Error(Code::transient, "another command writes " + partial_path_);
  fd_ = std::move(fd);
  const auto link =
      std::ranges::find(chain_, progress ? progress->base : "", &stores::StoredSnapshot::identity);
  has_progress_ = link != chain_.end() && fstat(fd_.number(), &file) == 0 &&
                  static_cast<uint64_t>(file.st_size) == size_bytes_;
  if (has_progress_) {
    start_ = {static_cast<size_t>(link - chain_.begin()), progress->offset};
    return {};
  }
  // An older record must not outlive the content that it describes.
  if (!check_absent(progress_path_).ok()) SP_CHECK(write_progress("", 0));
  discard_progress();
  if (ftruncate(fd_.number(), 0) != 0 ||
      ftruncate(fd_.number(), static_cast<off_t>(size_bytes_)) != 0)
    return os::system_error("set the size of " + partial_path_, errno);
  return {};
}

Status ImageFile::write_bytes(uint64_t offset, Bytes bytes) {
  while (!bytes.empty()) {
    const ssize_t size =
        pwrite(fd_.number(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return os::system_error("write " + partial_path_, errno);
    offset += static_cast<size_t>(size);
    bytes = bytes.subspan(static_cast<size_t>(size));
  }
  return {};
}

Task<Status> ImageFile::write(const stores::Record& record) {
  const uint64_t size = std::min(record.size, size_bytes_ - record.offset);
  bytes_since_progress_ += record.content.size();
  if (record.type == replicate::RecordType::data)
    return write_bytes(record.offset, record.content.bytes().first(size));
  if (fallocate(fd_.number(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                static_cast<off_t>(record.offset), static_cast<off_t>(size)) == 0)
    return Status();
  const Buffer zeros = Buffer::zeroed(std::min<uint64_t>(size, limits::io_bytes_max));
  for (uint64_t at = 0; at < size; at += zeros.size())
    SP_CHECK(
        write_bytes(record.offset + at, zeros.bytes().first(std::min(zeros.size(), size - at))));
  return Status();
}

// After a loss the progress stays where it is, so that a repeated command meets the loss again.
Task<Status> ImageFile::reached(const stores::StoredSnapshot& snapshot, uint64_t offset) {
  if (bytes_since_progress_ < bytes_between_progress || !lost_.empty()) return Status();
  bytes_since_progress_ = 0;
  if (fdatasync(fd_.number()) != 0)
    return Status(os::system_error("flush " + partial_path_, errno));
  has_progress_ = true;
  return write_progress(snapshot.identity, offset);
}

Status ImageFile::lost(const stores::Extents& ranges, const Error& error) {
  if (!skips_damage_) return error;
  if (lost_.empty()) why_lost_ = error.message();
  lost_.insert(lost_.end(), ranges.begin(), ranges.end());
  return {};
}

Status ImageFile::damage() const {
  if (lost_.empty()) return {};
  using Kind = replicate::DamageMap::Kind;
  const replicate::DamageMap map = map_of_losses(lost_, size_bytes_);
  const auto first =
      std::ranges::find(map.ranges(), Kind::lost, &replicate::DamageMap::Range::kind);
  return Error(Code::damaged,
               fmt::format("{} lacks {}, from offset {} on, because {}; {}.damaged.map lists the "
                           "ranges",
                           path(), format_size(map.bytes(Kind::lost)),
                           first == map.ranges().end() ? 0 : first->offset, why_lost_, stem_));
}

Status ImageFile::write_map() const {
  const std::string path = stem_ + ".damaged.map";
  const std::string text = map_of_losses(lost_, size_bytes_).file("sp-backup");
  const os::Fd fd(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd ||
      pwrite(fd.number(), text.data(), text.size(), 0) != static_cast<ssize_t>(text.size()) ||
      fsync(fd.number()) != 0)
    return os::system_error("write " + path, errno);
  return {};
}

Status ImageFile::publish() {
  struct stat file {};
  if (fsync(fd_.number()) != 0 || fstat(fd_.number(), &file) != 0)
    return os::system_error("flush " + partial_path_, errno);
  SP_CHECK(check_absent(path()));
  SP_CHECK(lost_.empty() ? write_progress(published_mark, stamp_of(file)) : write_map());
  if (rename(partial_path_.c_str(), path().c_str()) != 0)
    return os::system_error("rename " + partial_path_, errno);
  fd_.reset();
  is_published_ = true;
  SP_TRY(const os::Fd folder,
         os::open_fd(std::filesystem::path(stem_).parent_path(), O_RDONLY | O_CLOEXEC));
  if (fsync(folder.number()) == 0 || errno == EINVAL) return {};
  return os::system_error("flush the directory of " + path(), errno);
}

}  // namespace sp::backup
