// Text files that people write: sp.toml, keys and tokens. As editors save them: with a byte order
// mark, in UTF-16, with blanks around and ends of lines of any kind.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/result.h"

namespace sp::cli {

enum class Secrecy : uint8_t { open, secret };

constexpr size_t text_file_bytes_max = 1u << 20;

// The one place where bytes become text. They are UTF-8, unless their byte order mark says UTF-16.
// Nothing is guessed or replaced: Code::invalid names the place of the first byte that is no text,
// such as a zero, and quotes nothing.
Result<std::string> text_of(std::string_view bytes);

// The whole of a small file, in UTF-8. One with a secret must not be open to others.
Result<std::string> read_text(const std::string& path, Secrecy secrecy);
// The same for a file that the caller has opened, and closes. `path` is for messages.
Result<std::string> read_open_text(int fd, const std::string& path, Secrecy secrecy);
// The same for a file that may be a pipe. "-" is standard input.
Result<std::string> read_piped_text(const std::string& path,
                                    size_t bytes_max = text_file_bytes_max);
// As read_text(), for a file that may be binary, or that only programs write.
Result<std::string> read_bytes(const std::string& path, Secrecy secrecy);

// The first line with something in it, without blanks around it, and its number; 0: there is none.
struct Line {
  std::string text;
  uint32_t number = 0;
};
Line first_line(std::string_view text);
std::vector<Line> filled_lines(std::string_view text);  // all such lines
Line first_value(std::string_view text);                // as first_line(), but without comments

bool is_comment(std::string_view line);                       // it begins with '#', ';' or "//"
std::string without_trailing_comment(std::string_view line);  // which begins with a blank and '#'

// For a message that quotes input: a carriage return would overwrite its beginning on a terminal.
std::string with_returns_shown(std::string_view message);

// The first character of the line that `good` refuses, for a message: "'x' at column 3"; empty when
// there is none. Quotes nothing else, as the line is a secret.
std::string first_wrong(std::string_view line, bool (*good)(char));

}  // namespace sp::cli
