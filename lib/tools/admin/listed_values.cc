#include "tools/admin/listed_values.h"

#include <algorithm>

#include "cluster/map/tenant_rules.h"

namespace sp::cli {

std::optional<std::vector<std::string>> parse_comma_list(const std::string& text) {
  if (text.empty()) return std::nullopt;
  std::string spaced = text == "none" ? "" : text;
  std::ranges::replace(spaced, ',', ' ');
  return map::listed_words(spaced);
}

std::string comma_list_text(const api::Value& value) {
  if (value.text() != nullptr) return *value.text();
  std::string text;
  for (const api::Value& element : value.elements())
    text += (text.empty() ? "" : ",") + element.text_or_empty();
  return text.empty() ? "-" : text;
}

}  // namespace sp::cli
