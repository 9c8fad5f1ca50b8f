#include "tools/compat/driver_access.h"

#include <fmt/format.h>

#include "api/client_transport.h"
#include "api/errors.h"
#include "api/value.h"
#include "tools/cli/api_access.h"

namespace sp::compat {

Status check_plain_http(const cli::Config& config, const std::string& token) {
  const auto transport = cli::api_transport(config);
  std::string failure;
  for (const io::Address& address : cli::mgmt_addresses(config)) {
    const api::HttpAnswer answer =
        api::HttpCall(transport, address, {.target = "/ctrl/1.0/SpWhoAmI", .token = token}).run();
    const auto body = api::parse_json(answer.body);
    if (!answer.ok() || !body.ok()) {
      failure = address.text() + ": " + (answer.ok() ? "the answer is not JSON" : answer.failure());
      continue;
    }
    const api::Value& error = (*body)["error"];
    failure = error["descr"].text_or_empty();
    if (error["name"].text_or_empty() == api::names::not_authorised)
      return Error(Code::not_authorised, "the cluster refuses the token of this file: " + failure);
    if (error["transient"].boolean_or_false()) continue;
    // Another error says nothing of the token.
    const bool* const is_allowed = (*body)["data"]["plainHttp"].boolean();
    if (is_allowed == nullptr || *is_allowed) return {};
    return Error(
        Code::not_authorised,
        fmt::format("drivers will be refused, because the token '{}' may not use plain HTTP. Start "
                    "sp-api-proxy, and run 'storpool_mkconf --proxy'. Or put a token with "
                    "'--plain-http yes' into {}.drivers, and run storpool_mkconf again",
                    (*body)["data"]["name"].text_or_empty(), config.token_file));
  }
  return Error(Code::unreachable, "cannot check whether the token may use plain HTTP: " + failure);
}

}  // namespace sp::compat
