#include "tools/admin/listed_values.h"

#include <algorithm>

#include "cluster/map/tenant_rules.h"

namespace sp::cli {

void put_comma_list(api::Json& json, const char* key, const std::string& text) {
  if (text.empty()) return;
  std::string spaced = text == "none" ? "" : text;
  std::ranges::replace(spaced, ',', ' ');
  json.key(key).begin_array();
  for (const std::string& word : map::listed_words(spaced)) json.text(word);
  json.end_array();
}

std::string comma_list_text(const api::Value& value) {
  if (value.text() != nullptr) return *value.text();
  std::string text;
  for (const api::Value& element : value.elements())
    text += (text.empty() ? "" : ",") + element.text_or_empty();
  return text.empty() ? "-" : text;
}

}  // namespace sp::cli
