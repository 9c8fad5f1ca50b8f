#include "tools/offline/disk_keys.h"

#include <fmt/format.h>

#include "storage/nvme/offline_linux.h"
#include "tools/cli/api_access.h"
#include "tools/cli/disk_secret.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/recovery_key.h"

namespace sp {

namespace {

Result<std::vector<crypto::KeyPair>> secrets_of_this_node(const cli::ClusterOptions& cluster) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  return cli::read_disk_secrets(config, node);
}

Result<crypto::PublicKey> recovery_key_of_cluster(const cli::ClusterOptions& cluster) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(auto options, cli::api_options(config, static_cast<NodeId>(cluster.node.value_or(0))));
  options.timeout = std::chrono::seconds(10);
  auto answer = api::Client(std::move(options)).get("SpEncryption");
  if (!answer.ok())
    return std::move(answer).error().with(
        "without --recovery-public-key, the cluster is asked for its recovery key");
  if (const auto key = crypto::PublicKey::parse((*answer)["recoveryPublicKey"].text_or_empty()))
    return *key;
  return Error(Code::refused,
               "the cluster has no recovery key. Create one with 'sp-encrypt new-recovery-key'");
}

}  // namespace

void add_recovery_key_option(cli::Options& options, disk::Keyring& keys, NodeSecrets secrets) {
  const auto path = std::make_shared<std::string>();
  options.text("--recovery-key", "FILE", *path,
               "Open encrypted disks with the recovery key in FILE ('-': standard input).");
  options.action([&options, &keys, path, secrets = std::move(secrets)]() -> std::optional<int> {
    if (auto own = secrets ? secrets() : secrets_of_this_node({}); own.ok())
      keys.secrets = std::move(own).value();
    if (path->empty()) return std::nullopt;
    auto given = cli::read_recovery_keys(*path);
    if (!given.ok()) return cli::fail(options.program(), given.error());
    keys.recovery_keys = std::move(given).value();
    return std::nullopt;
  });
}

void add_journal_options(cli::Options& options, disk::JournalSearch& search) {
  options
      .list("--journal", "PATH", search.paths,
            "Also look here for the journals of hard disks. May be repeated.")
      .flag("--without-journal", search.does_without,
            "Read a hard disk also if its journal is lost. Its data may then be old.");
  options.action([&options, &search]() -> std::optional<int> {
    if (search.does_without)
      fmt::print(stderr,
                 "{}: warning: without its journal, a disk that was not stopped in order lacks "
                 "writes, and may show old data\n",
                 options.program());
    const cli::ClusterOptions cluster;
    if (const auto config = cluster.load(); config.ok())
      if (const auto node = cluster.own(*config); node.ok())
        search.paths.insert(search.paths.end(), node->journals.begin(), node->journals.end());
    return std::nullopt;
  });
}

Result<disk::KeyHolders> holders_of_new_disk(const cli::ClusterOptions& cluster,
                                             const std::string& public_key) {
  auto secrets = secrets_of_this_node(cluster);
  if (!secrets.ok())
    return std::move(secrets).error().with(
        "--encrypt needs the disk secret of this node ('sp-encrypt new-secret' creates it)");
  SP_TRY(const crypto::PublicKey recovery_key, public_key.empty()
                                                   ? recovery_key_of_cluster(cluster)
                                                   : cli::parse_public_recovery_key(public_key));
  return disk::KeyHolders{secrets->front(), recovery_key};
}

Result<std::unique_ptr<disk::CipherDisk>> open_offline(io::RealHost& real, const std::string& path,
                                                       io::OpenOptions::Mode mode) {
  SP_TRY(const std::string device, nvme::offline_path(path));
  SP_TRY(auto opened, real.host().disks.open(device, {.mode = mode}));
  return disk::stack_on(real.host(), std::move(opened));
}

disk::Unlocked unlock_for_reading(io::RealHost& real, disk::CipherDisk& disk,
                                  const disk::Keyring& keys) {
  std::optional<disk::Unlocked> result;
  disk::unlock(disk, keys, disk::UnlockFor::reading,
               [&result](const disk::Unlocked& unlocked) { result = unlocked; });
  real.run_until([&result] { return result.has_value(); }, std::chrono::hours(24 * 365));
  return std::move(*result);
}

}  // namespace sp
