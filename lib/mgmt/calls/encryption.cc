// Calls about encryption at rest (map/disk_encryption.h). No secret passes through them.
#include "api/calls/security.h"
#include "cluster/map/encryption_rules.h"
#include "mgmt/requests/context.h"
#include "mgmt/status/encryption_warnings.h"
#include "platform/crypto/keys.h"

namespace sp::mgmt {

namespace {

std::string recovery_fingerprint(const std::string& text) {
  const auto key = crypto::PublicKey::parse(text);
  return key ? key->fingerprint() : "";
}

const char* encryption_state(const map::DiskEncryption& row) {
  if (row.is_encrypted()) return "encrypted";
  if (row.has_key()) return "converting";
  return row.wanted ? "waiting" : "clear";
}

Reply encryption_show(Context& context) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  Json json;
  json.begin_object().put("recoveryPublicKey", map.cluster.recovery_key);
  json.put("recoveryKey", recovery_fingerprint(map.cluster.recovery_key));
  json.put_boolean("all", map.cluster.encrypts_disks);
  json.put_boolean("paused", map.cluster.encryption_paused);
  json.key("disks").begin_array();
  for (const auto& [id, disk] : map.disks) {
    const map::DiskEncryption row = map::encryption_of(map, id);
    json.begin_object().put_number("id", id).put_number("node", disk.server.node);
    json.put_boolean("up", map.disk_serves(id));
    json.put("state", is_locked(reports, disk) ? "locked" : encryption_state(row));
    json.put_number("percent", row.percent).put("secretId", row.secret_id);
    json.put("recoveryKey", recovery_fingerprint(row.recovery_key));
    json.put("problem", map.disk_serves(id) ? row.problem : "").end_object();
  }
  co_return json.end_array().end_object().take();
}

Reply encryption_set(Context& context, SpEncryptionSet request) {
  return context.commit(
      map::EncryptDisks{request.disks, request.all.value_or(false), request.paused});
}

Reply recovery_key_set(Context& context, SpRecoveryKeySet request, Fields& faults) {
  const auto key = crypto::PublicKey::parse(request.public_key);
  if (!key || !crypto::seal(key->sealing, {}, "sp trial", {}))
    faults.fault("publicKey: the public half of a recovery key is needed, 128 hexadecimal digits");
  SP_CHECK(faults.finish());
  return context.commit(map::SetRecoveryKey{key->text(), request.replace, context.time_ms()});
}

}  // namespace

CallRows encryption_calls() {
  return {{{"GET", "SpEncryption", "Report which disks are encrypted, and which keys open them.",
            needs(Role::viewer)},
           encryption_show},
          encryption_set,
          recovery_key_set};
}

}  // namespace sp::mgmt
