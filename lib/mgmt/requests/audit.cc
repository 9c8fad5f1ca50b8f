#include "mgmt/requests/audit.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "audit/record.h"
#include "platform/base/text.h"

namespace sp::mgmt {

namespace {

constexpr size_t audit_arguments_bytes_max = 2000, audit_text_bytes_max = 300;

// By a part of the name: so a misspelt member, which is refused, is hidden too.
bool names_secret(std::string_view member) {
  const std::string name = lower_case(member);
  return std::ranges::any_of(std::initializer_list<const char*>{"secr", "pass", "token", "key"},
                             [&](const char* part) { return name.find(part) != name.npos; });
}

// Before any cut: a part of a token would not be recognised.
std::string masked_copy(std::string_view text) {
  std::string copy(text);
  audit::mask_secrets(copy);
  return copy;
}

// Like JSON without quotes, which the log would have to escape.
void append_arguments(std::string& text, const Value& value, bool is_hidden) {
  if (value.object() != nullptr) {
    const char* separator = "";
    text += '{';
    for (const auto& [name, member] : value.members()) {
      if (text.size() > audit_arguments_bytes_max) break;
      text.append(std::exchange(separator, ","))
          .append(masked_copy(name), 0, audit_text_bytes_max) += ':';
      append_arguments(text, member, is_hidden || names_secret(name));
    }
    text += '}';
  } else if (value.array() != nullptr) {
    const char* separator = "";
    text += '[';
    for (const Value& element : value.elements()) {
      if (text.size() > audit_arguments_bytes_max) break;
      append_arguments(text.append(std::exchange(separator, ",")), element, is_hidden);
    }
    text += ']';
  } else if (is_hidden && value.boolean() == nullptr) {
    text += '*';
  } else {
    text += value.text() != nullptr ? masked_copy(*value.text()).substr(0, audit_text_bytes_max)
                                    : to_json(value);
  }
}

std::string for_one_line(std::string_view text, size_t bytes_max) {
  std::string line = masked_copy(text);
  if (line.size() > bytes_max) line = line.substr(0, bytes_max) + "...";
  std::ranges::replace_if(
      line, [](char c) { return c < ' ' || c > '~'; }, '?');
  return line;
}

}  // namespace

std::string arguments_without_secrets(const Request& request, const Value& json) {
  std::string arguments;
  // Nobody knows what clients keep in the key-value store: only its keys are shown. The same holds
  // for the definition of a virtual machine.
  const bool is_hidden = request.path.find("KV/") != std::string::npos ||
                         request.path.find("SpDefinition") != std::string::npos;
  if (!json.is_null()) append_arguments(arguments, json, is_hidden);
  return arguments;
}

void audit_change(Log& log, const Request& request, const Value& json, std::string_view outcome,
                  uint64_t generation, std::string_view token) {
  if (!log.enabled(LogLevel::info)) return;
  std::string_view call = std::string_view(request.path).substr(path_prefix.size());
  // The commands always send it.
  if (constexpr std::string_view prefix = "MultiCluster/"; call.starts_with(prefix))
    call.remove_prefix(prefix.size());
  const std::string arguments = arguments_without_secrets(request, json);
  log.info(
      "change",
      {{"from", request.from.empty() ? "here" : for_one_line(request.from, audit_text_bytes_max)},
       {"call", for_one_line(call, audit_text_bytes_max)},
       {"outcome", outcome},
       {"generation", generation},
       {"token", token},
       {"arguments", for_one_line(arguments, audit_arguments_bytes_max)}});
}

}  // namespace sp::mgmt
