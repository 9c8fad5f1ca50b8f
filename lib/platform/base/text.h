// Small operations on text that many modules need. Pure, and independent of the locale.
#pragma once
#include <string>
#include <string_view>
#include <vector>

namespace sp {

std::string lower_case(std::string_view text);  // of ASCII letters

// The parts between the characters of `separators`. No part is empty.
std::vector<std::string> split_text(std::string_view text, std::string_view separators);

// Without the U+FEFF that editors write at the start of a file in UTF-8.
std::string_view without_byte_order_mark(std::string_view text);

}  // namespace sp
