// Asks the services of all nodes about their TLS, without a token.
// Thread rule: any thread. The functions block for some seconds at most.
#pragma once
#include <map>

#include "tools/cli/api_access.h"

namespace sp::https {

// Asks each sp-mgmt (Purpose::api) or each sp-stat (Purpose::metrics) at the same time, on its
// first address that answers. An answer for which another node vouches counts as untrusted.
std::map<NodeId, api::HttpAnswer> survey(const cli::Config& config,
                                         const std::shared_ptr<api::Transport>& transport,
                                         api::Purpose services, const std::string& target);

// The newest list that a trusted management service has.
Result<wire::TrustList> fetch_trust(const cli::Config& config,
                                    const std::shared_ptr<api::Transport>& transport);

}  // namespace sp::https
