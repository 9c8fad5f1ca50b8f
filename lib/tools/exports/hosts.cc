// Hosts and their secrets. A secret comes from a file and goes into the body of one request.
#include <fmt/format.h>

#include "api/target_words.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "tools/cli/text_file.h"
#include "tools/exports/verbs.h"

namespace sp::targetctl {

namespace {

constexpr size_t secret_bytes_max = 255;

Result<std::string> host_request(const Values& v) {
  api::Json json;
  json.begin_object().put("name", v.name);
  put_texts(json, "addNetworks", v.networks);
  put_texts(json, "removeNetworks", v.networks_removed);
  const auto put_side = [&](const char* user_key, const std::string& user, const char* secret_key,
                            const std::string& file, bool none) -> Status {
    if (none || !user.empty()) json.put(user_key, user);
    if (none) json.put(secret_key, "");
    if (file.empty()) return {};
    SP_TRY(const std::string secret, read_secret(file, v.name));
    json.put(secret_key, secret);
    return {};
  };
  SP_CHECK(put_side("user", v.user, "secret", v.secret_file, v.no_secret));
  SP_CHECK(put_side("targetUser", v.target_user, "targetSecret", v.target_secret_file,
                    v.no_secret || v.no_target_secret));
  return json.end_object().take();
}

int send_host(cli::Remote& remote, const Values& v, const char* call, const char* done) {
  const auto json = host_request(v);
  if (!json.ok()) return remote.failed(json.error());
  return remote.change(call, *json, fmt::format("host {} {}", v.name, done));
}

}  // namespace

Result<std::string> read_secret(const std::string& path, const std::string& host) {
  SP_TRY(const std::string text, cli::read_text(path, cli::Secrecy::secret));
  const auto wrong = [&path](const std::string& why) {
    return Error(Code::invalid, fmt::format("{}: {}", path, why));
  };
  const std::string secret = cli::first_line(text).text;
  if (secret.empty()) return wrong("it has no secret in it");
  if (cli::first_line(std::string_view(text).substr(text.find(secret) + secret.size())).number != 0)
    return wrong("it has several lines, and a secret is one");
  if (secret.size() > secret_bytes_max) return wrong("a secret has at most 255 characters");
  const std::string odd = cli::first_wrong(secret, [](char c) { return c >= ' ' && c < 0x7f; });
  if (!odd.empty()) return wrong("the secret has " + odd + "; hosts agree on ASCII only");
  if (map::protocol_of_host(host) != map::Protocol::nvmf) return secret;
  if (const Status sound = api::check_nvme_secret(secret); !sound.ok())
    return wrong(sound.error().message());
  return secret;
}

Status check_host(const Values& v) {
  for (const auto* list : {&v.networks, &v.networks_removed})
    for (const std::string& text : *list)
      if (!map::Network::parse(text))
        return Error(
            Code::invalid,
            fmt::format("'{}' is no network: write 10.0.0.0/24, fd00::/64 or one address", text));
  return {};
}

Status check_host_change(const Values& v) {
  const bool of_host = !v.user.empty() || !v.secret_file.empty();
  const bool of_target = !v.target_user.empty() || !v.target_secret_file.empty();
  if ((v.no_secret && (of_host || of_target)) || (v.no_target_secret && of_target))
    return Error(Code::invalid, "a secret is either given or removed: choose one");
  if (!of_host && !of_target && !v.no_secret && !v.no_target_secret && v.networks.empty() &&
      v.networks_removed.empty())
    return Error(Code::invalid, "say what to change");
  return {};
}

int add_host(cli::Remote& remote, const Values& v) {
  return send_host(remote, v, "SpTargetHostAdd", "added");
}

int update_host(cli::Remote& remote, const Values& v) {
  return send_host(remote, v, "SpTargetHostUpdate", "changed");
}

int delete_host(cli::Remote& remote, const Values& v) {
  return remote.change_text("SpTargetHostDelete", "name", v.name,
                            fmt::format("host {} deleted", v.name));
}

}  // namespace sp::targetctl
