#include "mgmt/planning/sealing.h"

#include <algorithm>
#include <set>

#include "cluster/map/host_secrets.h"

namespace sp::mgmt {

namespace {

constexpr size_t resealed_hosts_max = 32;  // in one step, which takes some milliseconds

// A secret that this node cannot open stays sealed.
map::HostSecret stored_secrets(const map::Map& map, const wire::KeyStore* store,
                               const std::string& host) {
  const auto found = map.host_secrets.find(host);
  if (found == map.host_secrets.end()) return {};
  map::HostSecret row = found->second;
  const auto keys = wire::open_keys(map, store);
  if (!keys.ok()) return row;
  for (std::string* const secret : {&row.secret, &row.target_secret})
    if (const auto opened = wire::open_secret(*keys, host, *secret); opened.ok()) *secret = *opened;
  return row;
}

std::optional<map::Command> add_missing_holders(const map::Map& map, const wire::OpenedKeys& keys,
                                                io::Random& random) {
  for (const auto& [id, key] : keys) {
    const map::SecretKey& row = map.secret_keys.at(id);
    wire::Readers missing = wire::secret_readers(map);
    std::erase_if(missing, [&row](const auto& one) { return row.holders.contains(one.first); });
    map::SecretKey more = wire::share_key(key, missing, random);
    if (!more.holders.empty())
      return map::PutSecretKey{map::sealing_of(map)->revision, std::move(more)};
  }
  return std::nullopt;
}

// A former holder may have kept the key, so taking it off the list would not be enough.
bool has_former_holder(const map::Map& map) {
  const wire::Readers readers = wire::secret_readers(map);
  return std::ranges::any_of(map.secret_keys.at(map::sealing_of(map)->key).holders,
                             [&readers](const auto& one) { return !readers.contains(one.first); });
}

// False: the secret stays as it is.
bool reseal(const map::Map& map, const wire::OpenedKeys& keys, const std::string& host,
            std::string& secret, io::Random& random) {
  if (secret.empty() || map::sealing_key_of(secret) == map::sealing_of(map)->key) return false;
  const auto opened = wire::open_secret(keys, host, secret);
  if (!opened.ok() || secret.starts_with(map::lost_secret_prefix)) return false;
  const auto sealed = wire::seal_secret(map, host, *opened, random);
  if (sealed.ok()) secret = *sealed;
  return sealed.ok();
}

std::optional<map::Command> reseal_some(const map::Map& map, const wire::OpenedKeys& keys,
                                        io::Random& random) {
  map::ResealSecrets command{map::sealing_of(map)->revision, {}};
  for (const auto& [host, stored] : map.host_secrets) {
    map::HostSecret row = stored;
    const bool of_host = reseal(map, keys, host, row.secret, random);
    const bool of_target = reseal(map, keys, host, row.target_secret, random);
    if (of_host || of_target) command.rows.push_back(std::move(row));
    if (command.rows.size() == resealed_hosts_max) break;
  }
  if (command.rows.empty()) return std::nullopt;
  return command;
}

}  // namespace

Status seal_host_secrets(map::PutTargetHost& command, const map::Map& map,
                         const wire::KeyStore* store, io::Random& random) {
  if (map::sealing_of(map) == nullptr || (!command.secret && !command.target_secret)) return {};
  // The beacons cannot check what is sealed.
  map::TargetHost host;
  map::HostSecret secrets;
  const auto known = map.target_hosts.find(command.name);
  if (!command.create && known != map.target_hosts.end()) {
    host = known->second;
    secrets = map::with_stand_ins(stored_secrets(map, store, command.name));
  }
  host.name = command.name;
  host.user = command.user.value_or(host.user);
  host.target_user = command.target_user.value_or(host.target_user);
  secrets.secret = command.secret.value_or(secrets.secret);
  secrets.target_secret = command.target_secret.value_or(secrets.target_secret);
  SP_CHECK(map::check_secrets(host, secrets));
  for (std::optional<std::string>* const secret : {&command.secret, &command.target_secret}) {
    if (!secret->has_value()) continue;
    SP_TRY(*secret, wire::seal_secret(map, command.name, **secret, random));
  }
  return {};
}

bool has_secret(const map::Map& map, const wire::KeyStore* store, const std::string& host,
                const std::string& secret, std::string map::HostSecret::*which) {
  return !map::is_sealed(secret) && stored_secrets(map, store, host).*which == secret;
}

map::PutSecretKey new_secret_key(const map::Map& map, io::Random& random) {
  const map::Sealing* const sealing = map::sealing_of(map);
  return {sealing == nullptr ? 0 : sealing->revision,
          wire::share_key(wire::draw_secret_key(random), wire::secret_readers(map), random)};
}

std::optional<map::Command> next_sealing_step(const map::Map& map, NodeId self,
                                              const wire::OpenedKeys& keys, io::Random& random) {
  const map::Sealing* const sealing = map::sealing_of(map);
  // After a rebuild the nodes enrol again. A key that is created before would not open here.
  if (sealing == nullptr || !wire::needs_secrets(map, self) ||
      wire::enrolled_keys(map, self).empty())
    return std::nullopt;
  if (auto command = add_missing_holders(map, keys, random)) return command;
  if (has_former_holder(map)) return new_secret_key(map, random);
  // No secret moves to a key before that key has been seen to open.
  if (!keys.contains(sealing->key)) return std::nullopt;
  return reseal_some(map, keys, random);
}

std::vector<std::string> hosts_locked_for(const map::Map& map, NodeId node) {
  const wire::Readers own = wire::enrolled_keys(map, node);
  std::set<std::string> locked;
  for (const auto& entry : map.secret_keys) {
    const auto holds = [&entry](const auto& key) {
      return entry.second.holders.contains(key.first);
    };
    if (std::ranges::none_of(own, holds)) locked.insert(entry.first);
  }
  std::vector<std::string> hosts;
  if (locked.empty()) return hosts;
  for (const auto& [host, row] : map.host_secrets)
    if (locked.contains(map::sealing_key_of(row.secret)) ||
        locked.contains(map::sealing_key_of(row.target_secret)))
      hosts.push_back(host);
  return hosts;
}

}  // namespace sp::mgmt
