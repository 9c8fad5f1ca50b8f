#include "rescue/rebuild/row_text.h"

#include <fmt/format.h>

namespace sp::rescue {

void RowText::add(std::string_view name, std::string_view described) {
  const std::string_view value = described.substr(described.find(':') + 1);
  const std::string unset_number = std::to_string(name.ends_with("_max") ? map::no_quota : 0);
  if (value.empty() || value == unset_number || value == "false" || value == "[]") return;
  text += value == "true" ? fmt::format(", {}", name) : fmt::format(", {} {}", name, value);
}

}  // namespace sp::rescue
