#include "mgmt/calls/existing.h"

#include <fmt/format.h>

#include <set>

namespace sp::mgmt {

namespace {

std::string setting_text(const Value& value) {
  if (value.is_null()) return "";
  if (value.array() == nullptr) return value.text() != nullptr ? *value.text() : to_json(value);
  std::set<std::string> elements;
  for (const Value& element : value.elements()) elements.insert(setting_text(element));
  return fmt::format("{}", fmt::join(elements, ","));
}

}  // namespace

void Differences::add(std::string_view key, std::string_view is, std::string_view asked) {
  const auto shown = [](std::string_view text) {
    return text.empty() ? "empty" : fmt::format("'{}'", text.substr(0, limits::name_bytes_max));
  };
  if (is != asked) add_sentence(fmt::format("{} is {}, not {}", key, shown(is), shown(asked)));
}

void Differences::add_objects(const std::string& is, const std::string& asked) {
  const Result<Value> one = parse_json(is, is.size()), other = parse_json(asked, asked.size());
  if (one.ok() && other.ok()) return add_values("", *one, *other);
  add_sentence("its settings cannot be compared");
}

void Differences::add_values(const std::string& key, const Value& is, const Value& asked) {
  if (is.object() == nullptr && asked.object() == nullptr)
    return add(key, setting_text(is), setting_text(asked));
  std::set<std::string> names;
  for (const Value* const object : {&is, &asked})
    for (const auto& member : object->members()) names.insert(member.first);
  for (const std::string& name : names)
    add_values(key.empty() ? name : fmt::format("{}.{}", key, name), is[name], asked[name]);
}

Reply Differences::verdict(const std::string& what, std::string answer) const {
  if (texts_.empty()) return answer;
  return Error(Code::exists,
               fmt::format("{} exists already, and {}", what, fmt::join(texts_, "; ")));
}

}  // namespace sp::mgmt
