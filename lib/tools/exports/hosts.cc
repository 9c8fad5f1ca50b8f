// Hosts and their secrets. A secret comes from a file and goes into the body of one request.
#include <fmt/format.h>

#include "api/calls/targets.h"
#include "api/target_words.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "tools/cli/text_file.h"
#include "tools/exports/verbs.h"

namespace sp::targetctl {

namespace {

constexpr size_t secret_bytes_max = 255;

Result<map::PutTargetHost> host_settings(const Values& v) {
  map::PutTargetHost host{.name = v.name};
  host.add_networks = v.networks;
  host.remove_networks = v.networks_removed;
  host.user = cli::if_given(v.user);
  host.target_user = cli::if_given(v.target_user);
  if (v.no_secret) host.user = host.secret = "";
  if (v.no_secret || v.no_target_secret) host.target_user = host.target_secret = "";
  if (!v.secret_file.empty()) {
    SP_TRY(host.secret, read_secret(v.secret_file, v.name));
  }
  if (!v.target_secret_file.empty()) {
    SP_TRY(host.target_secret, read_secret(v.target_secret_file, v.name));
  }
  return host;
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
  const auto host = host_settings(v);
  if (!host.ok()) return remote.failed(host.error());
  return remote.change(api::SpTargetHostAdd{*host}, fmt::format("host {} added", v.name));
}

int update_host(cli::Remote& remote, const Values& v) {
  const auto host = host_settings(v);
  if (!host.ok()) return remote.failed(host.error());
  return remote.change(api::SpTargetHostUpdate{{*host}}, fmt::format("host {} changed", v.name));
}

int delete_host(cli::Remote& remote, const Values& v) {
  return remote.change(api::SpTargetHostDelete{v.name}, fmt::format("host {} deleted", v.name));
}

}  // namespace sp::targetctl
