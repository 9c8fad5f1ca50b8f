// Verbs that create, set and check the recovery key and the disk secret of a node.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "api/calls/security.h"
#include "tools/cli/disk_secret.h"
#include "tools/cli/recovery_key.h"
#include "tools/encryption/outcome.h"
#include "tools/encryption/verbs.h"
#include "tools/offline/disk_keys.h"

namespace sp::encryption {

namespace {

Result<crypto::KeyPair> new_key() {
  crypto::Key seed{};
  if (getentropy(seed.data(), seed.size()) != 0)
    return Error(Code::failed, "the kernel gives no random numbers");
  return crypto::KeyPair(seed);
}

bool lies_in(const std::filesystem::path& file, const std::filesystem::path& folder) {
  std::error_code ignored;
  return std::filesystem::equivalent(std::filesystem::canonical(file, ignored).parent_path(),
                                     folder, ignored);
}

// The private half was never stored by a command, so whoever can present it has kept it.
Result<crypto::PublicKey> presented_key(const cli::Remote& remote, const std::string& path) {
  SP_TRY(const auto keys, cli::read_recovery_keys(path));
  if (keys.size() > 1)
    return Error(Code::invalid, path + " holds several recovery keys. Give only the new one");
  if (const auto config = remote.config(); config.ok()) {
    bool is_on_node = lies_in(path, std::filesystem::path(config->path).parent_path());
    for (const auto& [id, node] : config->nodes) is_on_node |= lies_in(path, node.state_dir);
    if (is_on_node)
      return Error(Code::refused, path +
                                      " would be lost together with this node. Keep the recovery "
                                      "key outside the cluster, and give that copy");
  }
  return keys.front().public_key();
}

// Whether the disk has a key in `member`, and another one than `wanted`.
bool has_other(const api::Value& disk, const char* member, const std::string& wanted) {
  const std::string has = disk[member].text_or_empty();
  return !has.empty() && has != wanted;
}

}  // namespace

Status new_recovery_key(cli::Remote&, const Values&) {
  SP_TRY(const crypto::KeyPair key, new_key());
  const std::string text = fmt::format("# Recovery key {}. See sp-encryption(7).\n{}\n",
                                       key.public_key().fingerprint(), cli::recovery_key_text(key));
  struct stat output {};
  const bool is_file = fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode);
  if (is_file) fchmod(STDOUT_FILENO, S_IRUSR | S_IWUSR);  // FAT has no modes
  if (std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0 ||
      (is_file && fsync(STDOUT_FILENO) != 0))
    return Error(Code::io, "the key could not be written");
  fmt::print(stderr,
             "This key is stored nowhere else. Keep it in two places outside the cluster.\n"
             "Then give the kept copy to: sp-encrypt set-recovery-key --recovery-key FILE\n");
  return {};
}

Status print_public_key(cli::Remote& remote, const Values& values) {
  SP_TRY(const crypto::PublicKey key, presented_key(remote, values.recovery_key));
  say(remote, cli::public_recovery_key_text(key));
  return {};
}

Status set_recovery_key(cli::Remote& remote, const Values& values) {
  SP_TRY(const crypto::PublicKey key, values.public_key.empty()
                                          ? presented_key(remote, values.recovery_key)
                                          : cli::parse_public_recovery_key(values.public_key));
  SP_CHECK(remote.send(api::SpRecoveryKeySet{key.text(), values.replace}));
  const std::string name = key.fingerprint();
  const auto is_left = [&](const api::Value& disk) { return has_other(disk, "recoveryKey", name); };
  if (values.wait) SP_CHECK(await_disks(remote, Awaited::keys, is_left));
  say(remote, fmt::format("the recovery key is {}{}", name,
                          values.replace ? ". Keep the previous key for older saved states, and "
                                           "for drives that are offline"
                                         : ""));
  return {};
}

Status check_recovery_key(cli::Remote& remote, const Values& values) {
  SP_TRY(const auto keys, cli::read_recovery_keys(values.recovery_key));
  std::set<std::string> given;
  for (const crypto::KeyPair& key : keys) given.insert(key.public_key().fingerprint());
  SP_TRY(const api::Value state, remote.get("SpEncryption"));
  const std::string current = state["recoveryKey"].text_or_empty();
  if (current.empty()) return Error(Code::not_found, "the cluster has no recovery key");
  if (!given.contains(current))
    return Error(Code::not_authorised, fmt::format("the cluster has the recovery key {}, not {}",
                                                   current, fmt::join(given, ", ")));
  std::vector<std::string> others;
  for (const api::Value& disk : state["disks"].elements()) {
    const std::string needed = disk["recoveryKey"].text_or_empty();
    if (!needed.empty() && !given.contains(needed))
      others.push_back(
          fmt::format("disk {} needs the recovery key {}", disk["id"].text_or_empty(), needed));
  }
  if (!others.empty()) return Error(Code::not_authorised, fmt::to_string(fmt::join(others, "\n")));
  say(remote, "this recovery key opens all encrypted disks");
  return {};
}

Status new_secret(cli::Remote& remote, const Values&) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  auto secrets = cli::read_disk_secrets(config, node);
  const bool is_new = !secrets.ok() && secrets.error().code() == Code::not_found;
  if (is_new) {
    SP_TRY(const crypto::KeyPair secret, new_key());
    SP_CHECK(cli::add_disk_secret(config, node, secret.seed()));
    secrets = cli::read_disk_secrets(config, node);
  }
  if (!secrets.ok()) return secrets.error();
  say(remote, fmt::format("node {} {} disk secret {} in {}", node.id,
                          is_new ? "has the new" : "already has the",
                          to_hex(disk::secret_id(secrets->front())),
                          cli::secret_source(config, node).path));
  return {};
}

Status rotate_secret(cli::Remote& remote, const Values& values) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  SP_CHECK(cli::read_disk_secrets(config, node));
  SP_TRY(const crypto::KeyPair secret, new_key());
  SP_CHECK(cli::add_disk_secret(config, node, secret.seed()));
  const std::string name = to_hex(disk::secret_id(secret));
  const auto is_left = [&](const api::Value& disk) {
    return disk["node"].integer_or_zero() == node.id && has_other(disk, "secretId", name);
  };
  if (values.wait) SP_CHECK(await_disks(remote, Awaited::keys, is_left));
  say(remote, fmt::format("node {} has the new disk secret {}", node.id, name));
  return {};
}

}  // namespace sp::encryption
