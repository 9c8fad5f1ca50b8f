#include "tools/cli/text_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "platform/io/grant_linux.h"

namespace sp::cli {

namespace {

constexpr size_t file_bytes_max = 1u << 20;
constexpr std::string_view blanks = " \t\v\f\r\n";

void append_utf8(std::string& out, uint32_t c) {
  const auto put = [&out](uint32_t byte) { out += static_cast<char>(byte); };
  if (c < 0x80) return put(c);
  if (c < 0x800) {
    put(0xc0 | c >> 6);
  } else if (c < 0x10000) {
    put(0xe0 | c >> 12);
    put(0x80 | (c >> 6 & 0x3f));
  } else {
    put(0xf0 | c >> 18);
    put(0x80 | (c >> 12 & 0x3f));
    put(0x80 | (c >> 6 & 0x3f));
  }
  put(0x80 | (c & 0x3f));
}

// RFC 2781. Halves of a pair that stand alone, and half a unit at the end, become U+FFFD.
std::string from_utf16(std::string_view bytes, bool big_endian) {
  const auto unit = [&](size_t at) -> uint32_t {
    const auto first = static_cast<uint8_t>(bytes[at]),
               second = static_cast<uint8_t>(bytes[at + 1]);
    return big_endian ? first << 8 | second : second << 8 | first;
  };
  std::string out;
  for (size_t at = 0; at < bytes.size(); at += 2) {
    uint32_t c = at + 1 < bytes.size() ? unit(at) : 0xfffd;
    if (c >= 0xd800 && c < 0xe000) {
      const uint32_t low = c < 0xdc00 && at + 3 < bytes.size() ? unit(at + 2) : 0;
      const bool pair = low >= 0xdc00 && low < 0xe000;
      c = pair ? 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00) : 0xfffd;
      at += pair ? 2 : 0;
    }
    append_utf8(out, c);
  }
  return out;
}

}  // namespace

std::string text_of(std::string_view bytes) {
  if (bytes.starts_with("\xef\xbb\xbf")) return std::string(bytes.substr(3));
  if (bytes.starts_with("\xff\xfe")) return from_utf16(bytes.substr(2), false);
  if (bytes.starts_with("\xfe\xff")) return from_utf16(bytes.substr(2), true);
  return std::string(bytes);
}

Result<std::string> read_text(const std::string& path, Secrecy secrecy) {
  const int fd = io::open_granted(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    const Code code = errno == ENOENT   ? Code::not_found
                      : errno == EACCES ? Code::not_authorised
                                        : Code::failed;
    return Error(code, fmt::format("cannot open {}: {}", path, std::strerror(errno)));
  }
  Result<std::string> text = read_open_text(fd, path, secrecy);
  close(fd);
  return text;
}

Result<std::string> read_open_text(int fd, const std::string& path, Secrecy secrecy) {
  struct stat status {};
  std::string text;
  Result<std::string> result = std::string();
  if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
    result = Error(Code::invalid, fmt::format("{} is not a regular file", path));
  } else if (secrecy == Secrecy::secret && (status.st_mode & S_IRWXO) != 0) {
    result = Error(
        Code::refused,
        fmt::format("{} is a secret that others may read or write (mode {:04o}): run chmod o= {}",
                    path, status.st_mode & 07777, path));
  } else {
    char chunk[4096];
    ssize_t got = 0;
    while (text.size() <= file_bytes_max && (got = read(fd, chunk, sizeof chunk)) > 0)
      text.append(chunk, static_cast<size_t>(got));
    if (got < 0)
      result = Error(Code::io, fmt::format("cannot read {}: {}", path, std::strerror(errno)));
    else if (text.size() > file_bytes_max)
      result = Error(Code::invalid, fmt::format("{} is larger than 1 MiB", path));
    else
      result = text_of(text);
  }
  return result;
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
