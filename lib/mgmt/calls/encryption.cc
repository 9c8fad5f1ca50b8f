// Calls about encryption at rest (map/disk_encryption.h). No secret passes through them.
#include "api/fields.h"
#include "cluster/map/encryption_rules.h"
#include "mgmt/calls.h"
#include "mgmt/status/encryption_warnings.h"
#include "platform/crypto/keys.h"

namespace sp::api {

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

void encryption_show(const ContextPtr& context) {
  context->reports([context](Context::Reports reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const map::Map& map = context->map();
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
      json.put("state", is_locked(*reports, disk) ? "locked" : encryption_state(row));
      json.put_number("percent", row.percent).put("secretId", row.secret_id);
      json.put("recoveryKey", recovery_fingerprint(row.recovery_key));
      json.put("problem", map.disk_serves(id) ? row.problem : "").end_object();
    }
    context->reply(json.end_array().end_object().take());
  });
}

void encryption_set(const ContextPtr& context) {
  Fields fields(context->json());
  map::EncryptDisks command;
  command.disks = fields.ids("disks", limits::disks_max - 1).value_or(std::vector<DiskId>());
  const auto all = fields.boolean("all");
  if (all && !*all) fields.fault("all: encryption cannot be turned off");
  command.all = all.value_or(false);
  command.paused = fields.boolean("paused");
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(command, [context](uint64_t) { context->reply_ok(); });
}

void recovery_key_set(const ContextPtr& context) {
  Fields fields(context->json());
  const auto key = crypto::PublicKey::parse(fields.text("publicKey").value_or(""));
  if (!key || !crypto::seal(key->sealing, {}, "sp trial", {}))
    fields.fault("publicKey: the public half of a recovery key is needed, 128 hexadecimal digits");
  const bool replace = fields.boolean("replace").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(map::SetRecoveryKey{key->text(), replace, context->time_ms()},
                   [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows encryption_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpEncryption", encryption_show,
       "Report which disks are encrypted, and which keys open them.", needs(Role::viewer)},
      {"POST", "SpEncryptionSet", encryption_set, "Start, pause or resume the encryption of disks.",
       needs(Role::admin)},
      {"POST", "SpRecoveryKeySet", recovery_key_set, "Set or change the recovery key.",
       needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
