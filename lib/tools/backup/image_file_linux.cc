#include "tools/backup/image_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <filesystem>

namespace sp::backup {

ImageFile::ImageFile(std::string path, uint64_t size_bytes)
    : path_(std::move(path)), partial_path_(path_ + ".partial"), size_bytes_(size_bytes) {}

ImageFile::~ImageFile() {
  if (fd_) unlink(partial_path_.c_str());
}

Status ImageFile::check_absent() const {
  if (faccessat(AT_FDCWD, path_.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) != 0) return {};
  return Error(Code::exists, path_ + " exists: remove it, or choose another directory");
}

Status ImageFile::create() {
  SP_CHECK(check_absent());
  os::Fd fd(open(partial_path_.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd) return os::system_error("create " + partial_path_, errno);
  if (flock(fd.number(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return Error(Code::transient, "another command writes " + partial_path_);
  fd_ = std::move(fd);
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

Status ImageFile::publish() {
  if (fsync(fd_.number()) != 0) return os::system_error("flush " + partial_path_, errno);
  SP_CHECK(check_absent());
  if (rename(partial_path_.c_str(), path_.c_str()) != 0)
    return os::system_error("rename " + partial_path_, errno);
  fd_.reset();
  SP_TRY(const os::Fd folder,
         os::open_fd(std::filesystem::path(path_).parent_path(), O_RDONLY | O_CLOEXEC));
  if (fsync(folder.number()) == 0 || errno == EINVAL) return {};
  return os::system_error("flush the directory of " + path_, errno);
}

}  // namespace sp::backup
