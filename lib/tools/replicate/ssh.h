// The way to another site: OpenSSH, with nothing of the user's configuration, this cluster's key,
// and no host but those whose keys the site's section has. Or a program of the administrator's.
#pragma once
#include "backup/sites/link.h"
#include "backup/volumecare/site_config.h"
#include "tools/cli/config.h"

namespace sp::io {
class RealHost;
}

namespace sp::station {

struct Dialing {
  size_t way = 0;      // which of the site's addresses
  std::string ticket;  // of the session that this is a further lane of; empty: a new session
  // Gets what ssh has logged, when the pipes go before the site has said anything.
  std::function<void(std::string)> refused;
};
// Starts the program. It ends with the pipes.
Result<sites::Pipes> dial(io::RealHost& real, const cli::Config& config, const api::Site& site,
                          const Dialing& dialing);
// What to tell of a host that has answered, but is not trusted or does not trust us. Else empty.
std::string explain_refusal(std::string_view complaints, const std::string& site);
// "TYPE BASE64" of replicate.key beside sp.toml, which is made unless it is there.
Result<std::string> own_public_key(const cli::Config& config);
// Of sshd on this host. Without `file` the usual one, or empty when that cannot be read.
Result<std::string> own_host_key(const std::string& file);
// The lines for sshd, by which each key of a site gets `serve SITE` and nothing else.
Result<std::string> authorized_keys(const cli::Config& config, NodeId node,
                                    const api::Sites& sites);

}  // namespace sp::station
