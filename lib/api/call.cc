#include "api/call.h"

#include <fmt/format.h>

#include "api/client.h"

namespace sp::api {

void Changed::fields(Schema& v) {
  v("ok", ok);
  v("generation", generation);
  v("note", note, as::optional);
}

EncodedCall encode_call(const CallInfo& call, std::span<const std::string> arguments,
                        std::string json) {
  std::string path;
  std::string_view rest = call.path;
  for (const std::string& argument : arguments) {
    path += rest.substr(0, rest.find('{'));
    path += path_part(argument);
    rest.remove_prefix(rest.find('}') + 1);
  }
  SP_ASSERT(rest.find('{') == rest.npos);
  if (json == "{}") json.clear();
  return {path.append(rest), call.method == "POST", std::move(json)};
}

Error malformed_answer(const CallInfo& call, const Error& fault) {
  const bool is_change = call.method == "POST";
  return {
      is_change ? Code::timed_out : Code::failed,
      fmt::format("the management service has sent a malformed answer to {} ({}){}", call.name(),
                  fault.message(), is_change ? "; the change may have been made" : "")};
}

}  // namespace sp::api
