#include "audit/files_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "platform/base/text.h"
#include "platform/base/units.h"

namespace sp::audit {

namespace {

constexpr std::string_view file_ending = ".jsonl";
constexpr uint64_t read_bytes = 64 << 10;

}  // namespace

std::string file_path(const std::string& directory, const std::string& chain, uint64_t sequence) {
  return fmt::format("{}/{}.{:012}{}", directory, chain, sequence, file_ending);
}

Result<std::map<std::string, ChainFiles>> list_chains(const std::string& directory) {
  SP_TRY(const os::Fd readable, os::open_fd(directory, O_RDONLY | O_DIRECTORY));
  std::map<std::string, ChainFiles> chains;
  for (const std::string& name : os::list_folder(directory)) {
    if (!name.ends_with(file_ending)) continue;
    const std::string stem = name.substr(0, name.size() - file_ending.size());
    const size_t dot = stem.find_first_not_of("abcdefghijklmnopqrstuvwxyz-");
    if (dot == 0 || dot == stem.npos || stem[dot] != '.') continue;
    if (const auto sequence = parse_number(stem.substr(dot + 1), INT64_MAX); sequence.ok())
      chains[stem.substr(0, dot)][*sequence] = directory + "/" + name;
  }
  return chains;
}

std::string_view bare_line(std::string_view line) {
  line = without_byte_order_mark(line);
  if (line.ends_with('\n')) line.remove_suffix(1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

Result<bool> BackwardLines::open_earlier_file() {
  files_.erase(files_.upper_bound(place_.file), files_.end());
  if (files_.empty()) return false;
  const auto file = files_.extract(std::prev(files_.end()));
  path_ = file.mapped();
  const int number = ::open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (number < 0 && errno == ENOENT) return false;  // rotated away
  if (number < 0) return os::system_error("open " + path_, errno);
  fd_ = os::Fd(number);
  struct stat facts {};
  if (fstat(number, &facts) != 0) return os::system_error("stat " + path_, errno);
  unread_ = static_cast<uint64_t>(facts.st_size);
  if (file.key() == place_.file) unread_ = std::min(unread_, place_.offset);
  place_.file = file.key();
  return true;
}

Status BackwardLines::read_more() {
  std::string more(std::min(unread_, read_bytes), '\0');
  unread_ -= more.size();
  if (pread(fd_.number(), more.data(), more.size(), static_cast<off_t>(unread_)) < 0)
    return os::system_error("read " + path_, errno);
  buffer_.insert(0, more);
  return {};
}

Result<bool> BackwardLines::step() {
  while (buffer_.empty() && unread_ == 0) {
    SP_TRY(const bool is_open, open_earlier_file());
    if (!is_open) return false;
  }
  place_.offset = unread_ + buffer_.size();
  const auto end_before = [this] {
    return buffer_.size() < 2 ? buffer_.npos : buffer_.rfind('\n', buffer_.size() - 2);
  };
  size_t before = end_before();
  while (before == buffer_.npos && unread_ != 0 && buffer_.size() <= line_bytes_max) {
    SP_CHECK(read_more());
    before = end_before();
  }
  const size_t start = before == buffer_.npos ? 0 : before + 1;
  line_.assign(buffer_, start);
  buffer_.resize(start);
  return true;
}

}  // namespace sp::audit
