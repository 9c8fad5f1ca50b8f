// Identity: what a service of a node tells its Member, from the configuration.
#pragma once
#include "cluster/member/member.h"
#include "tools/cli/config.h"

namespace sp::cli {

// Key, identity (with a start id drawn now), the node's own beacon, registration with
// `address` (empty: none). Disks and buckets are the caller's affair.
Result<member::Options> member_options(io::Host& host, const Config& config, const NodeConfig& node,
                                       ServiceKind kind, uint8_t instance,
                                       const io::Address& address);

// A client number (2 and above: sp-block is 1) that no other process of this host has, held until
// this process ends. Code::refused when all are taken.
Result<uint8_t> claim_client_instance(const Config& config, NodeId node);
// The same for a service whose number is given. Code::refused when another process has it.
Status claim_client_instance(const Config& config, NodeId node, uint8_t instance);

}  // namespace sp::cli
