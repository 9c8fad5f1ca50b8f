#include "audit/chain_writer_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "platform/base/units.h"

namespace sp::audit {

namespace {

constexpr uint32_t lines_to_last_command_max = 10'000;
constexpr mode_t file_mode = 0640, directory_mode = 0750;

Status write_whole(const os::Fd& fd, std::string_view text, const std::string& path) {
  while (!text.empty()) {
    const ssize_t written = ::write(fd.number(), text.data(), text.size());
    if (written < 0 && errno != EINTR) return os::system_error("write " + path, errno);
    if (written > 0) text.remove_prefix(static_cast<size_t>(written));
  }
  return {};
}

// The beacon keeps its state on the same file system, and must be able to grow there.
Status leave_room(const os::Fd& fd, const std::string& path) {
  constexpr uint64_t reserve_bytes_max = 256 << 20, reserve_divisor = 20;
  struct statvfs system {};
  if (fstatvfs(fd.number(), &system) != 0) return {};
  const uint64_t reserve_bytes =
      std::min<uint64_t>(reserve_bytes_max, system.f_blocks * system.f_frsize / reserve_divisor);
  if (system.f_bavail * system.f_frsize >= reserve_bytes) return {};
  return os::system_error("write " + path + " and leave free space for the beacon", ENOSPC);
}

std::string mark_prefix(const std::string& path) { return path.substr(path.rfind('/') + 1) + " "; }

// Blocks that were not flushed reach the drive in any order, and a lost one reads as zeros. No
// record has a zero byte. All other damage stays, so that verification reports it.
Status cut_at_hole(const std::string& path, std::string_view mark) {
  const std::string prefix = mark_prefix(path);
  if (!mark.starts_with(prefix)) return {};
  const auto durable_bytes = parse_number(mark.substr(prefix.size()), INT64_MAX);
  if (!durable_bytes.ok()) return {};
  SP_TRY(const os::Fd fd, os::open_fd(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK));
  std::array<char, 4096> block;
  for (auto offset = static_cast<off_t>(*durable_bytes);;) {
    const ssize_t size = pread(fd.number(), block.data(), block.size(), offset);
    if (size < 0) return os::system_error("read " + path, errno);
    if (size == 0) return {};
    const auto intact_size = std::find(block.begin(), block.begin() + size, '\0') - block.begin();
    offset += intact_size;
    if (intact_size == size) continue;
    if (ftruncate(fd.number(), offset) != 0) return os::system_error("truncate " + path, errno);
    return {};
  }
}

// A crash may leave a part of a line at the end.
Status mend_last_line(const ChainFiles& files) {
  BackwardLines lines(files, {});
  SP_TRY(const bool has_line, lines.step());
  if (!has_line || lines.is_complete()) return {};
  const std::string& path = files.at(lines.place().file);
  SP_TRY(const os::Fd fd, os::open_fd(path, O_WRONLY | O_APPEND | O_NOFOLLOW));
  if (parse_line(lines.line())) return write_whole(fd, "\n", path);
  if (ftruncate(fd.number(), static_cast<off_t>(lines.place().offset - lines.line().size())) != 0)
    return os::system_error("truncate " + path, errno);
  return {};
}

}  // namespace

ChainWriter::ChainWriter(std::string directory, std::string chain, uint64_t bytes_max)
    : directory_(std::move(directory)),
      chain_(std::move(chain)),
      file_bytes_max_(bytes_max / files_kept) {}

// An earlier release could append to the file next, and would not move the mark.
ChainWriter::~ChainWriter() {
  if (is_loaded_ && !fd_) (void)!ftruncate(lock_.number(), 0);
}

std::string ChainWriter::lock_path() const { return directory_ + "/" + chain_ + ".lock"; }

// The records matter more than the mark. Without it, verification reports any hole.
void ChainWriter::set_mark() {
  const std::string mark = fmt::format("{}{:019}\n", mark_prefix(path_), size_bytes_);
  if (mark == mark_) return;
  const bool is_set = pwrite(lock_.number(), mark.data(), mark.size(), 0) == std::ssize(mark) &&
                      fdatasync(lock_.number()) == 0;
  mark_ = is_set ? mark : "";
  if (!is_set) (void)!ftruncate(lock_.number(), 0);
}

// A service that is started twice by mistake must not fork the chain.
Status ChainWriter::lock() {
  const std::string path = lock_path();
  mark_.clear();
  lock_.reset();
  SP_TRY(lock_, os::open_fd(path, O_RDWR | O_CREAT | O_NOFOLLOW));
  if (flock(lock_.number(), LOCK_EX | LOCK_NB) == 0) return {};
  return Error(Code::refused, "another process holds " + path);
}

Status ChainWriter::load() {
  if (mkdir(directory_.c_str(), directory_mode) != 0 && errno != EEXIST)
    return os::system_error("create " + directory_, errno);
  SP_CHECK(lock());
  SP_TRY(auto chains, list_chains(directory_));
  const ChainFiles& files = chains[chain_];
  if (const auto mark = os::read_small_file(lock_path()); mark.ok() && !files.empty())
    SP_CHECK(cut_at_hole(files.rbegin()->second, *mark));
  SP_CHECK(mend_last_line(files));
  BackwardLines lines(files, {});
  for (uint32_t count = 0; count < lines_to_last_command_max && last_index_ == 0; ++count) {
    SP_TRY(const bool has_line, lines.step());
    if (!has_line) break;
    const std::optional<Record> record = parse_line(lines.line());
    if (record && head_.sequence == 0) head_ = {record->sequence, record->hash};
    if (record) last_index_ = record->index;
  }
  // The numbers go on after files that were emptied, so that their loss shows.
  if (!files.empty() && files.rbegin()->first > head_.sequence)
    head_.sequence = files.rbegin()->first - 1;
  path_ =
      files.empty() ? file_path(directory_, chain_, head_.sequence + 1) : files.rbegin()->second;
  is_loaded_ = true;
  if (files.empty()) {
    size_bytes_ = 0;
    set_mark();
    return {};
  }
  SP_CHECK(open_file());
  return flush();  // the repairs, and what a killed writer has left
}

Status ChainWriter::open_file() {
  const int number =
      ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK,
             file_mode);
  if (number < 0) {
    is_loaded_ = errno != ENOENT;  // the directory is gone
    return os::system_error("open " + path_, errno);
  }
  fd_ = os::Fd(number);
  (void)fchmod(number, file_mode);  // whatever the umask: sp-mgmt reads the files of the beacon
  size_bytes_ = static_cast<uint64_t>(lseek(number, 0, SEEK_END));
  if (size_bytes_ == 0) set_mark();
  return {};
}

Status ChainWriter::delete_oldest_files() {
  SP_TRY(auto chains, list_chains(directory_));
  for (ChainFiles& files = chains[chain_]; files.size() > files_kept; files.erase(files.begin()))
    if (unlink(files.begin()->second.c_str()) != 0)
      return os::system_error("delete " + files.begin()->second, errno);
  return {};
}

Status ChainWriter::append(const Record& record) {
  if (!is_loaded_) SP_CHECK(load());
  if (!fd_) SP_CHECK(open_file());
  Head next = head_;
  const std::string line = chained_line(record, next);
  if (size_bytes_ != 0 && size_bytes_ + line.size() > file_bytes_max_) {
    SP_CHECK(flush());
    path_ = file_path(directory_, chain_, next.sequence);
    SP_CHECK(open_file());
  }
  if (size_bytes_ == 0) SP_CHECK(delete_oldest_files());
  SP_CHECK(leave_room(fd_, path_));
  if (Status written = write_whole(fd_, line, path_); !written.ok()) {
    is_loaded_ = ftruncate(fd_.number(), static_cast<off_t>(size_bytes_)) == 0;
    (void)flush();
    return written;
  }
  size_bytes_ += line.size();
  head_ = std::move(next);
  return {};
}

Status ChainWriter::flush() {
  const os::Fd closing(std::move(fd_));
  if (!closing) return {};
  if (fsync(closing.number()) != 0) return os::system_error("flush " + path_, errno);
  set_mark();
  return {};
}

}  // namespace sp::audit
