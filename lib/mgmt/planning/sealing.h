// What the management service does with sealed secrets of hosts (map/sealing.h): it seals new
// secrets before they reach the Raft log, and keeps the keys with the nodes that need them.
// Thread rule: plain functions without state.
#pragma once
#include <optional>
#include <vector>

#include "cluster/map/command.h"
#include "cluster/wire/sealed_secrets.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// Checks the secrets in the command, and seals them. Nothing unless sealed secrets are required.
Status seal_host_secrets(map::PutTargetHost& command, const map::Map& map,
                         const wire::KeyStore* store, io::Random& random);
// Whether the host has this secret. False if the stored secret cannot be opened.
bool has_secret(const map::Map& map, const wire::KeyStore* store, const std::string& host,
                const std::string& secret,
                std::string map::HostSecret::*which = &map::HostSecret::secret);

// A new key for all who need the secrets.
map::PutSecretKey new_secret_key(const map::Map& map, io::Random& random);
// The next step towards one key that exactly those hold, with all secrets sealed to it.
// `keys` are those that the node `self` can open. Nothing: this node can do no more.
std::optional<map::Command> next_sealing_step(const map::Map& map, NodeId self,
                                              const wire::OpenedKeys& keys, io::Random& random);

// The hosts with a secret that no enrolled key of the node opens.
std::vector<std::string> hosts_locked_for(const map::Map& map, NodeId node);

}  // namespace sp::mgmt
