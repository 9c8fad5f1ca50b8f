#include "api/released_errors.h"

namespace sp::api {

Reason reason_of_released(const Error& error) {
  if (error.reason() != Reason::none) return error.reason();
  const std::string& text = error.message();
  const auto has = [&text](std::string_view part) { return text.find(part) != text.npos; };
  // This comes first, because it quotes a name that the caller has chosen.
  const bool is_of_row = text.starts_with("volume '") || text.starts_with("snapshot '");
  if (error.code() == Code::not_found && is_of_row && text.ends_with("' does not exist"))
    return Reason::unknown_name;
  if (has("supports levels up to")) return Reason::level_unsupported;
  if (has("needs feature level")) return Reason::level_too_low;
  return Reason::none;
}

bool names_known_token(const Error& error) { return error.message().starts_with("token '"); }

}  // namespace sp::api
