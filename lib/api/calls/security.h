// The calls about the keys of nodes and hosts, encryption, secrets and the audit log.
#pragma once
#include "api/call.h"

namespace sp::api {

inline constexpr int64_t ticket_s_default = 3600, ticket_s_max = int64_t{7} * 24 * 3600;
inline constexpr size_t node_roles_max = 16;

// The part of a ticket that is not secret.
struct Invitation {
  NodeId id = 0;
  std::string name{};  // only of a host
  int64_t valid_until_s = 0;
  std::string trust{};
  bool ok = true;
  void fields(Schema& v) {
    v("ok", ok);
    v("id", id);
    v("name", name, as::optional);
    v("validUntil", valid_until_s);
    v("trust", trust);
  }
};

struct SpNodeSetRoles {
  static constexpr CallInfo call{"POST", "SpNodeSetRoles/{node}",
                                 "Set which kinds of service a node may run.", needs(Role::admin)};
  std::string node{};
  std::vector<std::string> roles{};
  void fields(Schema& v) {
    v.path(node);
    v("roles", roles, as::texts(node_roles_max));
  }
};

struct NodeRevoked {
  bool node_keys_required = false;
  bool ok = true;
  void fields(Schema& v) {
    v("ok", ok);
    v("nodeKeysRequired", node_keys_required);
  }
};

struct SpNodeRevoke {
  static constexpr CallInfo call{"POST", "SpNodeRevoke/{node}", "Shut a node out of the cluster.",
                                 needs(Role::admin)};
  using Answer = NodeRevoked;
  std::string node{};
  bool force = false, dry_run = false;
  void fields(Schema& v) {
    v.path(node);
    v("force", force, as::optional);
    v("dryRun", dry_run, as::optional);
  }
};

struct SpNodeInvite {
  static constexpr CallInfo call{"POST", "SpNodeInvite/{node}",
                                 "Admit the holder of a temporary key as this node.",
                                 needs(Role::admin)};
  using Answer = Invitation;
  std::string node{}, public_key{};
  std::optional<std::vector<std::string>> roles{};
  std::optional<int64_t> valid_s{};
  void fields(Schema& v) {
    v.path(node);
    v("publicKey", public_key);
    v("roles", roles, as::texts(node_roles_max));
    v("validSeconds", valid_s, as::range(1, ticket_s_max));
  }
};

struct SpHostAdd {
  static constexpr CallInfo call{
      "POST", "SpHostAdd", "Add a host that is no node, with a temporary key.", needs(Role::admin)};
  using Answer = Invitation;
  std::string name{}, public_key{};
  NodeId id = 0;  // 0: the cluster chooses it
  std::optional<int64_t> valid_s{};
  std::string room{};
  void fields(Schema& v) {
    v("name", name);
    v("publicKey", public_key);
    v("id", id, as::optional | as::range(map::host_number_first, map::host_number_last));
    v("validSeconds", valid_s, as::range(1, ticket_s_max));
    v("room", room, as::optional);
  }
};

struct SpHostSetRoom {
  static constexpr CallInfo call{"POST", "SpHostSetRoom/{host}",
                                 "Set the room in which a host stands.", needs(Role::admin)};
  std::string host{}, room{};  // an empty room: neither
  void fields(Schema& v) {
    v.path(host);
    v("room", room, as::optional);
  }
};

struct SpHostInvite {
  static constexpr CallInfo call{"POST", "SpHostInvite/{host}",
                                 "Admit the holder of a temporary key as this host.",
                                 needs(Role::admin)};
  using Answer = Invitation;
  std::string host{}, public_key{};
  std::optional<int64_t> valid_s{};
  void fields(Schema& v) {
    v.path(host);
    v("publicKey", public_key);
    v("validSeconds", valid_s, as::range(1, ticket_s_max));
  }
};

struct SpHostRemove {
  static constexpr CallInfo call{"POST", "SpHostRemove/{host}", "Remove a host, and shut it out.",
                                 needs(Role::admin)};
  std::string host{};
  bool force = false;
  void fields(Schema& v) {
    v.path(host);
    v("force", force, as::optional);
  }
};

struct SpSecuritySet {
  static constexpr CallInfo call{"POST", "SpSecuritySet", "Change the security settings.",
                                 needs(Role::admin)};
  map::SetSecurity settings{};
  void fields(Schema& v) {
    v("nodeKeysRequired", settings.node_keys_required);
    v("apiTlsRequired", settings.api_tls_required);
    v("dataEncrypted", settings.data_encrypted);
    v("aes256", settings.aes_256);
  }
};

struct SpEncryptionSet {
  static constexpr CallInfo call{"POST", "SpEncryptionSet",
                                 "Start, pause or resume the encryption of disks.",
                                 needs(Role::admin)};
  std::vector<DiskId> disks{};
  std::optional<bool> all{}, paused{};
  void fields(Schema& v) {
    v("disks", disks, as::optional | as::ids(limits::disks_max - 1));
    v("all", all);
    v.check(all.value_or(true), "all: encryption cannot be turned off");
    v("paused", paused);
  }
};

struct SpRecoveryKeySet {
  static constexpr CallInfo call{"POST", "SpRecoveryKeySet", "Set or change the recovery key.",
                                 needs(Role::admin)};
  std::string public_key{};  // the service has its own fault for a missing one
  bool replace = false;
  void fields(Schema& v) {
    v("publicKey", public_key, as::optional);
    v("replace", replace, as::optional);
  }
};

struct SpSecretKeyRecover {
  static constexpr CallInfo call{"POST", "SpSecretKeyRecover/{key}",
                                 "Give a key of the secrets of hosts back to the nodes.",
                                 needs(Role::admin)};
  std::string key{};
  Deferred<std::map<std::string, std::string>> holders{};  // the sealed key, by fingerprint
  void fields(Schema& v) {
    v.path(key);
    v("keyHolders", holders);
  }
};

struct SpAudit {
  static constexpr CallInfo call{"GET", "SpAudit",
                                 "List the newest records of this node's audit log.",
                                 needs(Role::admin), even_without_quorum};
  static constexpr uint64_t limit_max = 1000;
  int64_t since_ms = 0;
  std::optional<int64_t> until_ms{};
  std::string token{}, tenant{}, volume{}, call_name{};
  bool refused = false;
  std::optional<uint64_t> limit{};
  std::string cursor{};
  bool raw = false;
  void fields(Schema& v) {
    v("sinceMs", since_ms, as::optional | as::range(0, INT64_MAX));
    v("untilMs", until_ms, as::range(0, INT64_MAX));
    v("token", token, as::optional);
    v("tenant", tenant, as::optional);
    v("volume", volume, as::optional | as::local);
    v("call", call_name, as::optional);
    v("refused", refused, as::optional);
    v("limit", limit, as::range(1, limit_max));
    v("cursor", cursor, as::optional);
    v("raw", raw, as::optional);
  }
};

struct SpAuditVerify {
  static constexpr CallInfo call{"GET", "SpAuditVerify",
                                 "Verify the hash chains of this node's audit log.",
                                 needs(Role::admin), even_without_quorum};
  static constexpr size_t hashes_max = 32;
  std::vector<std::string> expected_hashes{};
  void fields(Schema& v) { v("expect", expected_hashes, as::optional | as::texts(hashes_max)); }
};

}  // namespace sp::api
