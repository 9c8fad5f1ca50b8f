#include "tools/cli/recovery_key.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <cctype>
#include <cerrno>

#include "platform/os/os_linux.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr std::string_view recovery_prefix = "sp-recovery", public_prefix = "sp-public";
constexpr size_t key_group_digits = 8, key_file_bytes_max = 64 << 10;

std::string with_check_digits(Bytes key) {
  return to_hex(key) + to_hex(crypto::sha256(key)).substr(0, key_group_digits);
}

bool parse_checked(std::string digits, MutableBytes key) {
  std::erase(digits, '-');
  return from_hex(digits.substr(0, 2 * key.size()), key) && with_check_digits(key) == digits;
}

Result<std::string> read_key_input(int fd, bool one_line) {
  std::string text;
  std::array<char, 4096> chunk{};
  while (text.size() <= key_file_bytes_max) {
    const ssize_t got = ::read(fd, chunk.data(), chunk.size());
    if (got < 0) return os::system_error("cannot read it", errno);
    text.append(chunk.data(), static_cast<size_t>(got));
    if (got == 0 || one_line) return text_of(text);
  }
  return Error(Code::invalid, "it is too large for a file of keys");
}

Result<std::string> read_key_file(const std::string& path) {
  if (path != "-") {
    SP_TRY(const os::Fd file, os::open_fd(path, O_RDONLY | O_CLOEXEC));
    return read_key_input(file.number(), false);
  }
  termios before{};
  if (tcgetattr(STDIN_FILENO, &before) != 0) return read_key_input(STDIN_FILENO, false);
  termios hidden = before;
  hidden.c_lflag = (hidden.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
  tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
  fmt::print(stderr, "Recovery key: ");
  auto line = read_key_input(STDIN_FILENO, true);
  tcsetattr(STDIN_FILENO, TCSANOW, &before);
  return line;
}

}  // namespace

std::string recovery_key_text(const crypto::KeyPair& key) {
  const std::string digits = with_check_digits(key.seed());
  std::string text(recovery_prefix);
  for (size_t at = 0; at < digits.size(); at += key_group_digits)
    text += "-" + digits.substr(at, key_group_digits);
  return text;
}

std::string public_recovery_key_text(const crypto::PublicKey& key) {
  return fmt::format("{}-{}", public_prefix, with_check_digits(struct_bytes(key)));
}

std::vector<std::string> key_lines(std::string_view text) {
  std::vector<std::string> lines(1);
  bool in_comment = false;
  char previous = 0;
  for (const char c : text) {
    const auto letter = static_cast<unsigned char>(c);
    if (c == '\r' || (c == '\n' && previous != '\r')) {
      lines.emplace_back();
      in_comment = false;
    } else if (c == '#') {
      in_comment = true;
    } else if (!in_comment && std::isspace(letter) == 0) {
      lines.back() += static_cast<char>(std::tolower(letter));
    }
    previous = c;
  }
  return lines;
}

Result<std::vector<crypto::KeyPair>> parse_recovery_keys(std::string_view text) {
  std::vector<crypto::KeyPair> keys;
  size_t number = 0;
  for (const std::string& line : key_lines(text)) {
    ++number;
    if (line.empty()) continue;
    if (!line.starts_with(recovery_prefix))
      return Error(Code::invalid,
                   fmt::format("line {} is no recovery key. A recovery key begins with '{}-'",
                               number, recovery_prefix));
    crypto::Key seed{};
    if (!parse_checked(line.substr(recovery_prefix.size()), seed))
      return Error(Code::invalid, fmt::format("the key in line {} has a typing error. It has 9 "
                                              "groups of 8 characters, 0 to 9 and a to f",
                                              number));
    keys.emplace_back(seed);
  }
  if (keys.empty()) return Error(Code::invalid, "it holds no recovery key");
  return keys;
}

Result<crypto::PublicKey> parse_public_recovery_key(std::string_view text) {
  const std::string line = key_lines(text).front();
  crypto::PublicKey key;
  if (line.starts_with(public_prefix) &&
      parse_checked(line.substr(public_prefix.size()), std::as_writable_bytes(std::span(&key, 1))))
    return key;
  return Error(Code::invalid, "the public key is not as 'sp-encrypt public-key' prints it");
}

Result<std::vector<crypto::KeyPair>> read_recovery_keys(const std::string& path) {
  if (parse_recovery_keys(path).ok())
    return Error(Code::invalid,
                 "--recovery-key takes a file, or '-' for standard input, and not the key itself");
  const auto text = read_key_file(path);
  auto keys = text.ok() ? parse_recovery_keys(*text) : text.error();
  if (keys.ok()) return keys;
  return std::move(keys).error().with("--recovery-key " + path);
}

}  // namespace sp::cli
