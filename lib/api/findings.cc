#include "api/findings.h"

#include <fmt/format.h>

#include "platform/base/assert.h"

namespace sp::api {

std::string code_text(FindingCode code) {
  static constexpr std::string_view names[] = {
#define SP_FINDING(name, waits, first_command, about) #name,
#include "api/finding_codes.def"
#undef SP_FINDING
  };
  std::string text(names[static_cast<size_t>(code)]);
  for (char& c : text) c = c == '_' ? '-' : static_cast<char>(c - 'a' + 'A');
  return text;
}

std::vector<FindingCode> finding_codes() {
  return {
#define SP_FINDING(name, waits, first_command, about) FindingCode::name,
#include "api/finding_codes.def"
#undef SP_FINDING
  };
}

bool applications_wait(std::string_view code) {
  static constexpr bool waiting[] = {
#define SP_FINDING(name, waits, first_command, about) waits,
#include "api/finding_codes.def"
#undef SP_FINDING
  };
  for (const FindingCode known : finding_codes())
    if (waiting[static_cast<size_t>(known)] && code_text(known) == code) return true;
  return false;
}

std::string_view severity_text(Severity severity) {
  switch (severity) {
    case Severity::note: return "note";
    case Severity::warning: return "warning";
    case Severity::critical: return "critical";
  }
  SP_UNREACHABLE();
}

std::string some_of(const std::vector<std::string>& names, size_t shown_max) {
  // "and 1 more" would take the room of that one.
  const size_t shown = names.size() <= shown_max + 1 ? names.size() : shown_max;
  std::string text;
  for (size_t i = 0; i < shown; ++i) text += (i == 0 ? "" : ", ") + names[i];
  return shown == names.size() ? text : text + fmt::format(" and {} more", names.size() - shown);
}

}  // namespace sp::api
