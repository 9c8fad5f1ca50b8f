// How the programs of this host reach the control API and the series (sp-tls(7)).
// Thread rule: any thread. The functions read files.
#pragma once
#include <memory>
#include <optional>

#include "api/client.h"
#include "api/client_transport.h"
#include "tools/cli/config.h"

namespace sp::cli {

// The list of this host's node. Without one, the newest list in the state directories and in the
// file `trust` beside sp.toml. TrustList{} if there is none. `node`: of --node, or 0.
Result<wire::TrustList> host_trust(const Config& config, NodeId node = 0);
// TrustList{} if there is no such file.
Result<wire::TrustList> read_trust_file(const Config& config, const std::string& path);
bool is_newer(const wire::TrustList& list, const wire::TrustList& than);

// For a process that shows a certificate of its node.
std::shared_ptr<api::Keyring> node_keyring(const Config& config, const NodeConfig& node,
                                           api::Purpose purpose);
std::shared_ptr<api::Transport> api_transport(const Config& config, NodeId node = 0);
// For calls to sp-stat. It shows the node's certificate if this user can read the node's key.
std::shared_ptr<api::Transport> metrics_transport(const Config& config, NodeId node = 0);

// All management services with the token. Without a token file, the unix socket of this host's
// management service, if this user may use it.
Result<api::ClientOptions> api_options(const Config& config, NodeId node = 0);
// The same for the management service of one node.
Result<api::ClientOptions> own_api_options(const Config& config, const NodeConfig& node);
// The same through its unix socket, without a token. None: this user cannot use the socket.
std::optional<api::ClientOptions> local_api_options(const Config& config, const NodeConfig& node);
// Where this process, the management service of `node`, creates its socket.
std::string local_socket_path(const Config& config, const NodeConfig& node);

// The header Authorization for the series and the alarm services. Empty: they have no password.
Result<std::string> series_authorization(const Config& config);

}  // namespace sp::cli
