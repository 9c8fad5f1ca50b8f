// sp-security: shows what a cluster still leaves open, and changes its security settings.
//   sp-security [status] | check | settings | require WHAT | allow WHAT
//   | encrypt-data yes|no | cipher NAME
// Exit codes: check exits with 1 while a point is open; others: sp(7).
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/security.h"
#include "tools/admin/security_verbs.h"
#include "tools/cli/member_scope.h"

using namespace sp;

namespace {

std::function<Status()> one_of(const std::string& word, std::vector<std::string> words) {
  return [&word, words = std::move(words)]() -> Status {
    if (std::ranges::count(words, word) != 0) return {};
    return Error(Code::invalid, fmt::format("'{}' is none of: {}", word, fmt::join(words, ", ")));
  };
}

int set(cli::Remote& remote, const map::SetSecurity& settings, const std::string& done) {
  return remote.change(api::SpSecuritySet{settings}, done);
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-security", "Show what the cluster leaves open, and harden it.");
  cli::Remote remote(options);
  std::string word;
  const auto status = [&] { return cli::list_security_points(remote); };
  options.verb_optional().run(status);
  options.verb("status", "List all points, each with the step that closes it. This is the default.")
      .run(status);
  options.verb("check", "Print the open points, and exit with 1 if there are any.").run([&] {
    return cli::check_security_points(remote);
  });
  options.verb("settings", "Print the settings.").run([&] {
    return cli::of_one_member(
        remote,
        remote.show("SpSecurity",
                    "nodeKeysRequired NODE_KEYS_REQUIRED boolean, apiTlsRequired API_TLS_REQUIRED "
                    "boolean, dataEncrypted DATA_ENCRYPTED boolean, aes256 AES_256 boolean"));
  });
  remote.changing(options.verb("require", "Require node keys, TLS for the API, or sealed secrets."))
      .argument("WHAT", word, "wire, api or secrets.")
      .check(one_of(word, {"wire", "api", "secrets"}))
      .run([&] {
        if (word == "wire")
          return set(remote, {.node_keys_required = true}, "node keys are required");
        if (word == "api") return set(remote, {.api_tls_required = true}, "the API requires TLS");
        return remote.change(cli::plain_post("SpSecretsSeal"),
                             "the secrets of hosts are being sealed");
      });
  remote.changing(options.verb("allow", "Accept the cluster key, or plain HTTP, again."))
      .argument("WHAT", word, "cluster-key or plain-http.")
      .check(one_of(word, {"cluster-key", "plain-http"}))
      .run([&] {
        if (word == "cluster-key")
          return set(remote, {.node_keys_required = false}, "the cluster key is accepted");
        return set(remote, {.api_tls_required = false}, "plain HTTP is accepted");
      });
  remote
      .changing(options.verb("encrypt-data",
                             "Set whether volume data is encrypted on the storage network."))
      .argument("ENCRYPT", word, "yes or no.")
      .check(one_of(word, {"yes", "no"}))
      .run([&] {
        return set(remote, {.data_encrypted = word == "yes"},
                   word == "yes" ? "volume data is encrypted on the network"
                                 : "volume data travels in clear text");
      });
  remote.changing(options.verb("cipher", "Choose the cipher of new connections between services."))
      .argument("CIPHER", word, "aes-128 or aes-256.")
      .check(one_of(word, {"aes-128", "aes-256"}))
      .run([&] {
        return set(remote, {.aes_256 = word == "aes-256"}, "new connections use " + word);
      });
  return options.execute(argc, argv);
}
