// The verbs of sp-target about sealed secrets of hosts (sp-host-secrets(7)).
#include <fmt/format.h>
#include <unistd.h>

#include "api/calls/security.h"
#include "cluster/wire/sealed_secrets.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/recovery_key.h"
#include "tools/exports/verbs.h"

namespace sp::targetctl {

namespace {

class Entropy final : public io::Random {
 public:
  void fill(MutableBytes out) override { SP_ASSERT(getentropy(out.data(), out.size()) == 0); }
};

Result<std::vector<crypto::KeyPair>> opening_keys(const cli::Remote& remote, const Values& v) {
  if (!v.recovery_key.empty()) return cli::read_recovery_keys(v.recovery_key);
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  return cli::load_node_keys(config, node);
}

// The given key stays in this process. The management service gets only what is sealed to it.
Result<api::Value> hand_in_secret_keys(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto own, opening_keys(remote, v));
  SP_TRY(const api::Value listed, remote.get("SpSecretKeys"));
  wire::Readers service;
  for (const api::Value& text : listed["serviceKeys"].elements())
    if (const auto key = crypto::PublicKey::parse(text.text_or_empty()))
      service.emplace(key->fingerprint(), *key);
  std::map<std::string, map::SecretKey> locked;
  for (const auto& [id, holders] : listed["keys"].members()) {
    bool is_held = false;
    for (const auto& [fingerprint, sealed] : holders.members()) {
      locked[id].holders[fingerprint] = sealed.text_or_empty();
      is_held = is_held || service.contains(fingerprint);
    }
    if (is_held) locked.erase(id);
  }
  const wire::OpenedKeys opened = wire::open_keys(locked, own);
  Entropy random;
  for (const auto& [id, key] : opened)
    SP_CHECK(
        remote.send(api::SpSecretKeyRecover{id, wire::share_key(key, service, random).holders}));
  if (opened.size() == locked.size()) return remote.get("SpSecrets");
  return Error(Code::not_authorised,
               fmt::format("{} does not open all sealed secrets. Give --recovery-key with the key "
                           "that the cluster had before, or set the secrets again with 'sp-target "
                           "update-host'",
                           v.recovery_key.empty() ? "the key of this node" : "this recovery key"));
}

}  // namespace

int secrets(cli::Remote& remote, const Values&) {
  return remote.show("SpSecrets",
                     "required REQUIRED boolean, done DONE boolean, hosts HOSTS number, "
                     "hostsInClear IN_CLEAR number, nodesToWipe TO_WIPE numbers, "
                     "readers READERS numbers, nodesLocked LOCKED numbers, "
                     "recoveryKey RECOVERY_KEY boolean, key KEY, keys KEYS number");
}

int recover_secrets(cli::Remote& remote, const Values& v) {
  return remote.told(hand_in_secret_keys(remote, v), "the nodes can open all secrets of hosts");
}

}  // namespace sp::targetctl
