// The file STATE_DIR/host. It says that this computer is a host that is no node, and which one
// (sp-host(8)). Thread rule: any thread. The functions block.
#pragma once
#include "tools/cli/config.h"

namespace sp::cli {

// The section [host] or its defaults, with this number and name.
NodeConfig host_config(const Config& config, NodeId host, const std::string& name);

// Code::not_found if this computer has not joined this cluster as a host.
Result<NodeConfig> own_host(const Config& config);
Status save_own_host(const Config& config, const NodeConfig& host);  // atomic and durable

// Code::refused on a host, which runs no other service than sp-block.
Status check_is_node(NodeId own);

}  // namespace sp::cli
