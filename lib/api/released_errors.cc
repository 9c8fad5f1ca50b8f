#include "api/released_errors.h"

namespace sp::api {

Reason reason_of_released(const Error& error) {
  if (error.reason() != Reason::none) return error.reason();
  const std::string& text = error.message();
  const auto has = [&text](std::string_view part) { return text.find(part) != text.npos; };
  // These come first, because they quote a name that the caller has chosen.
  if (error.code() == Code::not_found) {
    if (text.starts_with("RemoteCommand: ")) return Reason::unknown_cluster;
    const bool is_of_row = text.starts_with("volume '") || text.starts_with("snapshot '");
    if (is_of_row && text.ends_with("' does not exist")) return Reason::unknown_name;
  }
  if (text == "No such client registered") return Reason::unknown_client;
  if (has("MultiCluster are not available")) return Reason::no_multi_cluster;
  if (has("supports levels up to")) return Reason::level_unsupported;
  if (has("needs feature level")) return Reason::level_too_low;
  return Reason::none;
}

bool names_known_token(const Error& error) { return error.message().starts_with("token '"); }

}  // namespace sp::api
