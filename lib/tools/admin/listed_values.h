// Lists on the command line, such as "--nodes 1,2", as members of a request and as cells of a
// table.
#pragma once
#include <string>

#include "api/value.h"

namespace sp::cli {

// Nothing for an empty text. "none" is the empty list.
std::optional<std::vector<std::string>> parse_comma_list(const std::string& text);
// Of a list, or of a word that stands for one. "-" for an empty list.
std::string comma_list_text(const api::Value& value);

}  // namespace sp::cli
