// The keys with which commands open and format encrypted disks. Everything here blocks.
#pragma once
#include <string>

#include "platform/io/linux/real_host.h"
#include "storage/disk/unlock.h"
#include "tools/cli/options.h"

namespace sp {

// Adds --recovery-key. After the command line is parsed, `keys` has those keys, and the disk secret
// of this node if there is one. A rescue needs no configuration, so its absence is no error.
// `secrets`: how to find the node's secret; by default with $SP_CONFIG and $SP_NODE.
using NodeSecrets = std::function<Result<std::vector<crypto::KeyPair>>()>;
void add_recovery_key_option(cli::Options& options, disk::Keyring& keys, NodeSecrets secrets = {});

// Adds --journal and --without-journal. The journals of this node are searched too.
void add_journal_options(cli::Options& options, disk::JournalSearch& search);

// For a new disk of this node. Without `public_key` the cluster is asked for its recovery key.
Result<disk::KeyHolders> holders_of_new_disk(const cli::ClusterOptions& cluster,
                                             const std::string& public_key);

// `path` as in sp.toml. The disk is not unlocked yet.
Result<std::unique_ptr<disk::CipherDisk>> open_offline(io::RealHost& real, const std::string& path,
                                                       io::OpenOptions::Mode mode);
disk::Unlocked unlock_for_reading(io::RealHost& real, disk::CipherDisk& disk,
                                  const disk::Keyring& keys);

}  // namespace sp
