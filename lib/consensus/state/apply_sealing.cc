// Commands about sealed secrets of hosts (map/sealing.h).
#include <algorithm>
#include <set>

#include "cluster/map/host_secrets.h"
#include "consensus/state/apply.h"
#include "consensus/state/sealing.h"

namespace sp::state {

namespace {

Status check_sealing_revision(const Draft& draft, uint64_t revision) {
  const map::Sealing* const sealing = map::sealing_of(draft.map());
  if (revision == (sealing == nullptr ? 0 : sealing->revision)) return {};
  return Error(Code::stale, "the secrets of hosts have changed meanwhile; try again");
}

void drop_unused_secret_keys(Draft& draft, const std::string& current) {
  std::set<std::string> unused;
  for (const auto& [id, key] : draft.map().secret_keys)
    if (id != current) unused.insert(id);
  for (const auto& [name, row] : draft.map().host_secrets) {
    if (unused.empty()) return;
    unused.erase(map::sealing_key_of(row.secret));
    unused.erase(map::sealing_key_of(row.target_secret));
  }
  for (const std::string& id : unused) draft.erase<map::SecretKey>(id);
}

}  // namespace

Status check_stored_secrets(const Draft& draft, const map::TargetHost& host,
                            const map::HostSecret& secrets) {
  if (map::sealing_of(draft.map()) == nullptr) return map::check_secrets(host, secrets);
  for (const std::string& secret : {secrets.secret, secrets.target_secret})
    if (map::is_sealed(secret) && !draft.map().secret_keys.contains(map::sealing_key_of(secret)))
      return Error(Code::transient, "the key for the secrets of hosts has just changed; try again");
  return map::check_secrets(host, map::with_stand_ins(secrets));
}

void secrets_changed(Draft& draft, bool in_clear) {
  if (map::sealing_of(draft.map()) == nullptr) return;
  map::Sealing& sealing = draft.edit<map::Sealing>(0);
  ++sealing.revision;
  if (in_clear) {
    ++sealing.round;
    sealing.wiped.clear();
  }
  drop_unused_secret_keys(draft, sealing.key);
}

Status apply_one(Draft& draft, const map::PutSecretKey& command) {
  SP_CHECK(check_sealing_revision(draft, command.revision));
  const map::SecretKey& row = command.row;
  if (row.id.empty() || row.holders.empty())
    return Error(Code::invalid, "a key for the secrets of hosts needs an id and a holder");
  if (draft.find<map::SecretKey>(row.id) == nullptr) {
    draft.edit<map::SecretKey>(row.id) = row;
    draft.edit<map::Sealing>(0).key = row.id;
  } else {
    draft.edit<map::SecretKey>(row.id).holders.insert(row.holders.begin(), row.holders.end());
  }
  secrets_changed(draft, false);
  return {};
}

Status apply_one(Draft& draft, const map::ResealSecrets& command) {
  SP_CHECK(check_sealing_revision(draft, command.revision));
  bool was_in_clear = false;
  for (const map::HostSecret& row : command.rows) {
    const auto* const host = draft.find<map::TargetHost>(row.name);
    const auto* const before = draft.find<map::HostSecret>(row.name);
    if (host == nullptr || before == nullptr || row.secret.empty() || map::is_in_clear(row) ||
        row.target_secret.empty() != before->target_secret.empty())
      return Error(Code::invalid, "sealing must not add, remove or reveal the secret of a host");
    SP_CHECK(check_stored_secrets(draft, *host, row));
    was_in_clear = was_in_clear || map::is_in_clear(*before);
    draft.edit<map::HostSecret>(row.name) = row;
  }
  secrets_changed(draft, was_in_clear);
  return {};
}

Status apply_one(Draft& draft, const map::NoteWiped& command) {
  const map::Sealing* const sealing = map::sealing_of(draft.map());
  if (sealing == nullptr || sealing->round != command.round)
    return Error(Code::stale, "the beacons have to wipe their files again");
  if (!draft.map().nodes.contains(command.node)) return no_node(command.node);
  std::vector<NodeId>& wiped = draft.edit<map::Sealing>(0).wiped;
  const auto place = std::ranges::lower_bound(wiped, command.node);
  if (place == wiped.end() || *place != command.node) wiped.insert(place, command.node);
  return {};
}

}  // namespace sp::state
