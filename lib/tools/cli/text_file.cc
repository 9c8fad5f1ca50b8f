#include "tools/cli/text_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <iconv.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "platform/base/text.h"
#include "platform/base/units.h"
#include "platform/io/grant_linux.h"
#include "platform/os/os_linux.h"

namespace sp::cli {

namespace {

constexpr std::string_view blanks = " \t\v\f\r\n";

Error cannot_open(const std::string& path) {
  const Code code = errno == ENOENT   ? Code::not_found
                    : errno == EACCES ? Code::not_authorised
                                      : Code::failed;
  return {code, fmt::format("cannot open {}: {}", path, std::strerror(errno))};
}

// `path` is for messages.
Result<std::string> read_to_end(int fd, const std::string& path, size_t bytes_max) {
  std::string bytes;
  char chunk[4096];
  ssize_t got = 0;
  while (bytes.size() <= bytes_max && (got = read(fd, chunk, sizeof chunk)) > 0)
    bytes.append(chunk, static_cast<size_t>(got));
  if (got < 0)
    return Error(errno == EISDIR ? Code::invalid : Code::io,
                 fmt::format("cannot read {}: {}", path, std::strerror(errno)));
  if (bytes.size() > bytes_max)
    return Error(Code::invalid, fmt::format("{} is larger than {}", path, format_size(bytes_max)));
  return bytes;
}

Result<std::string> read_regular_file(int fd, const std::string& path, Secrecy secrecy) {
  struct stat status {};
  if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode))
    return Error(Code::invalid, fmt::format("{} is not a regular file", path));
  if (secrecy == Secrecy::secret && (status.st_mode & S_IRWXO) != 0)
    return Error(
        Code::refused,
        fmt::format("{} is a secret that others may read or write (mode {:04o}): run chmod o= {}",
                    path, status.st_mode & 07777, path));
  return read_to_end(fd, path, text_file_bytes_max);
}

Result<std::string> text_of_file(const Result<std::string>& bytes, const std::string& path) {
  if (!bytes.ok()) return bytes;
  auto text = text_of(*bytes);
  if (text.ok()) return text;
  return std::move(text).error().with(path);
}

}  // namespace

Result<std::string> text_of(std::string_view bytes) {
  const char* const encoding =
      bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff") ? "UTF-16" : "UTF-8";
  iconv_t converter = iconv_open("UTF-8", encoding);
  if (reinterpret_cast<intptr_t>(converter) == -1)
    return Error(Code::failed,
                 fmt::format("iconv cannot read {}: {}", encoding, std::strerror(errno)));
  std::string converted(2 * bytes.size(), '\0');  // two bytes of UTF-16 become at most three
  char* from = const_cast<char*>(bytes.data());   // iconv(3) only reads it
  char* to = converted.data();
  size_t unread = bytes.size(), unused = converted.size();
  iconv(converter, &from, &unread, &to, &unused);
  iconv_close(converter);
  converted.resize(converted.size() - unused);

  const std::string_view text = without_byte_order_mark(converted);
  const std::string_view good = text.substr(0, text.find('\0'));
  if (unread == 0 && good.size() == text.size()) return std::string(text);
  return Error(Code::invalid,
               fmt::format("line {} has a byte at column {} that is not text in {}: save the file "
                           "as UTF-8",
                           std::count(good.begin(), good.end(), '\n') + 1,
                           good.size() - (good.rfind('\n') + 1) + 1, encoding));
}

Result<std::string> read_bytes(const std::string& path, Secrecy secrecy) {
  const os::Fd file(io::open_granted(path, O_RDONLY | O_CLOEXEC));
  if (file) return read_regular_file(file.number(), path, secrecy);
  return cannot_open(path);
}

Result<std::string> read_text(const std::string& path, Secrecy secrecy) {
  return text_of_file(read_bytes(path, secrecy), path);
}

Result<std::string> read_open_text(int fd, const std::string& path, Secrecy secrecy) {
  return text_of_file(read_regular_file(fd, path, secrecy), path);
}

Result<std::string> read_piped_text(const std::string& path, size_t bytes_max) {
  const std::string name = path == "-" ? "standard input" : path;
  const os::Fd file(path == "-" ? dup(STDIN_FILENO) : open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file) return text_of_file(read_to_end(file.number(), name, bytes_max), name);
  return cannot_open(name);
}

Line first_line(std::string_view text) {
  const size_t begin = text.find_first_not_of(blanks);
  if (begin == std::string_view::npos) return {};
  const auto before = text.substr(0, begin);
  const auto line = text.substr(begin, text.find_first_of("\r\n", begin) - begin);
  return {std::string(line.substr(0, line.find_last_not_of(blanks) + 1)),
          static_cast<uint32_t>(std::count(before.begin(), before.end(), '\n')) + 1};
}

std::vector<Line> filled_lines(std::string_view text) {
  std::vector<Line> lines;
  uint32_t number = 1;
  for (Line line = first_line(text); line.number != 0; line = first_line(text)) {
    text.remove_prefix(text.find_first_not_of(blanks) + line.text.size());
    number += line.number - 1;
    lines.push_back({line.text, number});
  }
  return lines;
}

Line first_value(std::string_view text) {
  for (const Line& line : filled_lines(text))
    if (!is_comment(line.text)) return {without_trailing_comment(line.text), line.number};
  return {};
}

bool is_comment(std::string_view line) {
  return line.starts_with('#') || line.starts_with(';') || line.starts_with("//");
}

std::string without_trailing_comment(std::string_view line) {
  for (size_t at = line.find('#', 1); at < line.size(); at = line.find('#', at + 1)) {
    const size_t end = line.find_last_not_of(blanks, at - 1) + 1;
    if (end != at) return std::string(line.substr(0, end));
  }
  return std::string(line);
}

std::string with_returns_shown(std::string_view message) {
  std::string shown;
  for (const char c : message) shown += c == '\r' ? "<carriage return>" : std::string(1, c);
  return shown;
}

std::string first_wrong(std::string_view line, bool (*good)(char)) {
  const auto at = std::find_if_not(line.begin(), line.end(), good);
  if (at == line.end()) return {};
  const std::string what = *at == ' '                ? "a blank"
                           : *at > ' ' && *at < 0x7f ? fmt::format("'{}'", *at)
                                                     : "a character that cannot be seen or typed";
  return fmt::format("{} at column {}", what, at - line.begin() + 1);
}

}  // namespace sp::cli
